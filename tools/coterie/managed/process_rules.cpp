#include "managed/process_rules.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace coterie::command::process_rules {

namespace {

constexpr std::chrono::milliseconds max_wait_for_stop{25'000}, max_wait_for_announcement{5'000};
constexpr std::chrono::milliseconds attempt_interval{1'000};

/// Makes one decision. Each `when_...` function handles the phase of that name.
class decider {
 public:
  decider(const state& before, const facts& now) : s_(before), f_(now), request_(current_request(before, now)) {
    if (f_.node) s_.last_node = *f_.node;
    if (has_resigned()) s_.waits = false;
  }

  decision decide() {
    if (f_.has_failed && s_.in < phase::leaving) return leave();
    switch (s_.in) {
      case phase::entering:
        return when_entering();
      case phase::joining:
        return when_joining();
      case phase::inspecting_unused:
        return when_inspecting_unused();
      case phase::starting:
        return when_starting();
      case phase::attached:
        return when_attached();
      case phase::inspecting:
        return when_inspecting();
      case phase::checking:
        return when_checking();
      case phase::reserving:
        return f_.last == outcome::done ? go(phase::confirming, action::enter) : report(obstacle::turn);
      case phase::confirming:
        return when_confirming();
      case phase::stopping_node:
        s_.until.phase_end = f_.now + max_wait_for_stop;
        return launch(phase::replacing, f_.own);
      case phase::replacing:
        return when_replacing();
      case phase::awaiting_start:
        return when_awaiting_start();
      case phase::reporting:
        return when_reporting();
      case phase::releasing:
        s_.is_finished = f_.last == outcome::done && !s_.waits;
        return end_attempt();
      case phase::leaving:
        return when_leaving();
      case phase::handing_over:
      case phase::awaiting_announcement:
      case phase::awaiting_stop:
        return await_node();
      case phase::gone:
        break;
    }
    return stay(action::none);
  }

 private:
  decision stay(action a) const { return {s_, a}; }
  decision go(phase p, action a) {
    s_.in = p;
    return stay(a);
  }
  decision launch(phase p, const request_id& r) {
    s_.in = p;
    return {s_, action::launch, r};
  }

  bool has_resigned() const { return f_.is_signalled || f_.is_exiting; }
  bool has_managed_node() const { return f_.is_started && !f_.is_external; }
  bool is_own_request() const { return request_.fingerprint == f_.own.fingerprint; }
  bool is_wanted() const { return is_own_request() || f_.is_request_shared; }

  // Attaching

  decision wait_for_start() const { return stay(f_.now > s_.until.start ? action::fail_with_timeout : action::wait); }

  decision when_entering() {
    if (f_.last == outcome::done) return go(phase::joining, f_.is_started ? action::check_node : action::none);
    if (f_.last == outcome::busy) return wait_for_start();
    return f_.is_application_gone ? leave() : stay(action::enter);
  }

  decision when_joining() {
    if (f_.last == outcome::busy) return wait_for_start();
    if (f_.last != outcome::done) return f_.is_application_gone ? leave() : stay(action::join);
    if (!f_.is_first_user || !has_managed_node() || is_own_request()) return go(phase::starting, action::none);
    s_.outdated = request_;
    return go(phase::inspecting_unused, action::ask_status);
  }

  decision when_inspecting_unused() {
    const bool can_replace =
        f_.last == outcome::done && !f_.status.needs_reservation && obstacle_to_restart() == obstacle::none;
    return can_replace ? go(phase::stopping_node, action::stop_node) : end_attempt(action::none);
  }

  decision when_starting() {
    if (f_.is_ready) return go(phase::attached, action::wait);
    if (f_.is_application_gone) return leave();
    if (f_.last == outcome::failed) return stay(action::fail_with_node);
    if (f_.exit && f_.exit->has_failed && !(f_.exit->had_started && std::exchange(s_.may_restart, false)))
      return stay(action::fail_with_node);
    if (f_.last == outcome::none) {
      if (must_launch()) return launch(phase::starting, request_to_launch());
      // A node that has announced its stop must first reverse that.
      if (f_.is_started && (!f_.node || f_.is_serving)) return stay(action::admit);
    }
    return f_.is_signalled ? stay(action::fail_with_signal) : wait_for_start();
  }

  // Keeping a node

  /// A restart keeps the last node's request for as long as a process wants it, and otherwise takes the latest one.
  /// That process may be paused or signalled, so each of these choices only has a head start over the next.
  bool must_launch() {
    if (f_.is_started || f_.is_entrance_held) {
      s_.until.vacant = f_.now;
      return false;
    }
    // An exiting process has withdrawn its order, so a later process may have the same one.
    const bool is_latest = f_.is_exiting ? !f_.has_staying_process : !f_.has_later_process;
    const int choices_ahead = is_own_request() ? 0 : (is_wanted() ? 1 : 0) + (is_latest ? 0 : 1);
    return !f_.is_signalled && f_.now >= s_.until.vacant + choices_ahead * launch_head_start;
  }

  request_id request_to_launch() const {
    return {f_.own.fingerprint, is_own_request() ? std::min(request_.order, f_.own.order) : f_.own.order};
  }

  decision when_attached() {
    if (f_.is_application_gone) return leave();
    if (f_.last == outcome::failed || (f_.exit && f_.exit->has_failed)) return stay(action::log_failure);
    if (f_.last != outcome::none) return stay(action::wait);
    // The running node may have the last copy of the data, and a new one would be empty.
    if (f_.is_users_lock_deleted) return stay(has_managed_node() ? action::wait : action::fail_with_deletion);
    const bool is_due = !has_resigned() && is_attempt_due();
    if (must_launch()) return launch(phase::attached, request_to_launch());
    if (!is_due) return stay(action::wait);
    s_.outdated = request_;
    s_.until.next_attempt = f_.now + attempt_interval;
    return go(phase::inspecting, action::begin_update);
  }

  // Updating

  /// The latest process that waits for an update attempts it. If none waits, the latest process removes the tag and
  /// the reservation.
  bool is_attempt_due() {
    s_.waits = has_managed_node() && !is_own_request() && (request_.order < f_.own.order || !is_wanted());
    const bool is_active = s_.waits ? !f_.has_later_waiting_process
                                    : has_managed_node() && !f_.has_waiting_process && !f_.has_later_process;
    if (s_.waits || !is_active) s_.is_finished = false;
    return is_active && !s_.is_finished && f_.now >= s_.until.next_attempt;
  }

  obstacle obstacle_to_restart() const {
    if (f_.status.has_deleted_data) return obstacle::last_copy;
    if (f_.status.has_unknown_level) return obstacle::feature_level;
    if (!f_.is_program_installed) return obstacle::uninstalled;
    return f_.has_failed_update ? obstacle::failed_start : obstacle::none;
  }

  obstacle obstacle_on_machine() const {
    if (is_wanted() || f_.has_later_process) return obstacle::wanted;
    return f_.own.order < request_.order ? obstacle::older_processes : obstacle::none;
  }

  decision report(obstacle o) {
    s_.in = phase::reporting;
    return {s_, action::report, {}, o};
  }

  decision end_attempt(action a = action::wait) {
    s_.outdated = {};
    return go(f_.is_ready ? phase::attached : phase::starting, a);
  }

  decision when_inspecting() {
    if (f_.last == outcome::busy) s_.until.next_attempt = f_.now;
    if (f_.last != outcome::done || f_.status.is_stopping) return end_attempt();
    if (!s_.waits) return report(obstacle::none);
    if (const auto o = obstacle_to_restart(); o != obstacle::none) return report(o);
    if (const auto o = obstacle_on_machine(); o != obstacle::none) return report(o);
    return go(phase::checking, action::check_again);
  }

  decision when_checking() {
    if (f_.last == outcome::busy) return report(obstacle::attaching_processes);
    if (f_.last == outcome::failed) return report(obstacle::refused_settings);
    s_.until.phase_end = f_.now + reservation_validity;
    return f_.status.needs_reservation ? go(phase::reserving, action::reserve) : go(phase::confirming, action::enter);
  }

  decision when_confirming() {
    if (f_.last != outcome::done || f_.now > s_.until.phase_end) return report(obstacle::attaching_processes);
    if (const auto o = obstacle_on_machine(); o != obstacle::none) return report(o);
    return go(phase::stopping_node, action::stop_node);
  }

  decision when_replacing() {
    if (f_.last == outcome::done) return go(phase::awaiting_start, action::wait);
    if (f_.last == outcome::busy) return stay(action::wait);
    if (f_.last == outcome::failed) return abandon_new_node();
    if (f_.is_application_gone || f_.is_signalled || f_.now > s_.until.phase_end) return end_attempt(action::none);
    return launch(phase::replacing, f_.own);
  }

  decision when_awaiting_start() {
    if (f_.is_application_gone || (!f_.is_ready && f_.now >= s_.until.start)) return end_attempt(action::none);
    if (f_.exit) return abandon_new_node();
    return f_.is_started ? end_attempt(action::none) : stay(action::wait);
  }

  /// The previous node resumes once this process has released the entrance lock.
  decision abandon_new_node() { return end_attempt(f_.is_ready ? action::give_up_update : action::fail_with_node); }

  decision when_reporting() {
    if (f_.last != outcome::done) return end_attempt();
    if (f_.status.may_have_reservation)
      return f_.status.is_back ? go(phase::releasing, action::release_reservation) : end_attempt();
    s_.is_finished = !s_.waits;
    return end_attempt();
  }

  // Detaching

  decision leave() {
    s_.waits = false;
    s_.stops_node = f_.has_failed ? f_.has_launched : f_.waits_for_stop == true;
    return go(phase::leaving, action::leave);
  }

  decision when_leaving() {
    if (f_.is_users_lock_deleted || f_.own.order == 0 || (!s_.stops_node && f_.waits_for_stop == false))
      return go(phase::gone, action::none);
    s_.until.phase_end = f_.now + (s_.stops_node ? max_wait_for_stop : max_wait_for_announcement);
    return f_.has_exiting_process && must_hand_over(f_) ? go(phase::handing_over, action::hand_over) : await_node();
  }

  /// Only the last process waits for the node.
  decision await_node() {
    const bool is_done = s_.stops_node ? !f_.is_node_lock_held : f_.is_killable;
    if (is_done || f_.has_other_process || f_.now >= s_.until.phase_end) return go(phase::gone, action::none);
    return s_.stops_node ? go(phase::awaiting_stop, action::request_stop)
                         : go(phase::awaiting_announcement, action::sleep);
  }

  state s_;
  const facts& f_;
  const request_id request_;
};

}  // namespace

bool may_hold_entrance(phase p) {
  return p <= phase::inspecting_unused || p == phase::checking ||
         (p >= phase::confirming && p <= phase::awaiting_start);
}

bool is_updating(phase p) { return p == phase::inspecting_unused || (p >= phase::inspecting && p <= phase::releasing); }

state initial_state(time_point now, std::chrono::milliseconds timeout) {
  return {.until = {.start = now + timeout, .vacant = now}};
}

request_id current_request(const state& s, const facts& f) {
  if (is_updating(s.in)) return s.outdated;
  return f.node.value_or(f.is_started ? request_id{} : s.last_node);
}

bool must_hand_over(const facts& f) { return !f.has_staying_process && !f.is_external; }

decision decide(const state& s, const facts& f) { return decider(s, f).decide(); }

}  // namespace coterie::command::process_rules
