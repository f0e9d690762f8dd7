// Dispatch, exactly-once requests, and the ends of sessions: what concerns more than one table.
#include "machine/machine.hpp"

#include <algorithm>
#include <span>
#include <type_traits>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "machine/check.hpp"
#include "machine/due.hpp"
#include "machine/placement.hpp"

namespace coterie::machine {
namespace {

// Stamps outside of these years come from no clock; times near the limits of the type would overflow.
constexpr wall_time first_stamp{milliseconds(0)};
constexpr wall_time last_stamp{std::chrono::sys_days{std::chrono::year(9999) / 1 / 1}};

bool is_past(const calendar::schedule& when, wall_time now) {
  const auto* once = std::get_if<calendar::once_schedule>(&when);
  return once != nullptr && once->at && *once->at <= now;
}

// The kind of a limit stays out of the state, which must be equal on all versions.
answer refusal(const failure& f) { return {f.code, f.first, f.code == errc::limit ? 0 : f.second, f.message}; }

answer acknowledged(request_seq seq) {
  return refuse(
      errc::indeterminate,
      fmt::format(
          "request {} was already completed, and its result is no longer stored: check its effect before you retry",
          seq.value));
}

// Whether the entry holds for the header's session, which close_session may outlive.
bool closes_itself(const command& c) {
  const auto* body = std::get_if<close_session>(&c.body);
  return body != nullptr && body->epoch == c.session;
}

std::size_t size_of_card(const entry_card& c) {
  return 128 + c.group.size() + c.error.size() + c.details.worker.size() + c.details.progress.size();
}

// A stable sort that moves each write only once, because writes are large.
void sort_by_class(std::span<write> writes) {
  std::vector<std::pair<char, std::size_t>> order;
  order.reserve(writes.size());
  for (const auto& w : writes) order.emplace_back(class_of(w), order.size());
  std::sort(order.begin(), order.end());
  for (std::size_t first = 0; first < writes.size(); ++first) {
    if (order[first].second == first) continue;
    auto displaced = std::move(writes[first]);
    auto to = first;
    for (; order[to].second != first; to = std::exchange(order[to].second, to))
      writes[to] = std::move(writes[order[to].second]);
    writes[to] = std::move(displaced);
    order[to].second = to;
  }
}

}  // namespace

machine::machine(limits max) : max_(max) {}

// ---- propose and apply ---------------------------------------------------------------------------------------------

// On the leader; the entry that it goes into decides again.
void machine::prepare(command& c, const outlook& look) const {
  c.stamp = look.now;
  if (auto* order = std::get_if<order_job>(&c.body)) {
    order->paused.clear();
    const auto* paused = order->what == job_order::resume ? jobs_.find(order->id) : nullptr;
    if (paused != nullptr && paused->paused) {
      order->paused = fires_due(*paused, {}, look, 1, max_);
      order->before = paused->next;
    }
    return;
  }
  auto* job = std::get_if<schedule_job>(&c.body);
  if (job == nullptr) return;
  const auto* zone = rules_of(job->config.when, look.zones);
  const auto* old = jobs_.find(job->id);
  // The time of a single one may have come, and is not to come again with a new configuration.
  const bool came = old != nullptr && old->config.when == job->config.when && is_past(job->config.when, c.stamp);
  job->next = zone != nullptr && !came ? first_time(job->config, c.stamp, *zone) : std::nullopt;
  job->offset = zone != nullptr ? offset_of(job->config.when, job->next, *zone) : std::chrono::minutes(0);
  job->rules = zone != nullptr ? zone->digest : 0;
  job->retimed.reset();
  job->due.clear();
  if (old == nullptr || !job->replace || old->config == job->config) return;
  std::optional<job_record> by_our_rules;
  if (rules_of(old->config.when, look.zones) == nullptr) {  // of its times only the next is known
    by_our_rules = *old;
    by_our_rules->config.when = calendar::once_schedule{old->next};
    by_our_rules->rules = 0;
  } else if ((job->retimed = retimed(*old, std::max(c.stamp, globals_.last_stamp), look.zones))) {
    by_our_rules = *old;
    by_our_rules->next = job->retimed->next;
    by_our_rules->rules = job->retimed->rules;
  } else if (globals_.level >= level_with::job_places || (globals_.level >= level_with::job_zones && old->rules != 0)) {
    // As it is: for an entry under way that gives it other rules, or another next time.
    job->retimed = retimed_job{old->id, old->version, old->next, old->next, old->offset, old->rules};
  }
  if (by_our_rules) old = &*by_our_rules;
  if (globals_.level >= level_with::job_places) {
    const auto& runner = old->config.runner;
    job->due = fires_due(*old, session_epoch(1), look, due_limit(max_), max_);
    leave_to_others(*job, *old, registry_.returns(runner) ? wall_time::min() : look.given_up_for(runner));
    if (auto f = fire_delayed(*old, job->due.empty() ? old->next : job->due.back().next, look))
      job->due.push_back(std::move(*f));
    return skip_surplus(*job, *old);
  }
  const auto owner = registry_.may_own(old->owner, old->config.runner)
                         ? old->owner
                         : first_for(old->id, registry_.owners(old->config.runner));
  job->due = fires_due(*old, owner ? owner : session_epoch(1), look, due_limit(max_), max_);
  const bool waits = globals_.level >= level_with::owed_runs;
  if (!owner || (waits && !look.hears(owner)))
    leave_to_others(*job, *old,
                    owner   ? wall_time::min()
                    : waits ? look.given_up_for(old->config.runner)
                            : wall_time::max());
  if (!waits) return;
  if (auto f = fire_delayed(*old, job->due.empty() ? old->next : job->due.back().next, look))
    job->due.push_back(std::move(*f));
  skip_surplus(*job, *old);
}

/// What the old version owes waits for a node that can run it, but for times up to `given_up`.
void machine::leave_to_others(schedule_job& job, const job_record& old, wall_time given_up) const {
  for (auto& f : job.due) {
    f.owner = {};
    if (!f.what && f.scheduled + delay_of(old) <= given_up) f.what = outcome::unavailable;
  }
  skip_surplus(job, old);
}

/// Where more have to wait than may, the newest do.
void machine::skip_surplus(schedule_job& job, const job_record& old) const {
  const auto waits = [](const fire_job& f) { return !f.what && !f.owner; };
  const auto waiting = static_cast<std::size_t>(std::ranges::count_if(job.due, waits));
  auto surplus = waiting - std::min(waiting, max_.running_per_job - std::min(max_.running_per_job, old.owed.size()));
  for (auto& f : job.due)
    if (waits(f) && surplus > 0) f.what = outcome::skipped, --surplus;
}

void machine::raise_stamp(wall_time stamp) {
  stamp = std::clamp(stamp, first_stamp, last_stamp);
  if (stamp <= globals_.last_stamp) return;
  globals_.last_stamp = stamp;
  globals_changed_ = true;
}

std::optional<std::size_t> shared_size(const command_body& b) {
  if (const auto* change = std::get_if<change_kv>(&b))
    return change->key.size() + (change->value ? change->value->size() : 0);
  if (const auto* step = std::get_if<step_kv>(&b)) return bytes_of(*step);
  if (const auto* add = std::get_if<queue_add>(&b)) {
    auto n = add->queue.size();
    for (const auto& item : add->items) n += bytes_of(item);
    return n;
  }
  if (const auto* load = std::get_if<queue_load>(&b)) {
    auto n = load->queue.size();
    for (const auto& c : load->cards) n += size_of_card(c);
    return n;
  }
  if (const auto* change = std::get_if<queue_change>(&b)) {
    auto n = change->queue.size();
    for (const auto& x : change->targets) n += sizeof x.id + x.key.size() + (x.card ? size_of_card(*x.card) : 0);
    return n;
  }
  if (const auto* end = std::get_if<queue_end>(&b)) {
    auto n = end->queue.size();
    for (const auto& e : end->ends) n += e.message.size();
    return n;
  }
  const auto* append = std::get_if<journal_append>(&b);
  if (!append) return std::nullopt;
  std::size_t n = append->journal.size() + append->key.size();
  for (const auto& item : append->items) n += item.type.size() + item.message.size();
  return n;
}

// Exactly once (docs/internals/consensus.md 1.9): seq <= acked or used is never executed. A request beyond the client's
// window can't be remembered, so it is not executed and answered `indeterminate`, which stays true if a delayed
// duplicate is executed later.
applied machine::apply(log_index index, term_number term, command c) {
  applied out;
  raise_stamp(c.stamp);
  if (c.session) {
    const auto* s = registry_.session(c.session);
    if (s == nullptr) {
      out.result = closes_itself(c) ? done()
                                    : refuse(errc::indeterminate,
                                             "the node's session has ended, so the outcome of the request is unknown: "
                                             "check whether the change was made before you retry");
      stats_.add("dead_session");
      return out;
    }
    if (!c.seq) {
      out.result = refuse(errc::bad_argument,
                          "internal error: the request has no sequence number; report this as a bug in coterie");
      return out;
    }
    const auto used = s->used.find(c.seq);
    out.duplicate = c.seq <= s->acked || used != s->used.end();
    if (out.duplicate) out.result = used != s->used.end() ? used->second : acknowledged(c.seq);
    const auto ack = std::min(c.ack, c.seq.prev());
    if (ack > s->acked) {
      auto* changed = registry_.change(c.session);
      changed->acked = ack;
      changed->used.erase(changed->used.begin(), changed->used.upper_bound(ack));
    }
    if (out.duplicate) {
      stats_.add("duplicates");
      return out;
    }
    if (c.seq.value - s->acked.value > max_.used_per_session) {
      stats_.add("beyond_window");
      out.result =
          refuse(errc::indeterminate,
                 fmt::format("more than {} requests from this node are outstanding: make fewer concurrent calls",
                             max_.used_per_session));
      return out;
    }
  }
  turn t{index,          term,    globals_.last_stamp, c.session,
         c.seq,          max_,    out.happened,        data_,
         globals_.level, lived(), globals_.removed,    globals_.grants_ahead};
  t.is_measured = t.term == measured_term_;
  if (level_of(c.body) > globals_.level)
    out.result =
        refuse(errc::unavailable, "not all members support this operation yet: upgrade the cluster's other nodes");
  else if (c.body.client.session)
    out.result = execute_for_client(t, std::move(c.body));
  else if (const auto r = allows(c.body); !r)
    out.result = refusal(r.error());
  else
    out.result = execute(t, std::move(c.body));
  if (!out.result.ok()) stats_.add("refused");
  if (c.session)
    if (auto* s = registry_.change(c.session)) s->used.emplace_hint(s->used.end(), c.seq, out.result);
  return out;
}

answer machine::execute(turn& t, command_body&& body) {
  const auto view = globals_.view, journal_id = globals_.last_journal_id, revision = globals_.revision,
             entry_id = globals_.last_entry_id;
  const auto removed = globals_.removed;
  auto result =
      std::visit(overloaded{
                     [&](const add_member& c) {
                       if (c.grants > log_index(t.grant().value)) {
                         globals_.grants_ahead = c.grants.value - t.index.value;
                         globals_changed_ = true;
                       }
                       return registry_.add(t, c, globals_.view);
                     },
                     [&](const remove_member& c) { return remove(t, c); },
                     [&](const change_view& c) { return registry_.judge(t, c, globals_.view); },
                     [&](const set_read_lease& c) {
                       globals_changed_ |= std::exchange(globals_.read_lease, c.lease) != c.lease;
                       return done();
                     },
                     [&](const set_lead_zone& c) {
                       globals_changed_ |= std::exchange(globals_.lead_zone, c.zone) != c.zone;
                       return done();
                     },
                     [&](const raise_level& c) { return raise(t, c); },
                     [&](const set_time& c) { return set(c); },
                     [&](const correct_jobs& c) {
                       jobs_.correct(c);
                       globals_changed_ |= std::exchange(globals_.correct_from, c.next_id) != c.next_id;
                       return done();
                     },
                     [&](const retime_jobs& c) { return jobs_.retime(t, c); },
                     [&](const open_session& c) { return open(t, c); },
                     [&](const expire_session& c) { return expire(t, c); },
                     [&](const close_session& c) { return close(t, c); },
                     [&](const set_activity& c) { return activity(t, c); },
                     [&](const register_runner& c) {
                       auto done = registry_.register_runner(t, c.runner);
                       jobs_.own(t.session, registry_);
                       return done;
                     },
                     [&](const unregister_runner& c) {
                       const auto gone = registry_.unregister_runner(t, c.runner);
                       if (gone.ok()) jobs_.disown(t, t.session, c.runner);
                       return gone;
                     },
                     [&](const set_places& c) { return registry_.give_places(t, c); },
                     [&](const forget_jobs&) { return jobs_.forget(t); },
                     [&](const lock_acquire& c) { return locks_.acquire(t, c, registry_); },
                     [&](const lock_release& c) { return locks_.release(t, c, registry_); },
                     [&](const lock_cancel& c) { return cancel(t, c); },
                     [&](const lock_end& c) { return locks_.end(t, c, registry_); },
                     [&](const schedule_job& c) { return jobs_.schedule(t, c, registry_); },
                     [&](const unschedule_job& c) { return jobs_.unschedule(t, c); },
                     [&](const order_job& c) { return jobs_.order(t, c, registry_); },
                     [&](const assign_job& c) { return jobs_.assign(t, c, registry_); },
                     [&](const fire_job& c) { return jobs_.fire(t, c, registry_); },
                     [&](const finish_run& c) { return jobs_.finish(t, c); },
                     [&](journal_append& c) { return append(t, std::move(c)); },
                     [&](const journal_trim& c) { return journals_.trim(t, c); },
                     [&](const journal_retention& c) { return journals_.retain(t, c); },
                     [&](change_kv& c) { return change(t, std::move(c)); },
                     [&](step_kv& c) { return step(t, std::move(c)); },
                     [&](const end_kv&) { return kv_.end(t, globals_.revision); },
                     [&](const journal_message_limit& c) { return journals_.limit_messages(t, c); },
                     [&](queue_add& c) { return enqueue(t, std::move(c)); },
                     [&](queue_work& c) { return queues_.set_worker(t, c, worker_name(t.session), registry_); },
                     [&](listed_in<queue_commands> auto& c) { return queues_.apply(t, std::move(c), registry_); },
                     [&](const token_add& c) { return add(t, c); },
                     [&](const token_remove& c) { return remove(t, c); },
                     [&](listed_in<client_commands> auto& c) { return this->execute(t, c); },
                 },
                 body);
  globals_changed_ |= view != globals_.view || journal_id != globals_.last_journal_id ||
                      revision != globals_.revision || entry_id != globals_.last_entry_id ||
                      removed != globals_.removed;
  return result;
}

// What members support was not known to older versions, whose states may have been passed on: from here on it is the
// same on every node.
answer machine::raise(turn& t, const raise_level& c) {
  if (c.level <= globals_.level) return done(globals_.level);
  if (globals_.level < level_with::safe_resends && c.level >= level_with::safe_resends)
    globals_.keys_tracked_since = t.index;
  globals_.level = c.level;
  leap(c.leap);
  t.level = c.level;
  t.lived = lived();
  registry_.raise(t);
  if (c.level >= level_with::job_places) jobs_.abolish_owners();
  queues_.name_workers([this](session_epoch epoch) { return worker_name(epoch); });
  t.happened.emplace_back(level_raised{c.level});
  return done(c.level);
}

void foresee(global_record& g, const command& c) {
  g.last_stamp = std::max(g.last_stamp, std::clamp(c.stamp, first_stamp, last_stamp));
  if (const auto* x = std::get_if<set_time>(&c.body)) g.last_stamp = std::clamp(x->now, first_stamp, last_stamp);
  if (const auto* x = std::get_if<raise_level>(&c.body)) g.level = std::max(g.level, x->level);
}

answer machine::set(const set_time& c) {
  const auto now = std::clamp(c.now, first_stamp, last_stamp);
  if (now < globals_.last_stamp) jobs_.set_back(now);
  if (now < globals_.last_stamp && !jobs_.all().empty()) globals_.correct_from = jobs_.all().begin()->first;
  globals_.last_stamp = now;
  leap(c.leap);
  return done();
}

// What has lived by it is a time as stamps are.
void machine::leap(milliseconds by) {
  const auto now = globals_.last_stamp;
  globals_.leapt = std::clamp(globals_.leapt + by, now - last_stamp, now - first_stamp);
  globals_changed_ = true;
}

// ---- sessions ------------------------------------------------------------------------------------------------------

// A node's older sessions live on until they expire, but own no jobs any more: nobody starts what they claim.
answer machine::open(turn& t, const open_session& c) {
  const auto result = registry_.open(t, c);
  for (const auto epoch : registry_.sessions_of(c.node))
    if (epoch.value < result.value) jobs_.disown(t, epoch);
  return result;
}

// Void unless it stands in an entry of the very term whose leader timed the session out
// (docs/internals/consensus.md 1.9).
answer machine::expire(turn& t, const expire_session& c) {
  if (registry_.session(c.epoch) == nullptr) {
    unfreed_.erase(c.epoch);
    if (t.level < level_with::gradual_freeing || !owns(c.epoch))
      return refuse(errc::not_found, "the node's session has already been closed or has expired");
    free(t, c.epoch, true);  // also of what was closed: a delay too many does no harm
    return done();
  }
  if (c.proposer != t.term)
    return refuse(errc::not_owner,
                  "the request to expire a session was ignored, because the node that sent it is no longer the leader");
  end_session(t, c.epoch, true);
  return done();
}

answer machine::close(turn& t, const close_session& c) {
  if (registry_.session(c.epoch) != nullptr) end_session(t, c.epoch, false, c.begun ? &*c.begun : nullptr);
  return done();
}

void machine::end_session(turn& t, session_epoch epoch, bool expired, const std::vector<std::uint64_t>* begun) {
  if (clients_.find(epoch) != nullptr) return end_client(t, epoch, client_change::expired, nullptr);
  t.happened.emplace_back(session_ended{epoch, registry_.session(epoch)->node, expired});
  registry_.end(t, epoch, expired);
  free(t, epoch, expired);
  jobs_.end_session(t, epoch, expired || t.level >= level_with::owed_runs ? outcome::lost : outcome::aborted, begun);
  queues_.end_session(t, epoch, expired, registry_);
}

// So many at once that no turn is long. The leader proposes the Expire again until nothing is left.
void machine::free(turn& t, session_epoch epoch, bool expired) {
  constexpr std::size_t at_once = 500;
  locks_.end_session(t, epoch, registry_, t.level >= level_with::gradual_freeing ? at_once : max_.locks, expired);
  kv_.end_session(t, epoch, at_once, globals_.revision);
  if (owns(epoch)) unfreed_.insert(epoch);
}

bool machine::owns(session_epoch epoch) const { return locks_.owns(epoch) || kv_.owns(epoch); }

answer machine::activity(turn& t, const set_activity& c) {
  auto* s = registry_.change(t.session);
  if (s == nullptr)
    return refuse(
        errc::bad_argument,
        "internal error: a command that needs a session was submitted without one; report this as a bug in coterie");
  s->active = c.active;
  s->stopping = c.stopping;
  t.happened.emplace_back(activity_changed{s->node});
  if (!registry_.takes_work(t.session)) {
    locks_.drop_waiters(t, t.session, registry_);
    jobs_.disown(t, t.session);
  } else {
    jobs_.own(t.session, registry_);
    queues_.on_active(t, t.session, registry_);
  }
  return done();
}

answer machine::remove(turn& t, const remove_member& c) {
  const auto result = registry_.remove(t, c, globals_.view);
  if (result.ok())
    for (const auto epoch : registry_.sessions_of(c.id)) jobs_.disown(t, epoch);
  return result;
}

/// Checks a write whose key is not known. The refusal's value is 1, which marks it as final. An index that this log has
/// not reached comes from another cluster.
std::optional<answer> machine::refuse_resend(const turn& t, log_index resent_after, log_index forgotten_key) const {
  if (!resent_after || max_.bug == planted_bug::blind_resend) return std::nullopt;
  if (std::max(forgotten_key, globals_.keys_tracked_since) <= resent_after && resent_after < t.index)
    return std::nullopt;
  return answer{errc::indeterminate, 1, 0,
                "the write was not applied again, because the cluster may have forgotten its idempotency key: check "
                "whether the first attempt took effect"};
}

answer machine::append(turn& t, journal_append&& c) {
  if (!journals_.knows(c.journal, c.key)) {
    if (auto no = refuse_resend(t, c.resent_after, journals_.forgotten_key(t, c.journal))) return *no;
    if (auto no = forbids(c.guard)) return *no;
  }
  return journals_.append(t, std::move(c), globals_.last_journal_id);
}

answer machine::enqueue(turn& t, queue_add&& c) {
  if (const auto forgotten = c.resent_after ? queues_.forgotten_key(t, c) : std::nullopt)
    if (auto no = refuse_resend(t, c.resent_after, *forgotten)) return *no;
  return queues_.add(t, std::move(c), registry_, globals_.last_entry_id);
}

answer machine::change(turn& t, change_kv&& c) {
  if (auto no = forbids(c.guard)) return *no;
  return kv_.change(t, std::move(c), globals_.revision);
}

std::string machine::worker_name(session_epoch epoch) const {
  if (globals_.level < level_with::queue_control) return {};
  if (const auto* client = clients_.find(epoch)) return client->instance.application + '/' + client->instance.name;
  const auto* s = session(epoch);
  const auto* m = s != nullptr ? member(s->node) : nullptr;
  return m != nullptr ? m->name : std::string();
}

std::optional<answer> machine::forbids(const std::optional<lock_guard>& g) {
  if (!g || max_.bug == planted_bug::unchecked_guard) return std::nullopt;
  if (auto no = why_not(*g)) return no;
  locks_.note(*g);
  return std::nullopt;
}

// A request that has not come yet is marked as used, so that it is never granted behind the canceller's back.
answer machine::cancel(turn& t, const lock_cancel& c) {
  if (const auto result = locks_.cancel(t, c, registry_)) return *result;
  auto* s = registry_.change(t.session);
  if (s == nullptr)
    return refuse(
        errc::bad_argument,
        "internal error: a command that needs a session was submitted without one; report this as a bug in coterie");
  const auto window = s->is_client ? max_.used_per_client : max_.used_per_session;
  if (c.request != t.seq && c.request > s->acked && c.request.value - s->acked.value <= window)
    s->used.emplace(c.request, refuse(errc::timeout, "the request was cancelled before it was executed"));
  return done();
}

// ---- state ---------------------------------------------------------------------------------------------------------

void machine::forget() {
  machine empty(max_);
  empty.stats_ = std::move(stats_);
  *this = std::move(empty);
}

void machine::bootstrap(const std::vector<member_record>& founders) {
  forget();
  registry_.found(founders);
  globals_.view = 1;
  globals_changed_ = true;
}

void machine::restore(const std::vector<record>& records, const std::function<void(const record_sink&)>& more) {
  forget();
  for (const auto& r : records)
    if (const auto* g = std::get_if<global_record>(&r); g != nullptr && g->level >= level_with::job_places)
      jobs_.abolish_owners();
  const record_sink add = [this](const record& r) {
    std::visit(overloaded{
                   [&](const global_record& g) { globals_ = g; },
                   [&](const member_record& m) { registry_.restore(m); },
                   [&](const session_record& s) { registry_.restore(s); },
                   [&](const lock_record& l) { locks_.restore(l); },
                   [&](const job_record& j) { jobs_.restore(j); },
                   [&](const journal_record& j) { journals_.restore(j); },
                   [&](const journal_bucket& b) { journals_.restore(b); },
                   [&](const journal_key& k) { journals_.restore(k); },
                   [&](const kv_record& v) { kv_.restore(v); },
                   [&](const queue_record& q) { queues_.restore(q); },
                   [&](const queue_group& g) { queues_.restore(g); },
                   [&](const queue_key& k) { queues_.restore(k); },
                   [&](const queue_removal& x) { queues_.restore(x); },
                   [&](const filed_card& c) { queues_.restore(c); },
                   [&](const token_record& x) { tokens_.restore(x); },
                   [&](const client_record& c) { clients_.restore(c); },
                   [&](const instance_record& i) { clients_.restore(i); },
                   [&](const entry_text&) {},
                   [&](const kv_text&) {},
                   [&](const journal_block&) {},
                   [&](const job_run_record&) {},
                   [&](const job_output_record&) {},
               },
               r);
  };
  for (const auto& r : records) add(r);
  if (more) more(add);
  jobs_.restored(registry_);
  journals_.restored(max_);
  queues_.restored(max_);
  for (const auto& owners : {locks_.owners(), kv_.owners()})
    for (const auto owner : owners)
      if (registry_.session(owner) == nullptr) unfreed_.insert(owner);
}

std::size_t machine::unsaved() const {
  return data_.size() + registry_.unsaved() + locks_.unsaved() + jobs_.unsaved() + journals_.unsaved() + kv_.unsaved() +
         queues_.unsaved() + tokens_.unsaved() + clients_.unsaved();
}

std::vector<write> machine::take_writes() {
  auto out = std::exchange(data_, {});
  data_.reserve(std::min<std::size_t>(out.size(), 1'000));  // it will be about as many again
  const auto data = out.size();
  out.reserve(data + unsaved() + 1);
  if (globals_changed_) out.emplace_back(put{globals_});
  globals_changed_ = false;
  registry_.collect(out);
  locks_.collect(out);
  jobs_.collect(out);
  journals_.collect(out);
  kv_.collect(out);
  queues_.collect(out);
  tokens_.collect(out);
  clients_.collect(out);
  // Each table gives its classes one after the other, each in key order: with the classes sorted all are.
  sort_by_class(std::span(out).subspan(data));
  return out;
}

const global_record& machine::globals() const { return globals_; }
const std::map<node_id, member_record>& machine::members() const { return registry_.members(); }
const std::map<session_epoch, session_record>& machine::sessions() const { return registry_.sessions(); }
const std::map<std::string, lock_record, std::less<>>& machine::locks() const { return locks_.all(); }
const std::map<std::string, job_record, std::less<>>& machine::jobs() const { return jobs_.all(); }
const std::map<std::string, journal_record, std::less<>>& machine::journals() const { return journals_.all(); }
result<void> machine::allows(const command_body& b) const {
  const auto* append = std::get_if<journal_append>(&b);
  const auto j = append != nullptr ? journals().find(append->journal) : journals().end();
  if (j == journals().end() || j->second.message_points == 0) return check(b, max_);
  auto max = max_;
  max.journal_message_points = j->second.message_points;
  return check(b, max);
}
std::vector<const job_record*> machine::soonest_jobs(std::size_t max) const { return jobs_.soonest(max); }
std::pair<std::size_t, std::vector<const job_record*>> machine::troubled_jobs(std::size_t max) const {
  const auto& all = jobs_.troubled();
  std::vector<const job_record*> first;
  for (auto id = all.begin(); id != all.end() && first.size() < max; ++id) first.push_back(jobs_.find(*id));
  return {all.size(), std::move(first)};
}
session_epoch machine::runs_at(const job_record& job) const {
  if (globals_.level < level_with::job_places) return job.owner;
  if (!job.running.empty()) return job.running.back().session;
  const auto& runner = job.config.runner;
  return job.config.tags.empty() ? node_places(jobs_, registry_).best(job.id, runner, registry_.owners(runner), {})
                                 : session_epoch();
}
bool machine::waits(const job_record& job, wall_time now) const {
  const auto from = globals_.level >= level_with::job_places ? jobs_.ready_from(job) : std::nullopt;
  return from && *from + misfire_tolerance < now && !job_table::line_of(job).empty() && runnable(job.config.runner);
}
bool machine::is_behind(wall_time now) const {
  const auto& heads = jobs_.lines().heads();
  return !heads.empty() && heads.begin()->first <= now;
}
const session_record* machine::session(session_epoch epoch) const { return registry_.session(epoch); }
const member_record* machine::member(node_id id) const { return registry_.member(id); }
bool machine::has_session(node_id id) const { return registry_.has_session(id); }
const session_record* machine::newest_session(node_id id) const { return registry_.newest_session(id); }
bool machine::runnable(std::string_view runner) const { return registry_.runnable(runner); }
const counters& machine::stats() const { return stats_; }

std::uint64_t machine::digest() const {
  digest_builder d;
  d.add(globals_);
  registry_.add_to(d, globals_.level > first_level);
  locks_.add_to(d);
  jobs_.add_to(d);
  journals_.add_to(d);
  kv_.add_to(d);
  queues_.add_to(d);
  tokens_.add_to(d);
  clients_.add_to(d);
  return d.value();
}

}  // namespace coterie::machine
