// What clients ask of this node, each request to the part that serves it.
#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "engine/node/node.hpp"
#include "engine/services/jobs/schedule_times.hpp"
#include "machine/check.hpp"

namespace coterie::engine {

namespace {
/// A value that is too long for a cluster with earlier versions is refused as these do it.
result<void> fits_level(const machine::change_kv& c, const std::optional<replica>& r) {
  if (!c.value || c.value->size() <= machine::memory_value_bytes || !r ||
      r->machine().globals().level != level_with::kv)
    return {};
  return fail(errc::limit, fmt::format("the value has {} bytes, at most {} are allowed until all members are upgraded",
                                       c.value->size(), machine::memory_value_bytes));
}

/// Tracing is often switched on without the application's knowledge, so it must not make adds fail during an upgrade.
void drop_unsupported_traces(wire::request& request, const std::optional<replica>& r) {
  const auto level = r ? r->machine().globals().level : first_level;
  if (level >= level_with::trace_states) return;
  if (auto* transaction = std::get_if<wire::step_kv>(&request))
    for (auto& e : transaction->step.entries) e.item.tracestate.clear();
  if (auto* add = std::get_if<wire::add_entries>(&request))
    for (auto& item : add->items) {
      item.tracestate.clear();
      if (level < level_with::queue_control) item.traceparent.clear();
    }
}

/// Earlier versions stored backoffs that their maximum cuts. A caller that changes other options sends those back.
result<void> check_new_backoff(const wire::set_queue& request, const std::optional<replica>& r) {
  const auto* known = r ? r->machine().queues().find(request.queue) : nullptr;
  const auto backoff = [](const machine::queue_options& o) { return std::pair(o.pause, o.longest_pause); };
  if (known != nullptr && backoff(known->record().options) == backoff(request.options)) return {};
  return machine::check_backoff(request.options);
}

std::size_t value_bytes_in(const machine::command_body& b) {
  if (const auto* change = std::get_if<machine::change_kv>(&b)) return change->value ? change->value->size() : 0;
  std::size_t n = 0;
  if (const auto* step = std::get_if<machine::step_kv>(&b))
    for (const auto& op : step->ops) n += op.value.size();
  return n;
}
}  // namespace

std::string node::no_state() const {
  return healer ? healer->situation() : "this node has not received the cluster state yet: see coterie status";
}

/// Clients have a fallback for each option of level 6, and requests for the features of earlier levels wait.
result<void> node::level_for_call(feature_level needed, instant asked, bool& for_good) const {
  return needed >= level_with::safe_resends ? level_for_clients(needed, asked, for_good) : levels.has(needed, for_good);
}

template <class Go>
void node::from_level(feature_level needed, call_id id, duration timeout, Go&& go) {
  early.pass(
      id, timeout,
      [this, needed, asked = ctx.now.steady](bool& for_good) { return level_for_call(needed, asked, for_good); },
      std::forward<Go>(go));
}

void node::on_call(call& c) {
  constexpr std::chrono::milliseconds longest = 24h * 365;  // what can be added to a clock
  const duration timeout = c.timeout ? duration(std::min(*c.timeout, longest)) : opt.call_timeout;
  const auto deadline = ctx.now.steady + timeout;
  const auto id = c.id;
  drop_unsupported_traces(c.what, replica);
  const auto rule = traits_of(c.what);
  const bool needs_formed = rule.needs >= wire::prerequisite::formed_cluster;
  if (opt.gossip_only && rule.needs != wire::prerequisite::none)
    return ctx.refuse(id, errc::unavailable,
                      "this node runs with --gossip-only: it supports membership and messaging, but no service that "
                      "needs the replicated log");
  if (ctx.end != end_wanted::none && !rule.while_stopping)
    return ctx.refuse(id, errc::closed, "the node is stopping: use another node");
  if (needs_formed && healer) return ctx.refuse(id, errc::unavailable, healer->situation());
  if (needs_formed && !replica)
    return ctx.refuse(id, errc::unavailable,
                      fmt::format("the cluster is not formed yet ({}): wait, or see coterie status",
                                  genesis ? genesis->situation() : ""));
  if (!c.what.client.session && rule.needs == wire::prerequisite::client_session)
    return ctx.refuse(id, errc::bad_argument, "this request needs a client session");
  // An earlier version would ignore the client's header, and execute the command for this node.
  if (c.what.client.session && (!replica || replica->machine().globals().level < level_with::client_sessions))
    return ctx.refuse(id, errc::unavailable, "this node does not know the client session yet: use another node");
  const auto for_caller = [&](machine::command_body&& b) -> machine::command_body&& {
    b.client = c.what.client;
    return std::move(b);
  };
  const auto answer_with = [&](auto&& what) {
    if (what)
      ctx.reply(id, std::move(*what));
    else
      ctx.reply(id, what.error());
  };
  const auto answer_done = [&](const result<void>& r) {
    if (r)
      ctx.reply(id, wire::done{});
    else
      ctx.reply(id, r.error());
  };
  const auto submit = [&](machine::command_body&& b) {
    if (rule.level == first_level) return submissions.submit(id, for_caller(std::move(b)), timeout);
    from_level(rule.level, id, timeout, [this, id, b = for_caller(std::move(b))](duration left) mutable {
      submissions.submit(id, std::move(b), left);
    });
  };
  const auto read = [&](linearizable_read r) {
    if (rule.level == first_level) return reads.wait(id, std::move(r), deadline);
    from_level(rule.level, id, timeout,
               [this, id, r = std::move(r), deadline](duration) mutable { reads.wait(id, std::move(r), deadline); });
  };
  std::visit(overloaded{
                 // The node and its cluster
                 [&](const wire::get_status&) { ctx.reply(id, report.status()); },
                 [&](const wire::get_members& x) { ctx.reply(id, report.members(x.places)); },
                 [&](const wire::get_services&) { overview.get(id, replica); },
                 [&](const wire::get_directories&) {
                   ctx.reply(id, wire::directories{opt.data_directory, opt.shared_home});
                 },
                 [&](const wire::get_plugins&) { ctx.reply(id, plugins.report()); },
                 [&](const wire::get_replaceable&) { gate.ask(id, deadline); },
                 [&](const wire::wait_members& x) {
                   member_waits.begin(id, x.count, deadline);
                   for (const auto done : member_waits.take_done()) ctx.reply(done, report.members());
                 },
                 [&](const wire::follow_events& x) { events.follow(id, x); },
                 [&](const wire::follow_quorum&) { quorum.follow(id, timeout); },
                 [&](const wire::explain_member& x) { answer_with(report.explain(x.node)); },
                 [&](const wire::get_round_trip& x) { answer_with(report.round_trip(x)); },
                 [&](const wire::init_without& x) { answer_done(genesis->init_without(x.seeds, ctx.now.steady)); },
                 [&](const wire::discard_record& x) { discard(id, x.record); },
                 [&](const wire::set_tags& x) { answer_done(set_tags(x)); },
                 [&](const wire::remove_node& x) { remove(id, x.node, timeout); },
                 [&](const wire::leave_cluster&) { ending.begin(id, end_wanted::leave, timeout); },
                 [&](const wire::stop_node&) { ending.begin(id, end_wanted::stop, timeout); },
                 [&](const wire::transfer_leadership& x) { handovers.begin(id, x.node, deadline); },
                 [&](const wire::set_read_lease& x) { submit(machine::set_read_lease{x.lease}); },
                 [&](const wire::set_lead_zone& x) {
                   if (const auto ok = placement.check_zone(x.zone); !ok) return ctx.reply(id, ok.error());
                   submit(machine::set_lead_zone{x.zone});
                 },
                 [&](const wire::hold_level& x) { levels.hold(id, x.hold); },
                 [&](const wire::activate_node&) {
                   other_clusters.put_up_with_them();
                   activity.activate(id, deadline);
                 },
                 [&](const wire::passivate_node& x) { activity.passivate(id, x); },
                 [&](const wire::change_keys& x) { key_changes.begin(id, x, deadline); },
                 [&](const wire::read_snapshot& x) {
                   if (x.view != 0) return snapshots.next(id, x);
                   if (x.stale) return snapshots.begin(id, *replica);
                   reads.wait(id, x, deadline);
                 },
                 // Locks
                 [&](const wire::acquire_lock& x) {
                   if (rule.level == first_level) return locks.acquire(id, x, timeout);
                   from_level(rule.level, id, timeout,
                              [this, id, x, timeout](duration) { locks.acquire(id, x, timeout); });
                 },
                 [&](const wire::break_lock& x) {
                   from_level(rule.level, id, timeout, [this, id, x](duration left) {
                     guards.take_away(id, {x.name, x.fence}, [this, id, x, left] {
                       submissions.submit(id, machine::lock_end{x.name, x.fence, true}, left);
                     });
                   });
                 },
                 [&](const wire::release_lock& x) { locks.release(id, x); },
                 [&](const wire::tell_lock& x) { locks.on_told(id, x); },
                 [&](const wire::list_locks& x) { read_own(id, x, deadline); },
                 // Jobs
                 [&](const wire::add_job& x) {
                   auto job = x.job;
                   if (job.id.empty()) job.id = fmt::format("job-{:016x}{:016x}", ctx.random.next(), ctx.random.next());
                   if (x.local) return local_jobs.add(id, std::move(job));
                   intake.add(id, for_caller(std::move(job)), timeout);
                 },
                 [&](const wire::remove_job& x) {
                   if (local_jobs.has(x.id)) return local_jobs.remove(id, x.id);
                   submit(machine::unschedule_job{x.id});
                 },
                 [&](const wire::order_job& x) {
                   if (local_jobs.has(x.id)) return local_jobs.order(id, x.id, x.what);
                   intake.add(id, for_caller(machine::order_job{x.id, x.what}), timeout);
                 },
                 [&](const wire::get_schedule_times& x) { answer_with(next_schedule_times(ctx, x)); },
                 [&](const wire::get_successes&) { job_lists.successes(id, replica); },
                 [&](const wire::add_runner& x) { jobs.add_runner(id, x); },
                 [&](const wire::set_places& x) { jobs.set_places(id, x); },
                 [&](const wire::finish_job& x) { jobs.finish(id, x); },
                 [&](const wire::list_jobs& x) {
                   if (!local_jobs.has(x.id)) return read_own(id, x, deadline);
                   const auto& all = local_jobs.list(x.runner);
                   const auto is_it = [&](const auto& i) { return i.job.id == x.id; };
                   wire::job_list found;
                   std::ranges::copy_if(all, std::back_inserter(found.jobs), is_it);
                   ctx.reply(id, std::move(found));
                 },
                 [&](const wire::job_history& x) {
                   if (local_jobs.has(x.id)) return local_jobs.history(id, x);
                   read_own(id, x, deadline);
                 },
                 [&](const wire::job_output& x) {
                   if (local_jobs.has(x.id)) return local_jobs.output(id, x);
                   read_own(id, x, deadline);
                 },
                 // Journals
                 [&](wire::append_journal& x) {
                   machine::command_body b = machine::journal_append{std::move(x.journal), std::move(x.key),
                                                                     std::move(x.items), x.guard, x.resent_after};
                   if (!x.guard) return submit(std::move(b));
                   submit_guarded(id, for_caller(std::move(b)), x.guard, timeout);
                 },
                 [&](const wire::keep_journal& x) {
                   submit(machine::journal_retention{x.journal, x.keep});
                 },
                 [&](const wire::limit_messages& x) {
                   submit(machine::journal_message_limit{x.journal, x.points});
                 },
                 [&](const wire::read_journal& x) {
                   if (!journals.is_ahead(x, replica->machine())) return journals.read(id, x, *replica);
                   reads.wait(id, x, x.wait ? never : deadline);
                 },
                 [&](const wire::list_consumers& x) { journals.list(id, x, *replica); },
                 [&](const wire::remove_consumer& x) { journals.remove(id, x); },
                 [&](const wire::peek_journal& x) {
                   if (const auto now = reads.own_state(id, x.stale)) journals.peek(id, x, *now, *replica);
                 },
                 [&](const wire::count_journal& x) {
                   if (const auto now = reads.own_state(id, x.stale)) journals.count(id, x, *now, *replica);
                 },
                 [&](const wire::begin_process& x) {
                   // After a crash the state may be older than the cursor, until it follows the log again.
                   if (journals.is_ahead(x, replica->machine())) return reads.wait(id, x, deadline);
                   journals.begin(id, x, *replica);
                 },
                 [&](const wire::end_process& x) { journals.end(id, x, *replica); },
                 [&](const wire::watch_journal& x) {
                   shared_cursors.on_watch(id, x);
                   journals.watch(id, x, *replica);
                 },
                 [&](const wire::reset_journal& x) {
                   if (const auto ok = journal_calls::place_of(x.journal, x.consumer); !ok)
                     return ctx.reply(id, ok.error());
                   reads.wait(id, x, deadline);
                 },
                 [&](const wire::wait_visible& x) { read(x); },
                 // The kv store
                 [&](wire::set_kv& x) {
                   if (const auto ok = fits_level(x.change, replica); !ok) return ctx.reply(id, ok.error());
                   const auto guard = x.change.guard;
                   submit_guarded(id, for_caller(std::move(x.change)), guard, timeout);
                 },
                 [&](wire::step_kv& x) {
                   const auto guard = x.step.guard;
                   submit_guarded(id, for_caller(std::move(x.step)), guard, timeout);
                 },
                 [&](const wire::page_kv& x) { x.view == 0 ? read(x) : kv_reads.page(id, x); },
                 [&](const wire::close_pages& x) {
                   kv_reads.close(x.view);
                   ctx.reply(id, wire::done{});
                 },
                 [&](const wire::get_kv& x) {
                   if (x.stale) return read_own(id, x, deadline);
                   read(x);
                 },
                 [&](const wire::watch_kv& x) { read(x); },
                 // Queues
                 [&](const wire::set_queue& x) {
                   if (const auto ok = check_new_backoff(x, replica); !ok) return ctx.reply(id, ok.error());
                   submit(machine::queue_set{x.queue, x.options});
                 },
                 [&](const wire::drop_queue& x) { submit(machine::queue_drop{x.queue}); },
                 [&](wire::add_entries& x) {
                   submit(machine::queue_add{std::move(x.queue), std::move(x.items), x.resent_after});
                 },
                 [&](const wire::work_queue& x) { queues.add_worker(id, x); },
                 [&](const wire::add_credit& x) { queues.add_credit(id, x); },
                 [&](const wire::end_work& x) { queues.end_worker(id, x); },
                 [&](const wire::end_entry& x) { queues.end(id, x); },
                 [&](const wire::tell_progress& x) { queues.tell_progress(id, x); },
                 [&](const wire::list_queues& x) { read(x); },
                 [&](const wire::list_aside& x) { read(x); },
                 [&](const wire::order_entry& x) { read(x); },
                 [&](const wire::control_queue& x) { submit(x.change); },
                 [&](const wire::list_entries& x) { read(x); },
                 [&](const wire::wait_entry& x) { read(x); },
                 [&](const wire::change_entries& x) { read(x); },
                 [&](const wire::release_queue_key& x) {
                   submit(machine::queue_release_key{x.queue, x.key});
                 },
                 [&](wire::set_progress& x) {
                   x.report.text = machine::cut_text(x.report.text, opt.limits.message_bytes);
                   submit(machine::queue_progress{x.queue, {x.report}});
                 },
                 // Client sessions
                 [&](const listed_in<wire::session_requests> auto&) { this->on_client_call(c, timeout); },
                 [&](const wire::list_clients& x) { read(x); },
                 [&](const wire::watch_clients& x) { client_lists.watch(id, x); },
                 [&](const wire::set_instance_state& x) { submit(x.change); },
                 [&](const wire::revoke_session& x) { submit(machine::revoke_client{x.session}); },
                 // Tokens
                 [&](const wire::add_token& x) { submit(machine::token_add{x.token}); },
                 [&](const wire::remove_token& x) { submit(machine::token_remove{x.id}); },
                 [&](const wire::list_tokens& x) { read(x); },
                 [&](const wire::follow_tokens&) { tokens.follow(id, replica->machine()); },
                 // Caches and messages
                 [&](const wire::register_cache& x) { bus.register_cache(id, x); },
                 [&](const wire::invalidate_cache& x) {
                   if (!x.guard) return bus.invalidate(id, x, deadline);
                   with_lock(id, *x.guard, timeout, [this, id, x, deadline](duration) { reads.wait(id, x, deadline); });
                 },
                 [&](const wire::poll_cache& x) { bus.poll_cache(id, x); },
                 [&](const wire::list_caches&) { ctx.reply(id, wire::cache_list{bus.caches(~0ull)}); },
                 [&](const wire::publish& x) { bus.publish(id, x); },
                 [&](const wire::listen& x) { bus.listen(id, x); },
                 [&](const wire::ask_nodes& x) { questions.ask(id, x, timeout); },
                 [&](const wire::take_questions& x) { questions.take(id, x); },
                 [&](const wire::answer_question& x) { questions.answer(id, x); },
             },
             c.what);
}

void node::submit_guarded(call_id id, machine::command_body&& body, const std::optional<machine::lock_guard>& guard,
                          duration timeout) {
  const auto needed = machine::level_of(body);
  auto submit = [this, id, body = std::move(body)](duration left) mutable { submit_paced(id, std::move(body), left); };
  if (!guard) return from_level(needed, id, timeout, std::move(submit));
  with_lock(id, *guard, timeout, std::move(submit), needed);
}

void node::submit_paced(call_id id, machine::command_body&& body, duration timeout) {
  const auto bytes = value_bytes_in(body);
  if (!kv_pace.holds_back(bytes)) return submissions.submit(id, std::move(body), timeout);
  kv_pace.hold_back(id, bytes, timeout, [this, id, body = std::move(body)](duration left) mutable {
    submissions.submit(id, std::move(body), left);
  });
}

// The lock may have been got by a node that is ahead of this one.
void node::with_lock(call_id id, const machine::lock_guard& guard, duration timeout,
                     std::function<void(duration left)> go, feature_level needed) {
  const auto ready = [this, guard, needed, asked = ctx.now.steady](bool& for_good) -> result<void> {
    if (auto ok = level_for_call(needed, asked, for_good); !ok) return ok;
    if (guards.knows(guard)) return {};
    return fail(errc::lock_lost, fmt::format("the lock '{}' was never held with fencing token {}: nothing was done",
                                             guard.lock, guard.fence));
  };
  early.pass(id, timeout, ready, [this, id, guard, go = std::move(go)](duration left) {
    guards.pass(id, guard, ctx.now.steady + left, [go, left] { go(left); });
  });
}

void node::on_cancel(const cancel_call& c) {
  if (c.unanswered && locks.release_unseen(c.id)) return;
  bool found = false;
  each_part(*this, [&]<class Part>(Part& part) {
    if (found) return;
    if constexpr (requires { found = part.cancel(c.id); })
      found = part.cancel(c.id);
    else if constexpr (requires { part.cancel(c.id); })
      part.cancel(c.id);
    else
      static_assert(
          !requires { &Part::cancel; }, "cancel() takes a call_id");
  });
  if (found) return;
  jobs.end_runner(c);
  for (const auto& place : journals.give_way(c.id)) journals.next(place, *replica);
  std::erase_if(discards, [&](const auto& d) { return d.second == c.id; });
}

/// Without a quorum when the caller said so.
template <class Read>
void node::read_own(call_id id, const Read& what, instant deadline) {
  if (!what.stale) return reads.wait(id, what, deadline);
  if (!replica) return ctx.refuse(id, errc::unavailable, no_state());
  if (const auto now = reads.own_state(id, *what.stale)) serve(id, what, now);
}

/// A read whose entries are here, or one of the state as it is, with its age.
void node::serve(call_id id, const linearizable_read& what, const std::optional<wire::as_of>& as_of, instant deadline) {
  const auto& m = replica->machine();
  std::visit(overloaded{
                 [&](const wire::wait_visible&) { ctx.reply(id, wire::done{}); },
                 [&](const wire::read_snapshot&) { snapshots.begin(id, *replica); },
                 [&](const wire::begin_process& x) { journals.begin(id, x, *replica); },
                 [&](const wire::reset_journal& x) { journals.reset(id, x, *replica); },
                 [&](const wire::read_journal& x) { journals.read(id, x, *replica); },
                 [&](const wire::invalidate_cache& x) {
                   if (const auto no = m.why_not(*x.guard)) return ctx.refuse(id, no->code, no->text);
                   bus.invalidate(id, x, deadline);
                 },
                 [&](const wire::get_kv& x) { kv_reads.get(id, x, as_of); },
                 [&](const wire::page_kv& x) { kv_reads.page(id, x); },
                 [&](const wire::watch_kv& x) { kv_watches.watch(id, x, m); },
                 [&](const wire::list_queues& x) { queue_lists.list(id, x, *replica); },
                 [&](const wire::list_aside& x) { queue_lists.begin_aside(id, x, *replica); },
                 [&](const wire::order_entry& x) { queue_orders.add(id, x, deadline); },
                 [&](const wire::list_entries& x) { entry_calls.begin(id, x, deadline); },
                 [&](const wire::wait_entry& x) { entry_calls.begin(id, x, deadline); },
                 [&](const wire::change_entries& x) { entry_calls.begin(id, x, deadline); },
                 [&](const wire::list_clients& x) { client_lists.list(id, x, m); },
                 [&](const wire::list_tokens&) { tokens.list(id, m); },
                 [&](const wire::list_locks& x) { lock_lists.begin(id, x, as_of, m); },
                 [&](const wire::list_jobs& x) { job_lists.list(id, x, as_of, m); },
                 [&](const wire::job_history& x) { job_lists.begin_history(id, x, as_of, *replica); },
                 [&](const wire::job_output& x) { job_lists.begin_output(id, x, *replica); },
             },
             what);
}

// Answered when the record is gone for good.
void node::discard(call_id id, cluster_id record) {
  const auto written = genesis->discard(record, ctx.now.steady);
  if (!written) return ctx.reply(id, written.error());
  discards[*written] = id;
}

result<void> node::set_tags(const wire::set_tags& change) {
  auto tags = members.self().tags;
  for (const auto& k : change.remove) tags.erase(k);
  for (const auto& [k, v] : change.set) tags[k] = v;
  return members.set_tags(std::move(tags), ctx.now);
}

// A member that can't leave by itself. One that is alive can, and would be a stranger with a session.
void node::remove(call_id id, const std::string& name, duration timeout) {
  const auto who = names.find(name);
  if (!who) return ctx.reply(id, who.error());
  if (*who == ctx.self) return ctx.refuse(id, errc::bad_argument, "a node cannot remove itself: use coterie leave");
  const auto* m = replica->machine().member(*who);
  if (!m) return ctx.refuse(id, errc::not_found, fmt::format("{} is not a member: see coterie members", name));
  if (const auto* seen = members.find(*who); seen && swim::is_living(seen->state))
    return ctx.refuse(
        id, errc::bad_argument,
        fmt::format("{} is {}: run coterie leave on it, or stop it first, because a running member cannot be removed",
                    name, to_string(seen->state)));
  submissions.submit(id, machine::remove_member{*who, false}, timeout);
}

}  // namespace coterie::engine
