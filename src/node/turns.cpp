// A turn: events go to the parts that they concern, then all parts work until nothing is left to pass on.
#include <algorithm>
#include <utility>

#include "base/overloaded.hpp"
#include "kernel/members/key_names.hpp"
#include "node/node.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr duration chore_period = 250ms;
constexpr duration request_period = 100ms;
constexpr int max_rounds = 1'000;  // of one turn; everything left over goes on at the next wake
}  // namespace

node::node(const options& o, recovered_state r, const times& now, std::uint64_t seed)
    : kernel(o, std::move(r), now, seed), service_list(static_cast<kernel&>(*this)), node_parts{*this, *this} {
  ctx.had_quorum = last_turn = now.steady;
  if (!initial.former) return;
  has_former = true;
  ctx.former_grants = initial.former->grants;
  old_locks_until = now.steady + initial.former->locks;
}

// ---- events --------------------------------------------------------------------------------------------------------

void node::step(std::span<event> turn) {
  notice_pause();
  if (replica) {
    replica->core().read_clocks(ctx.now);
    replica->begin_turn();
  }
  if (!ctx.over && !ctx.failed) messages.bus.look_back();
  for (auto& e : turn) handle(e);
  if (!ctx.over && !ctx.failed) settle();
}

// A node that runs takes a turn at least for each round of chores.
void node::notice_pause() {
  const auto now = ctx.now.steady;
  const auto missed = now - std::exchange(last_turn, now) - chore_period;
  if (missed <= opt.swim.pause_threshold) return;
  ctx.had_quorum += missed;
  ctx.resumed = now;
}

void node::handle(event& e) {
  if (ctx.over) return;
  if (ctx.failed) {
    // Nothing is promised any more; only that this is durable, or never will be, is waited for.
    if (const auto* w = std::get_if<written>(&e)) on_written(w->sequence);
    if (const auto* f = std::get_if<disk_failed>(&e)) on_disk_failed(*f);
    return;
  }
  std::visit(overloaded{
                 [&](const datagram_in& x) { on_datagram(x); },
                 [&](const stream_up& x) {
                   if (link_checks.take(x)) return;
                   links.on_up(x);
                   if (genesis && x.dialled) genesis->on_resolved(x.remote, x.ambiguous);
                   hellos.greet(x.id);
                 },
                 [&](const stream_down& x) { on_stream_down(x); },
                 [&](const seed_resolved& x) { on_seed_resolved(x); },
                 [&](const frame_in& x) { on_frame(x); },
                 [&](const unreachable_in& x) { on_refused(x.to); },
                 [&](const datagrams_dropped& x) { members.on_dropped(x.count, ctx.now); },
                 [&](const wake&) {},
                 [&](const written& x) { on_written(x.sequence); },
                 [&](const read_done& x) { on_read(x); },
                 [&](const disk_failed& x) { on_disk_failed(x); },
                 [&](const disk_probed& x) { disk_watch.on_probed(x); },
                 [&](const data_deleted&) { on_data_deleted(); },
                 [&](const disk_space& x) {
                   leader->monitor.on_disk_space(x.low);
                   report.log_conditions();
                 },
                 [&](const disk_pace& x) { kv.pace.on_pace(x); },
                 [&](const shared_home_seen& x) { plugins.on_home(x); },
                 [&](const zones_in& x) { zones.on_read(x); },
                 [&](local_conditions& x) {
                   ctx.local_conditions = std::move(x.all);
                   report.log_conditions();
                 },
                 [&](const keys_in& x) { tell_keys(members, x.names, ctx.now); },
                 [&](const key_file_changed& x) { key_changes.on_changed(x); },
                 [&](call& x) {
                   early.on_level(level());  // An earlier event of this turn may have installed a snapshot.
                   ctx.work_on({x.id}, [&] { on_call(x); });
                 },
                 [&](const cancel_call& x) { on_cancel(x); },
                 [&](const invalidations_drained&) { messages.bus.gate().on_drained(); },
             },
             e);
}

void node::on_disk_failed(const disk_failed& f) {
  ctx.failed = true;
  ctx.log(log_level::error, "the disk failed: " + f.reason);
  ctx.halt(node_end::failed, "the disk failed: " + f.reason);
}

// From now on, the other nodes see a member that gossips but is partitioned from the log.
void node::on_data_deleted() {
  ctx.is_data_deleted = true;
  report.log_conditions();
  next_chores = ctx.now.steady;
}

void node::on_read(const read_done& r) {
  const auto started = ctx.readers.extract(r.id);
  if (started && replica) ctx.work_on({started.mapped().call}, [&] { started.mapped().owner->on_read(r); });
}

