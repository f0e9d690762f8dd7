// Tests this node's links to other members, for each protocol separately. The failure detector cannot do this, because
// it counts a member as alive if any path reaches it. The results become health conditions, and
// enter the health table. No protocol's safety depends on them.
//
// UDP is tested with a ping each second. TCP is tested with a short-lived connection that carries one large frame, so
// that a path that drops large packets stalls only that connection.
#pragma once

#include <map>
#include <optional>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/health_report.hpp"
#include "kernel/members/ping_history.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class link_checks {
 public:
  /// In a cluster with more living members, only voters and standbys test their links to each other.
  static constexpr std::size_t max_fully_checked = 16;

  link_checks(context& c, links& l, swim::membership& m, const std::optional<replica>& r)
      : ctx_(c), links_(l), members_(m), replica_(r) {}

  /// Sends the next pings. It must be called once per second.
  void ping();
  /// Continues the other tests after ping(), and adds all results to the report.
  void run(health_report&);
  /// Returns an empty history for a member that is not pinged.
  const ping_history& pings_to(node_id) const;
  void on_echo(const swim::echo&);

  /// Returns whether a large frame reached the member in a test that ended at `since` or later. Until there is such a
  /// result, it starts that test and returns nothing.
  std::optional<bool> test_large_frame(node_id, instant since);

  // Each of these returns false if its argument does not belong to a test.
  bool take(const stream_up&);
  bool take(const frame_in&);
  bool take(const stream_down&);

 private:
  struct peer {
    boot_epoch boot;
    instant since, last_round;   // when its tests began, and last ran
    unsigned silent_rounds = 0;  // consecutive ones without a datagram from it
    bool is_lossy = false;
    unsigned rounds_without_raft = 0;
    instant next_connection{};
    unsigned failures = 0;     // consecutive connections that failed
    bool was_greeted = false;  // The last of them got as far as the peer's hello.
  };
  struct connection {
    node_id to;
    instant deadline;
    bool is_requested = false;  // by test_large_frame()
    bool was_greeted = false;
    unsigned answers = 0;  // The second one is for the large frame.
  };
  struct requested_test {
    instant changed;  // when it began, or else ended
    std::optional<bool> has_passed{};
  };
  using connections = std::map<stream_id, connection>;

  bool is_raft_silent(node_id) const;
  void test_udp(node_id, peer&, observation&);
  void test_tcp(const swim::member&, peer&, observation&);
  void connect(const swim::member&, bool is_requested);
  void finish(connections::iterator, bool has_passed);

  context& ctx_;
  links& links_;
  swim::membership& members_;
  const std::optional<replica>& replica_;
  std::map<node_id, ping_history> pings_;  // A voter or standby keeps its history while it is down.
  const ping_history no_pings_{};
  std::map<node_id, peer> peers_;
  connections open_;
  std::map<node_id, requested_test> requested_;
};

}  // namespace coterie::engine
