#include "node/activity.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "node/services.hpp"

namespace coterie::engine {

namespace {
using enum wire::node_phase;
constexpr std::size_t max_changes = 64;
constexpr duration look_period = 50ms;
constexpr duration words_patience = 1s;
constexpr duration own_patience = 10s;                          // for an activation that nobody asked for
constexpr duration shortest_retry = 100ms, longest_retry = 2s;  // of two that were in each other's way
}  // namespace

activity::activity(context& c, disk_queue& d, outbox& o, session& s, service_list& all, plugins& m,
                   const std::optional<replica>& r, bool kept)
    : ctx_(c),
      disk_(d),
      outbox_(o),
      session_(s),
      services_(all),
      plugins_(m),
      replica_(r),
      kept_(kept && !c.opt->gossip_only),
      phase_(kept_ || c.opt->start_passive || c.opt->refuse_on_plugin_mismatch || c.held_back
                 ? passive
                 : wire::node_phase::active),
      open_(phase_ != passive),
      waits_(c.opt->refuse_on_plugin_mismatch && !c.opt->start_passive && !kept_),
      yields_(c.held_back && !c.opt->start_passive && !waits_ && !kept_) {
  if (!open_) close(true);
}

void activity::activate(call_id id, instant deadline) {
  if (next_.size() >= max_changes)
    return ctx_.refuse(id, errc::limit,
                       "too many activate or passivate requests are pending on this node: try again later");
  next_.push_back({.call = id, .active = true, .deadline = deadline});
}

void activity::passivate(call_id id, const wire::passivate_node& p) {
  if (next_.size() >= max_changes)
    return ctx_.refuse(id, errc::limit,
                       "too many activate or passivate requests are pending on this node: try again later");
  const auto drain = std::clamp<duration>(p.drain, duration::zero(), 24h);
  next_.push_back({.call = id, .drain = drain, .keeps = !p.until_restart});
}

void activity::keep(bool passive) {
  if (std::exchange(kept_, passive) == passive) return;
  ++unsaved_;
  disk_.write({mark_passive(passive)}, true, [this] { --unsaved_; });
}

void activity::close(bool holders) {
  open_ = false;
  services_.enter(holders ? work_stage::passive : work_stage::draining);
}

// The next state is told before anything is asked to stop. A leave that failed may have left runs behind.
void activity::begin(const change& c) {
  now_ = c;
  changed_ = true;
  if (c.call) yields_ = false;
  if (!c.active && !c.at_once) waits_ = false;
  if (c.active || !c.at_once) waits_for_.reset();
  if (c.keeps) keep(true);
  const auto work = services_.pending(work_stage::draining);
  if (c.active == open_ && (c.active || !(work.leased || work.unreported || work.running))) return end(phase_);
  if (auto refused = c.active ? refusal() : std::nullopt) return end(phase_, std::move(refused));
  phase_ = c.active ? activating : passivating;
  told_phase_ = false;
  if (c.active && !waits_ && !yields_) keep(true);  // a crash on the way would leave it unsure
  if (c.active) {
    open_ = true;
    return resume();
  }
  close_at_ = ctx_.now.steady + (open_ && !c.at_once ? ctx_.opt->gate_delay : 0ms);
  open_ = close_at_ > ctx_.now.steady;
  drain_until_ = close_at_ + std::max<duration>(c.drain, 1ms);
  stop_until_ = never;
}

void activity::end(wire::node_phase p, std::optional<failure> why_not) {
  if (std::exchange(phase_, p) != p) told_phase_ = false;
  if (p == wire::node_phase::active) {
    keep(false);
    services_.enter(work_stage::active);
  }
  wire::response answer = wire::done{};
  if (why_not) answer = std::move(*why_not);
  if (now_->call) answers_.emplace_back(now_->call, std::move(answer));
  now_.reset();
}

void activity::on_told() {
  told_phase_ = true;
  if (phase_ == passivating && !open_ && std::exchange(close_at_, never) != never) close(false);  // behind the gate
  if (unsaved_ > 0) return;
  for (auto& [call, answer] : std::exchange(answers_, {})) ctx_.reply(call, std::move(answer));
}

void activity::cancel(call_id id) {
  std::erase_if(next_, [&](const change& c) { return c.call == id && c.active; });
  if (!now_ || now_->call != id) return;
  now_->call = {};
  if (phase_ == activating) now_->deadline = instant::min();
}

bool activity::settled() {
  const auto epoch = session_.epoch();
  const auto* s = replica_ && epoch ? replica_->machine().session(epoch) : nullptr;
  if (s == nullptr) return !open_;
  if (s->active == open_ && !s->stopping) {
    told_.reset();
    return !open_ || session_.valid();
  }
  if (told_ != std::pair(epoch, open_)) {
    told_ = {epoch, open_};
    outbox_.submit_quietly(machine::set_activity{open_, false});
  }
  return false;
}

/// Runs and holds have the drain for themselves, then a grace after they were asked to end. A client that keeps a lock
/// or an entry all the same may believe in it until the time that it was told last.
bool activity::put_down() {
  const auto now = ctx_.now.steady;
  if (now >= drain_until_ && stop_until_ == never) {
    stop_until_ = now + run_grace;
    services_.enter(work_stage::interrupted);
  }
  const auto work = services_.pending(now >= stop_until_ ? work_stage::overdue : work_stage::draining);
  // Without a session, the outcomes of runs no longer count, and could wait for a quorum indefinitely.
  return !work.leased && !work.unreported && (!work.running || !session_.epoch());
}

void activity::settle() {
  if (ctx_.end != end_wanted::none) return;
  const auto* late =
      "the cluster did not confirm the activation in time, so this node stays passive: see coterie status";
  const bool as_told = changed_ && settled() && told_phase_ && (phase_ != activating || knows_others());
  if (phase_ == passivating && ctx_.now.steady >= close_at_) open_ = false;
  if (phase_ == passivating && close_at_ == never && put_down() && as_told) end(passive);
  // When two nodes become active at once, at least one sees the other in the log by now.
  if (auto refused = phase_ == activating && as_told ? refusal() : std::nullopt) {
    close(true);
    next_try_ = ctx_.now.steady + ctx_.random.between(shortest_retry, longest_retry);
    end(passive, std::move(refused));
  } else if (phase_ == activating && as_told) {
    end(wire::node_phase::active);
  } else if (phase_ == activating && ctx_.now.steady >= now_->deadline) {
    close(true);
    end(passive, failure{errc::timeout, late});
  }
  std::erase_if(next_, [&](const change& c) {
    const bool over = ctx_.now.steady >= c.deadline;
    if (over) ctx_.refuse(c.call, errc::timeout, late);
    return over;
  });
  if (ctx_.opt->refuse_on_plugin_mismatch && !now_ && replica_) stand_by();
  if (!now_ && replica_) yield();
  if (now_ || next_.empty() || !told_phase_ || !answers_.empty()) return;
  held_up_ = next_.front().active && !open_ && (!knows_others() || lacks_words(next_.front()));
  if (held_up_) return;
  const auto c = next_.front();
  next_.pop_front();
  begin(c);
}

instant activity::next_wake() const {
  const auto look = ctx_.now.steady + look_period;
  if (!now_) return next_.empty() ? never : held_up_ || unsaved_ > 0 ? look : ctx_.now.steady;
  const auto next = phase_ == activating ? now_->deadline : std::min(close_at_, drain_until_);
  return next > ctx_.now.steady ? std::min(next, look) : look;
}

// ---- nodes whose plugins must fit -----------------------------------------------------------------------------------

bool activity::knows_others() {
  if (!ctx_.opt->refuse_on_plugin_mismatch) return true;
  if (!replica_ || !session_.valid()) return false;  // its copy of the log may be an old one
  const auto s = plugins_.beside_active(replica_->machine());
  return s.known || !s.other.empty();
}

// A refusal names the plugins that differ, if the other node tells them soon.
bool activity::lacks_words(change& c) {
  if (!ctx_.opt->refuse_on_plugin_mismatch || !plugins_.beside_active(replica_->machine()).vague) return false;
  c.words_until = std::min(c.words_until, ctx_.now.steady + words_patience);
  return ctx_.now.steady < c.words_until && ctx_.now.steady + 2 * look_period < c.deadline;
}

std::optional<wire::condition> activity::obstacle() {
  if (!ctx_.opt->refuse_on_plugin_mismatch || !replica_) return std::nullopt;
  const auto other = plugins_.beside_active(replica_->machine()).other;
  if (other.empty()) return std::nullopt;
  return wire::make_condition(
      "held_passive",
      fmt::format("the node stays passive because its plugins differ from those of an active node ({})", other),
      "install the same plugins on all nodes, or passivate the active nodes");
}

std::optional<failure> activity::refusal() {
  const auto found = obstacle();
  if (!found) return std::nullopt;
  return failure{errc::unavailable, message_of(*found)};
}

bool activity::opens_active() {
  if (!open_ || !refusal()) return open_;
  must_wait_ = true;
  return false;
}

/// Who lost its session comes back to what became active meanwhile; who waits becomes active when nobody is in the way.
void activity::stand_by() {
  const auto epoch = session_.epoch();
  if (phase_ == wire::node_phase::active && epoch && looked_ != epoch && (must_wait_ || knows_others())) {
    looked_ = epoch;
    if (!std::exchange(must_wait_, false) && !refusal()) return;
    waits_ = true;
    next_.push_front({.call = {}, .at_once = true});
    return;
  }
  if (!waits_ || phase_ != passive || !next_.empty() || ctx_.now.steady < next_try_ || !knows_others()) return;
  next_try_ = ctx_.now.steady + look_period;
  waits_for_ = obstacle();
  if (!waits_for_) next_.push_back({.call = {}, .active = true, .deadline = ctx_.now.steady + own_patience});
}

/// Work goes when there is a reason to stand back, and comes again without it.
void activity::yield() {
  if (!next_.empty() || ctx_.now.steady < next_try_) return;
  if (ctx_.held_back && phase_ == wire::node_phase::active) {
    yields_ = true;
    next_.push_front({.call = {}, .at_once = true});
  } else if (!ctx_.held_back && yields_) {
    if (phase_ == wire::node_phase::active) return void(yields_ = false);
    next_try_ = ctx_.now.steady + shortest_retry;
    next_.push_back({.call = {}, .active = true, .deadline = ctx_.now.steady + own_patience});
  }
}

void activity::begin_stop() {
  if (now_) next_.push_front(*std::exchange(now_, std::nullopt));
  for (const auto& c : std::exchange(next_, {}))
    if (c.call) ctx_.refuse(c.call, errc::closed, "the node is stopping");
  if (phase_ == wire::node_phase::active) return;
  phase_ = passive;
  open_ = false;
}

void activity::resume() {
  changed_ = true;
  // Said before anything is asked for, and again if need be: that the node stops may not be in the log yet.
  if (session_.epoch()) outbox_.submit_quietly(machine::set_activity{open_, false});
  told_.reset();
  if (!open_) return close(true);
  services_.enter(work_stage::activating);
  if (phase_ == wire::node_phase::active) services_.enter(work_stage::active);
}

}  // namespace coterie::engine
