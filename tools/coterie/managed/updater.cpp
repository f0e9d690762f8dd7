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

constexpr ms update_timeout{1'000}, stop_timeout{5'000};
constexpr ms long_without_quorum{30'000};
constexpr std::size_t max_tag_value = 200;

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

bool has_deleted_data(const wire::status_info& s) {
  return std::ranges::any_of(s.conditions, [&](const wire::condition& c) {
    return c.is("data_deleted") && std::ranges::count(c.subjects, s.node) != 0;
  });
}

/// A request fails if the node is not responding, and the next attempt repeats it.
process_rules::outcome outcome_of(const auto& requests) try {
  requests();
  return process_rules::outcome::done;
} catch (const command_error&) {
  return process_rules::outcome::failed;
}

}  // namespace

updater::updater(const node_request& r, std::filesystem::path directory, log_relay::receiver log)
    : request_(r), directory_(std::move(directory)), log_(std::move(log)) {}

// Without the lock, one process could release the reservation that another one has just taken.
updater::outcome updater::begin_update() try {
  return lock_.emplace(directory_ / update_lock_name).try_lock(LOCK_EX) ? ask_status() : outcome::busy;
} catch (const command_error&) {
  return outcome::failed;
}

updater::outcome updater::ask_status() {
  return outcome_of([&] { status_ = connection_.emplace(connect()).ask(wire::get_status{}, update_timeout); });
}

void updater::end_update() {
  connection_.reset();
  lock_.reset();
}

process_rules::status_facts updater::status() const {
  return {.is_stopping = status_.state == wire::node_phase::stopping,
          .has_unknown_level = status_.level.now > newest_level,
          .has_deleted_data = has_deleted_data(status_),
          .needs_reservation = needs_reservation(status_, request_.settings),
          .may_have_reservation = status_.quorum_size > 1 || request_.settings.transfer_vote_on_stop,
          .is_back = is_back(status_)};
}

updater::outcome updater::check_again() try {
  refuse_what_cannot_run(request_.settings);
  refuse_what_cannot_replace(request_.settings);
  return outcome::done;
} catch (const command_error& e) {
  refusal_ = e.what();
  return outcome::failed;
}

updater::outcome updater::reserve() {
  refusal_ = reserve_restart(connection_.value(), status_.self);
  return refusal_.empty() ? outcome::done : outcome::failed;
}

updater::outcome updater::release_reservation() {
  return outcome_of([&] { release_restart(connection_.value(), status_.self); });
}

// The node may close the connection before it has sent its response, so a failure means nothing.
updater::outcome updater::stop_node() {
  log_("info", "restarting the node with this process's version and settings");
  reported_.clear();
  return outcome_of([&] { connection_.value().ask(wire::stop_node{}, stop_timeout); });
}

updater::outcome updater::give_up_update(const std::string& why) {
  failure_ = why;
  log_("error", "the updated node could not start: " + failure_);
  return outcome::none;
}

std::string updater::describe(process_rules::obstacle o) const {
  using process_rules::obstacle;
  switch (o) {
    case obstacle::none:
      break;
    case obstacle::last_copy:
      return "an operator to stop it, because its files were deleted";
    case obstacle::feature_level:
      return fmt::format("a newer release, because version {} does not support the cluster's feature level {}",
                         coterie_version, status_.level.now);
    case obstacle::uninstalled:
      return "a new process, because the latest one's program was uninstalled";
    case obstacle::failed_start:
      return "a release that can start: " + failure_;
    case obstacle::wanted:
      return "the processes that want its current version and settings to exit";
    case obstacle::older_processes:
      return "a new process, because those that are attached are older than its settings";
    case obstacle::attaching_processes:
      return "the processes that are attaching";
    case obstacle::refused_settings:
      return "a release that can start: " + refusal_;
    case obstacle::turn:
      return refusal_;
  }
  return "";
}

updater::outcome updater::report(process_rules::obstacle o) {
  return outcome_of([&] { set_tag(connection_.value(), describe(o)); });
}

void updater::withdraw_report() try {
  if (reported_.empty()) return;
  auto connection = connect();
  set_tag(connection, "");
} catch (const command_error&) {  // A node that has gone has no tag.
}

void updater::set_tag(client& connection, const std::string& obstacle) {
  if (obstacle != std::exchange(reported_, obstacle) && !obstacle.empty())
    log_("info", "the node is outdated, and waits for " + obstacle);
  if (obstacle.empty()) return void(connection.ask(wire::set_tags{{}, {wire::outdated_tag}}, update_timeout));
  try {
    connection.ask(wire::set_tags{{{wire::outdated_tag, cut(obstacle, max_tag_value)}}, {}}, update_timeout);
  } catch (const command_error& e) {
    if (e.code() != errc::limit) throw;
    connection.ask(wire::set_tags{{{wire::outdated_tag, "what its log says"}}, {}}, update_timeout);
  }
}

}  // namespace coterie::command
