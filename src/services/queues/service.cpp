#include "services/queues/service.hpp"

#include <algorithm>

#include "base/overloaded.hpp"
#include "machine/check.hpp"

namespace coterie::engine {
namespace {

/// Earlier versions stored backoffs that their maximum cuts. A caller that changes other options sends those back.
result<void> check_new_backoff(const wire::set_queue& request, const std::optional<replica>& r) {
  const auto* known = r ? queues_in(r->machine()).find(request.queue) : nullptr;
  const auto backoff = [](const machine::queue_options& o) { return std::pair(o.pause, o.longest_pause); };
  if (known != nullptr && backoff(known->record().options) == backoff(request.options)) return {};
  return machine::check_backoff(request.options);
}

/// Returns true if nothing that is particular to this add can make it fail, so that it may share a command. Near the
/// queue's limits, callers that share one would be refused together although there is room for some.
bool may_merge(const machine::queue_add& add, const std::optional<replica>& r) {
  if (!std::ranges::all_of(add.items, [](const auto& i) { return i.key.empty(); })) return false;
  const auto* q = r ? queues_in(r->machine()).find(add.queue) : nullptr;
  if (q == nullptr) return true;
  const auto& x = q->record();
  return x.entries + 2 * r->machine().max().items_per_add <= x.options.most_entries &&
         x.bytes + max_append_bytes <= x.options.most_bytes;
}

wire::queue_changed changed_response(const committed_write& w) { return {w.answer.value != 0}; }

}  // namespace

void queue_service::on_call(const admitted_call& c, wire::request& r) {
  const auto scan = [&](const entry_calls::request& x) {
    k.serve(c, [this, x](const ready_read& read) { entries.begin(read.id, x, read.deadline); });
  };
  visit_in(requests(), r,
           overloaded{
               [&](const wire::set_queue& x) {
                 if (const auto ok = check_new_backoff(x, k.replica); !ok) return k.ctx.reply(c.id, ok.error());
                 k.submit(c, machine::queue_set{x.queue, x.options}, respond_done());
               },
               [&](const wire::drop_queue& x) { k.submit(c, machine::queue_drop{x.queue}, {changed_response}); },
               [&](wire::add_entries& x) {
                 add(c, {std::move(x.queue), std::move(x.items), x.resent_after});
               },
               [&](const wire::work_queue& x) { work.add_worker(c.id, x); },
               [&](const wire::add_credit& x) { work.add_credit(c.id, x); },
               [&](const wire::end_work& x) { work.end_worker(c.id, x); },
               [&](const wire::end_entry& x) { work.end(c.id, x); },
               [&](const wire::tell_progress& x) { work.tell_progress(c.id, x); },
               [&](const wire::list_queues& x) {
                 k.serve(c, [this, x](const ready_read& read) { lists.list(read.id, x, *k.replica); });
               },
               [&](const wire::list_aside& x) {
                 k.serve(c, [this, x](const ready_read& read) { lists.begin_aside(read.id, x, *k.replica); });
               },
               [&](const wire::order_entry& x) {
                 k.serve(c, [this, x](const ready_read& read) { orders.add(read.id, x, read.deadline); });
               },
               [&](const wire::control_queue& x) { k.submit(c, x.change, respond_done()); },
               [&](const wire::set_delivery& x) { k.submit(c, x.change, respond_done()); },
               [&](const wire::list_entries& x) { scan(x); },
               [&](const wire::get_entry_history& x) { lists.begin_history(c.id, x, *k.replica); },
               [&](const wire::wait_entry& x) { scan(x); },
               [&](const wire::change_entries& x) { scan(x); },
               [&](const wire::release_queue_key& x) {
                 k.submit(c, machine::queue_release_key{x.queue, x.key}, {changed_response});
               },
               [&](wire::set_progress& x) {
                 x.report.text = machine::cut_text(x.report.text, k.opt.limits.message_bytes);
                 k.submit(c, machine::queue_progress{x.queue, {x.report}}, respond_done());
               },
           });
}

void queue_service::add(const admitted_call& c, machine::queue_add command) {
  k.at_level(c, [this, c, command = std::move(command)](duration left) mutable {
    auto plan = respond_with_ids(command.items.size());
    if (may_merge(command, k.replica))
      plan.merge = merge_items<machine::queue_add, &machine::queue_add::queue, &machine::limits::items_per_add>;
    k.submissions.submit(c.id, for_caller(c, std::move(command)), std::move(plan), left);
  });
}

void queue_service::on_happening(const machine::happening& h) {
  if (const auto* x = get_if<machine::entry_taken>(&h)) return work.on_taken(*x);
  if (const auto* x = get_if<machine::entry_stopped>(&h)) return work.on_stopped(*x);
  if (const auto* x = get_if<machine::entry_finished>(&h)) return entries.on_finished(x->id);
  if (const auto* x = get_if<machine::entry_put_aside>(&h)) return entries.on_finished(x->id);
}

// No entry is delivered while the activation can still fail.
void queue_service::enter(work_stage stage) {
  using enum work_stage;
  if (stage == active) work.open();
  if (stage == draining || stage == passive || stage == stopping) work.close();
  if (stage == interrupted || stage == stopping) work.ask_to_stop();
}

pending_work queue_service::pending(work_stage stage) const {
  return work.pending(stage == work_stage::draining || stage == work_stage::overdue);
}

void queue_service::announce(const machine::happening& h) {
  visit_in(machine::queue_happenings(), h,
           overloaded{
               [](const machine::entry_taken&) {},
               [](const machine::entry_stopped&) {},
               [](const machine::entry_finished&) {},
               [&](const machine::entry_put_aside& x) {
                 k.events.say("queue.aside", {{"queue", x.queue}, {"id", std::to_string(x.id)}, {"error", x.error}});
               },
           });
}

bool queue_service::settle() {
  work.settle();
  loader.settle();
  entries.settle();
  return false;
}

}  // namespace coterie::engine
