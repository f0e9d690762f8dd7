// Decides which changes of health conditions and members become log lines, and when. It is a pure state machine that
// knows neither how a condition is detected nor where a line goes.
//
// Each line states the whole current state of one topic, such as a condition's code or a member's reachability. While a
// topic is over its rate limit, a newer line can therefore replace the waiting one, and the last one is always logged.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/log.hpp"
#include "base/time.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

class incident_log {
 public:
  /// The properties of a member that change independently of each other.
  enum class aspect : std::uint8_t { reachability, membership, session, activity };
  struct member_change {
    aspect of;
    std::string name;
    std::string what;       ///< It follows the name, such as "is stopping". Equal changes can share a line.
    std::string details{};  ///< A shared line omits them.
  };

  explicit incident_log(std::function<void(log_line)> write) : write_(std::move(write)) {}

  /// Takes all current conditions. It must be called regularly, because it also logs the lines that had to wait.
  void on_conditions(const wire::conditions&, instant now);
  /// Takes an event about another node. `is_registered` says whether the replicated log already lists that node.
  void on_gossip(const swim::event&, bool is_registered, instant now);
  void on_member_change(member_change, instant now);
  /// Takes the new state of any other topic, such as the leader.
  void on_change(const std::string& topic, log_line, instant now);
  /// Logs the lines that wait for a rate limit, which would otherwise be lost.
  void on_stopping(instant now);
  void on_forgotten(node_id id) { members_.erase(id); }

 private:
  /// A token bucket.
  struct allowance {
    int burst;
    duration refill;
    instant full_at = instant::min();

    bool has_token(instant now) const { return full_at <= now + (burst - 1) * refill; }
    void take(instant now);
  };
  struct topic_state {
    allowance lines{.burst = 10, .refill = 1min};
    log_line latest;
    std::string what;      // of a member's latest change
    unsigned changes = 0;  // since the last line
    instant changed;

    void set(log_line, instant now);
    bool is_due(instant now) const { return changes > 0 && lines.has_token(now); }
    log_line take(instant now);
  };
  struct open_condition {
    instant since;
    wire::conditions logged{};  // It is empty until the first line.
  };
  struct known_member {
    std::string name;
    boot_epoch boot;
    swim::member_state state;
    address at;
  };

  std::string end_of(const open_condition&, instant now) const;
  void flush_members(instant now);
  void flush(instant now);

  std::function<void(log_line)> write_;
  std::map<std::string, open_condition> open_;  // by code
  std::map<node_id, known_member> members_;
  std::map<std::string, topic_state> topics_;
  std::map<std::pair<std::string, aspect>, topic_state> member_topics_;
  allowance member_lines_{.burst = 30, .refill = 10s};  // All members share it.
  bool has_warned_ = false;                             // since the last line that no warnings remain
};

}  // namespace coterie::engine
