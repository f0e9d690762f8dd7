// What the cluster has agreed on, read once and in order from whoever has it, and executed by a machine of its own.
// Whoever judges a service is told each command's outcome and sees the state behind it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "machine/machine.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

class committed_log {
 public:
  struct item {
    log_index index;
    term_number term;
    const machine::applied& came;  ///< of the command
    const machine::command_body& body;
    const std::vector<machine::write>& writes;
    std::string cancelled{};  ///< job whose runs it cancelled
  };

  explicit committed_log(world& w) : world_(w), machine_(w.limits()) {}
  void after_step(std::size_t node);
  /// As of the last command that was told.
  const machine::machine& state() const { return machine_; }
  log_index last() const { return last_; }
  /// The time of the log goes back, without a leap, if a node at the first feature level had stamped it too far ahead.
  /// This returns a function for the lowest value that machine::key_time() has from now on.
  std::function<wall_time()> lowest_time_from_now() const;

  std::vector<std::function<void(const item&)>> told;
  /// These are called when the log was compacted before it could be read, so that some commands are unknown.
  std::vector<std::function<void()>> jumped;

 private:
  bool begin(std::size_t node);
  void skip(std::size_t node);
  void execute(const raft::entry&);
  world& world_;
  machine::machine machine_;
  std::vector<wall_time> set_back_to_;
  log_index last_;  ///< zero before the cluster is formed
};

}  // namespace coterie::sim
