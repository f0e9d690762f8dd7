#include "services/journals/service.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/overloaded.hpp"

namespace coterie::engine {
namespace {

/// Returns true if nothing that is particular to this append can make it fail, so that it may share a command.
bool is_plain(const machine::journal_append& a) {
  constexpr std::size_t always_allowed = 2'047;  // bytes of a message, whatever its journal's limit is
  return a.key.empty() && !a.guard &&
         std::ranges::all_of(a.items, [](const auto& i) { return i.message.size() <= always_allowed; });
}

/// The answer for a known key has the earlier append's ids. If their number differs, that was another append.
write_plan respond_to_keyed_append(std::uint64_t count) {
  auto plan = respond_with_ids(count);
  plan.respond = [count, with_ids = std::move(plan.respond)](const committed_write& w) -> wire::response {
    const auto first = w.answer.value, last = w.answer.value2;
    // A client that reuses a sequence number gets the stored answer of another command.
    const bool is_append = first != 0 && last - first < w.state.max().items_per_append;
    if (!is_append || last - first + 1 == count) return with_ids(w);
    return failure{errc::exists,
                   fmt::format("the idempotency key belongs to an earlier append with another number of entries ({} "
                               "instead of {}, with the ids {} to {}), so nothing was appended: use a new key for the "
                               "entries that are not stored yet",
                               last - first + 1, count, first, last),
                   first, last};
  };
  return plan;
}

}  // namespace

void journal_service::on_call(const admitted_call& c, wire::request& r) {
  visit_in(requests(), r,
           overloaded{
               [&](wire::append_journal& x) {
                 appends.pass(c, {std::move(x.journal), std::move(x.key), std::move(x.items), x.guard, x.resent_after});
               },
               [&](const wire::keep_journal& x) {
                 k.submit(c, machine::journal_retention{x.journal, x.keep}, respond_done());
               },
               [&](const wire::limit_messages& x) {
                 k.submit(c, machine::journal_message_limit{x.journal, x.points}, respond_done());
               },
               [&](const wire::read_journal& x) {
                 if (!x.for_index) return serve_read(c, x);
                 history.admit(c, x, [this, c, x] { serve_read(c, x); });
               },
               [&](const wire::list_consumers& x) { calls.list(c.id, x, *k.replica); },
               [&](const wire::remove_consumer& x) { calls.remove(c.id, x); },
               [&](const wire::peek_journal& x) {
                 if (const auto now = k.reads.own_state(c.id, x.stale)) calls.peek(c.id, x, *now, *k.replica);
               },
               [&](const wire::count_journal& x) {
                 if (const auto now = k.reads.own_state(c.id, x.stale)) calls.count(c.id, x, *now, *k.replica);
               },
               [&](const wire::begin_process& x) {
                 if (!calls.is_ahead(x.journal, x.consumer, k.replica->machine()))
                   return calls.begin(c.id, x, *k.replica);
                 // After a crash the state may be older than the cursor, until it follows the log again.
                 k.serve(c, [this, x](const ready_read& read) { calls.begin(read.id, x, *k.replica); });
               },
               [&](const wire::end_process& x) { calls.end(c.id, x, *k.replica); },
               [&](const wire::watch_journal& x) {
                 sharing.on_watch(c.id, x);
                 calls.watch(c.id, x, *k.replica);
               },
               [&](const wire::reset_journal& x) {
                 if (const auto ok = journal_calls::place_of(x.journal, x.consumer); !ok)
                   return k.ctx.reply(c.id, ok.error());
                 k.serve(c, [this, x](const ready_read& read) { calls.reset(read.id, x, *k.replica); });
               },
               [&](const wire::skip_gap& x) {
                 if (!calls.is_ahead(x.journal, x.consumer, k.replica->machine()))
                   return calls.skip_gap(c.id, x, k.replica->machine());
                 k.serve(c, [this, x](const ready_read& read) { calls.skip_gap(read.id, x, k.replica->machine()); });
               },
               [&](const wire::wait_visible&) {
                 k.serve(c, [this](const ready_read& read) { k.ctx.reply(read.id, wire::done{}); });
               },
           });
}

void journal_service::serve_read(const admitted_call& c, const wire::read_journal& r) {
  if (!journal_calls::is_ahead(r, k.replica->machine())) return calls.read(c.id, r, *k.replica);
  k.reads.wait(c.id, r.wait ? never : c.deadline,
               [this, r](const ready_read& ready) { calls.read(ready.id, r, *k.replica); });
}

void journal_service::append(const admitted_call& c, machine::journal_append command) {
  const auto count = command.items.size();
  auto plan = command.key.empty() ? respond_with_ids(count) : respond_to_keyed_append(count);
  if (is_plain(command))
    plan.merge =
        merge_items<machine::journal_append, &machine::journal_append::journal, &machine::limits::items_per_append>;
  const auto guard = command.guard;
  if (!guard) return k.submit(c, std::move(command), std::move(plan));
  auto body = for_caller(c, std::move(command));
  fenced.pass(c, *guard, [this, id = c.id, body = std::move(body), plan = std::move(plan)](duration left) mutable {
    k.submissions.submit(id, std::move(body), std::move(plan), left);
  });
}

void journal_service::on_happening(const machine::happening& h) {
  if (const auto* x = get_if<machine::journal_grew>(&h)) grown[x->journal] = {x->last, k.events.event_time()};
}

// A passive node still processes journals.
void journal_service::enter(work_stage stage) {
  if (stage == work_stage::stopping) calls.begin_stop();
}

pending_work journal_service::pending(work_stage) const { return {.local = !calls.idle() || appends.waits()}; }

void journal_service::announce(const machine::happening& h) {
  visit_in(machine::journal_happenings(), h,
           overloaded{
               [](const machine::journal_grew&) {},  // see on_log_settled()
               [&](const machine::journal_trimmed& x) {
                 k.events.say("journal.trimmed", {{"journal", x.journal}, {"first", std::to_string(x.first)}});
               },
           });
}

bool journal_service::settle() {
  appends.settle();
  // The store completes no write after its files were deleted, but the node may have the last copy of these entries.
  bool has_answered = false;
  while (k.ctx.is_data_deleted && calls.answer_from_memory()) has_answered = true;
  return has_answered;
}

// A batch may have thousands of appends, so consumers are notified once per journal.
void journal_service::on_log_settled() {
  history.on_log_settled();
  if (grown.empty()) return;
  for (const auto& growth : std::exchange(grown, {})) {
    const auto& journal = growth.first;
    const auto last = growth.second.first;
    calls.on_grew(journal, last, *k.replica);
    k.events.at_time(growth.second.second, [&] {
      k.events.say("journal.appended", {{"journal", journal}, {"last", std::to_string(last)}});
    });
  }
}

}  // namespace coterie::engine
