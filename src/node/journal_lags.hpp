// Finds the journal cursors that are furthest behind, among those of this node and of all named instances, and reports
// the ones whose entries are about to expire (docs/services/journals.md, "Watch the lag"). It moves no cursor.
//
// A cluster can have a million cursors, so each step looks only at the worst ones so far and at the next slice of the
// others. Ordinary clusters fit into one slice.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "node/protocol.hpp"
#include "services/journals/journal_calls.hpp"

namespace coterie::engine {

struct journal_lag {
  std::string journal;
  machine::instance_id instance{};  ///< It is empty for a node's cursor.
  wire::node_cursor cursor{};       ///< Its `node` is not set.
  std::uint64_t ordinal = 0;        ///< Only the cursors of nodes have one.
  double retention_used = 0;        ///< The share that the oldest unprocessed entry has used.
  bool is_stopped = false;          ///< It belongs to an instance without a session.
};

/// Measures a node's cursor. Returns nullopt if its journal does not exist.
std::optional<journal_lag> lag_of(const wire::journal_cursor&, const replica&);

class journal_lags {
 public:
  static constexpr std::size_t max_own = 200, max_of_instances = 1'000;

  journal_lags(const context& c, const std::optional<replica>& r, const journal_calls& j)
      : ctx_(c), replica_(r), journals_(j) {}

  void chore();
  /// Takes a step now, so that the lists below are current.
  void refresh();
  /// These two lists begin with the worst cursor of each journal, so that many cursors of one hide no other.
  const std::vector<journal_lag>& own() const { return own_; }
  const std::vector<journal_lag>& of_instances() const { return of_instances_; }
  /// Measures all cursors of one journal that belong to this node or to an instance.
  std::vector<journal_lag> all_in(const std::string& journal) const;

  void add_own_conditions(wire::conditions&) const;
  void add_instance_conditions(wire::conditions&) const;

 private:
  void add(std::vector<journal_lag>&, const journal_calls::cursor_map::value_type&) const;
  void refresh_own();
  void refresh_instances();

  const context& ctx_;
  const std::optional<replica>& replica_;
  const journal_calls& journals_;
  std::vector<journal_lag> own_, of_instances_;
  std::string next_place_;  // The next slices begin at these two keys.
  machine::instance_id next_instance_;
  instant next_step_ = instant::min();
};

}  // namespace coterie::engine
