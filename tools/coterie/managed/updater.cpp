#include "managed/updater.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/version.hpp"
#include "managed/admission.hpp"
#include "managed/reservation.hpp"
#include "run/settings.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

constexpr ms attempt_interval{1'000}, update_timeout{1'000}, stop_timeout{5'000};
constexpr ms long_without_quorum{30'000};
// When a process of version 0.5.0 exits, it takes a moment until the next one becomes visible.
constexpr ms min_time_unwanted{500};
constexpr std::size_t max_tag_value = 200;
constexpr const char* old_processes = "the processes that want its current version and settings to exit";
constexpr const char* new_processes = "the processes that are attaching";
constexpr const char* working_release = "a release that can start: ";

/// Voters restart in turn. So do the only voter and its standbys if it transfers its vote when it stops.
bool needs_reservation(const wire::status_info& s, const settings::values& wanted) {
  const bool is_voter = s.place.role == wire::member_role::voter;
  if (is_voter && s.quorum_size > 1) return ms(s.without_quorum_ms) < long_without_quorum;
  return wanted.transfer_vote_on_stop && !wanted.non_voter &&
         (is_voter || s.place.role == wire::member_role::standby) &&
         std::ranges::any_of(s.conditions, [](const wire::condition& c) { return c.is("sole_voter"); });
}

bool is_back(const wire::status_info& s) {
  return s.ready || (s.quorum && s.has_recovered && s.state == wire::node_phase::passive);
}

}  // namespace

// A node of version 0.5.0 publishes nothing, so it differs from every request and precedes it.
std::optional<request_id> updater::running() const {
  if (all_.launcher.is_external() || !all_.launcher.has_started()) return std::nullopt;
  const auto node = all_.claims.node();
  return node ? node->request : request_id{};
}

bool updater::is_wanted(const request_id& r) const {
  return r.fingerprint == all_.own.fingerprint || all_.claims.has(claims::fact::process_fingerprint, r.fingerprint) ||
         all_.relay.has_old_reader();
}

void updater::update_when_due() {
  using enum claims::fact;
  const auto now = clock::now();
  const auto node = running();
  const bool wanted = !node || is_wanted(*node);
  if (wanted) wanted_at_ = now;
  const bool waits = node && node->fingerprint != all_.own.fingerprint && (node->order < all_.own.order || !wanted);
  waits ? all_.claims.publish(process_waits, all_.own.order) : all_.claims.withdraw(process_waits);
  // If no process waits, the latest one removes the tag and the reservation.
  const bool is_active =
      waits ? is_latest(process_waits) : node && !all_.claims.find(process_waits) && is_latest(process_order);
  if (waits || !is_active) is_finished_ = false;
  if (!is_active || is_finished_ || now < next_attempt_) return;
  // Otherwise, one process could release the reservation that another one has just taken.
  const lock_file attempt(all_.directory / "update.lock");
  if (!attempt.try_lock(LOCK_EX)) return;
  next_attempt_ = now + attempt_interval;
  try {
    auto connection = connect();
    const auto s = connection.ask(wire::get_status{}, update_timeout);
    if (s.state == wire::node_phase::stopping) return;
    const auto obstacle = waits ? try_to_update(connection, s, *node) : "";
    if (waits && obstacle.empty()) return;
    report(connection, obstacle);
    const bool may_have_reservation = s.quorum_size > 1 || all_.request.settings.transfer_vote_on_stop;
    if (may_have_reservation && !is_back(s)) return;
    if (may_have_reservation) release_restart(connection, s.self);
    is_finished_ = !waits;
  } catch (const command_error&) {  // The node is not responding, so the next attempt repeats this.
  }
}

void updater::update_unused_node() {
  const auto node = running();
  if (!node || node->fingerprint == all_.own.fingerprint) return;
  std::optional<client> connection;
  try {
    const auto s = connection.emplace(connect()).ask(wire::get_status{}, update_timeout);
    if (needs_reservation(s, all_.request.settings) || !obstacle_in_request(s).empty()) return;
  } catch (const command_error&) {
    return;
  }
  exchange(*connection);
}

std::string updater::obstacle_on_machine(const request_id& node) const {
  if (is_wanted(node) || clock::now() - wanted_at_ < min_time_unwanted || !is_latest(claims::fact::process_order))
    return old_processes;
  if (all_.own.order < node.order) return "a new process, because those that are attached are older than its settings";
  return "";
}

std::string updater::obstacle_in_request(const wire::status_info& s) const {
  if (s.level.now > newest_level)
    return fmt::format("a newer release, because version {} does not support the cluster's feature level {}",
                       coterie_version, s.level.now);
  if (!all_.launcher.is_program_installed()) return "a new process, because the latest one's program was uninstalled";
  return failure_.empty() ? "" : working_release + failure_;
}

std::string updater::try_to_update(client& connection, const wire::status_info& s, const request_id& node) {
  for (auto obstacle : {obstacle_in_request(s), obstacle_on_machine(node)})
    if (!obstacle.empty()) return obstacle;
  const lock_file entrance(all_.directory / entrance_lock_name);
  if (!entrance.try_lock(LOCK_EX)) return new_processes;
  try {  // The files and ports may have changed since this process attached.
    refuse_what_cannot_run(all_.request.settings);
    refuse_what_cannot_replace(all_.request.settings);
  } catch (const command_error& e) {
    return working_release + std::string(e.what());
  }
  entrance.unlock();
  const auto until = in(reservation_validity);
  const bool takes_turns = needs_reservation(s, all_.request.settings);
  if (auto obstacle = takes_turns ? reserve_restart(connection, s.self) : ""; !obstacle.empty()) return obstacle;
  if (!entrance.try_lock(LOCK_EX) || in(ms(0)) > until) return new_processes;
  if (auto obstacle = obstacle_on_machine(node); !obstacle.empty()) return obstacle;
  try {
    exchange(connection);
  } catch (const command_error& e) {
    failure_ = e.what();
    all_.log("error", "the updated node could not start: " + failure_);
  }
  return "";
}

void updater::exchange(client& connection) {
  all_.log("info", "restarting the node with this process's version and settings");
  reported_.clear();
  try {
    connection.ask(wire::stop_node{}, stop_timeout);
  } catch (const command_error&) {  // The node may close the connection before it has sent its response.
  }
  all_.launch_next();
}

void updater::report(client& connection, const std::string& obstacle) {
  if (obstacle != std::exchange(reported_, obstacle) && !obstacle.empty())
    all_.log("info", "the node is outdated, and waits for " + obstacle);
  if (obstacle.empty()) return void(connection.ask(wire::set_tags{{}, {wire::outdated_tag}}, update_timeout));
  try {
    connection.ask(wire::set_tags{{{wire::outdated_tag, cut(obstacle, max_tag_value)}}, {}}, update_timeout);
  } catch (const command_error& e) {
    if (e.code() != errc::limit) throw;
    connection.ask(wire::set_tags{{{wire::outdated_tag, "what its log says"}}, {}}, update_timeout);
  }
}

void updater::resign() try {
  all_.claims.withdraw(claims::fact::process_order);
  all_.claims.withdraw(claims::fact::process_waits);
  if (reported_.empty() || all_.claims.find(claims::fact::process_waits)) return;
  auto connection = connect();
  report(connection, "");
} catch (const command_error&) {  // A node that has gone has no tag.
}

}  // namespace coterie::command
