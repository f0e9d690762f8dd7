// A new cluster under a light load, on which steady.cpp tests the placement of the leader and the votes. It has no
// earlier faults, so its placement backoff is short and known.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sim/change_watch.hpp"
#include "sim/side_worlds.hpp"

namespace coterie::sim {

struct cluster_layout {
  settings set;
  std::size_t voters = 3, standbys = 0;  ///< The cluster must reach these numbers before its faults begin.
  std::vector<std::string> zones{};      ///< one for each node, or none
  std::string lead_zone{};
  std::vector<duration> distances{};  ///< one for each node, or none
};

/// After the first violation, the functions that wait return at once.
class steady_cluster : public world {
 public:
  steady_cluster(cluster_layout, std::uint64_t seed, planted_bug, bool trace);

  /// Starts all nodes and waits until they have their roles. Returns false after a violation.
  bool form();
  /// Records a fault for the trace and for the text of violations. The faults count as steady from the last such call.
  void note_fault(const std::string&);
  void report(const std::string& violation);
  side_world outcome() const { return {violations_, action_hash()}; }

  /// From now on, every write needs a large frame.
  void use_large_writes() { write_bytes_ = 2'000; }

  void run_for(duration d) { run_until(now() + d); }
  /// Runs until `problem` returns an empty string, and reports it if that takes longer than `limit`.
  void expect_no(const std::function<std::string()>& problem, duration limit);
  /// Runs until nothing has changed for longer than any documented delay of a move, and reports flapping.
  void expect_calm();
  /// Retries the request on that node until it fails with `error`, or succeeds if there is none.
  void expect_response(std::size_t node, const std::string& what, const wire::request&, std::optional<errc> error = {});
  void expect_write(std::size_t node, std::optional<errc> error = {});

  /// The leader at its most recent step.
  std::size_t last_leader() const { return last_leader_; }
  std::vector<std::size_t> voters() const { return nodes_of(conf_.voters); }
  std::vector<std::size_t> standbys() const { return nodes_of(conf_.learners); }
  std::vector<std::size_t> nodes_of(const std::vector<node_id>&) const;
  /// Names a voter other than `except` that has no contact with a leader. Returns an empty string if there is none.
  std::string voter_without_leader(std::optional<std::size_t> except = {}) const;
  const cluster_layout& layout() const { return layout_; }
  change_watch& changes() { return *changes_; }
  /// Returns how long it may take to replace a failed voter.
  duration replacement_time() const;

 private:
  wire::request next_write() const;
  void keep_writing();

  cluster_layout layout_;
  std::optional<change_watch> changes_;
  std::size_t last_leader_ = 0, writes_ = 0, write_bytes_ = 4;
  raft::configuration conf_;
  engine::call_id awaited_;
  std::optional<wire::response> response_;
  std::vector<std::string> faults_, violations_;
};

}  // namespace coterie::sim