void node::on_written(std::uint64_t sequence) {
  for (const auto& w : disk.on_written(sequence)) {
    // An identity that is over promises nothing any more: a vote or an acknowledgement that waited for its write stays.
    if (ctx.failed && !std::holds_alternative<end_saved>(w)) continue;
    std::visit(overloaded{
                   [](const nobody&) {},
                   [&](const raft_persist& x) { replica->on_written(x); },
                   [&](const genesis_persist& x) {
                     genesis->on_persisted(x.sequence, ctx.now.steady);
                     if (const auto d = discards.extract(x.sequence)) ctx.reply(d.mapped(), wire::done{});
                   },
                   [](const std::function<void()>& f) { f(); },
                   [&](const chunk_saved& x) { healer ? healer->on_chunk_saved(x) : replica->on_chunk_saved(x); },
                   [&](const snapshot_installed&) { healer ? on_healed() : replica->on_state_written(); },
                   [&](const end_saved& x) {
                     if (x.why == end_of_identity::left) return ctx.halt(node_end::left, "left");
                     if (x.why == end_of_identity::given_up) return ctx.halt(node_end::moves, farewell(x.why));
                     // Whoever meets it no more would go by what it had invalidated unheard.
                     if (x.why != end_of_identity::outdated) members.say_left(ctx.now), settle_members();
                     ctx.halt(node_end::failed, farewell(x.why));
                   },
               },
               w);
  }
}

// ---- timers --------------------------------------------------------------------------------------------------------

void node::run_timers() {
  const auto now = ctx.now.steady;
  if (now >= members.next_wake()) members.tick(ctx.now);
  if (genesis && now >= genesis->next_wake()) genesis->tick(now);
  each_part(*this, [&]<class Part>(Part& part) {
    constexpr bool ticks = requires { part.tick(), part.next_wake(); };
    static_assert(
        ticks || !requires { &Part::tick; }, "tick() goes with next_wake(), and takes nothing");
    if constexpr (ticks)
      if (now >= part.next_wake()) part.tick();
  });
  jobs.calls.tell_places();
  if (now >= next_request_tick) {
    next_request_tick = now + request_period;
    retry();
  }
  if (now >= next_chores) {
    next_chores = now + chore_period;
    chores();
  }
}

void node::retry() {
  outbox.tend(replica ? &*replica : nullptr);
  each_part(*this, [&]<class Part>(Part& part) {
    constexpr bool retries = requires { part.retry(), part.waits(); };
    static_assert(
        retries || !requires { &Part::retry; }, "retry() goes with waits(), and takes nothing");
    if constexpr (retries) part.retry();
  });
  for (const auto id : member_waits.take_done()) ctx.reply(id, report.members());
}

void node::chores() {
  dial_members();
  if (replica) {
    other_clusters.look(replica->machine().members().size() <= 1);
    pace.look(*replica, members, disk.recent_syncs().slow(ctx.now.steady));
    pace.look_at_leader(*replica, members, distances);
  }
  each_part(*this, []<class Part>(Part& part) {
    constexpr bool has_chore = requires { part.chore(); };
    static_assert(
        has_chore || !requires { &Part::chore; }, "chore() takes nothing");
    if constexpr (has_chore) part.chore();
  });
}

instant node::next_wake() const {
  if (ctx.over || ctx.failed) return never;
  auto t = std::min(members.next_wake(), next_chores);
  if (genesis) t = std::min(t, genesis->next_wake());
  bool any_waits = outbox.pending() > 0;
  each_part(*this, [&](const auto& part) {
    if constexpr (requires { part.next_wake(); }) t = std::min(t, part.next_wake());
    if constexpr (requires { part.waits(); }) any_waits |= part.waits();
  });
  if (any_waits) t = std::min(t, next_request_tick);
  if (ctx.end != end_wanted::none) t = std::min(t, ctx.now.steady + 50ms);
  return t;
}

// ---- rest ----------------------------------------------------------------------------------------------------------

void node::settle() {
  run_timers();
  for (int i = 0; i < max_rounds && !ctx.over; ++i)
    if (!settle_once()) break;
  if (replica && outbox::quorum_contact(&*replica, ctx.now.steady)) ctx.had_quorum = ctx.now.steady;
  quorum.respond();
  each_service(*this, [](auto& service) { service.end_turn(); });
  lost_locks.end_turn();
  cluster_health.watch();
  report.watch_phase();
  activity.on_told();
  member_feed.publish();
}

// One round of passing on what the parts have to say; false when all is quiet.
bool node::settle_once() {
  bool busy = settle_genesis();
  busy |= settle_members();
  busy |= settle_log();
  if (ctx.over) return false;
  if (replica) tree.settle(*replica, disk_watch.is_hung());
  tend_session();
  clients.pass_on_renewals();
  activity.settle();
  busy |= activities.settle();
  leader->leadership.settle();
  if (leader->stop_check.waits()) leader->stop_check.settle();
  each_service(*this, [&](auto& service) { busy |= service.settle(); });
  if (replica) {
    outbox.pump(session.epoch(), &*replica, relay_up, relay.parent());
    relay_up.flush(*replica, relay.parent());
  }
  outbox.deliver_answers();
  if (ending.settle()) {
    settle_members();
    if (ctx.end == end_wanted::leave)
      disk.write({mark_ended(end_of_identity::left)}, true, end_saved{end_of_identity::left});
    else
      ctx.halt(node_end::stopped, "stopped");
  }
  busy |= settle_log();
  return busy;
}

}  // namespace coterie::engine
