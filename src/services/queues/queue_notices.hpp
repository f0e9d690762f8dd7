// The failure notices of one queue that wait for room in its target (docs/services/queues.md). This file knows nothing
// of the target.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "machine/digest.hpp"
#include "machine/turn.hpp"
#include "services/queues/types.hpp"

namespace coterie::machine {

/// Returns the message of the notice for an entry. It is replicated state, so a change needs a feature level.
std::string notice_message(std::string_view queue, const entry_card&, std::string_view cause);

class queue_notices {
 public:
  void push(queue_notice);
  /// Returns the entry that the oldest notice becomes in the target.
  queue_item front() const { return {"coterie.failure", waiting_.begin()->second.message}; }
  void pop();
  void clear();
  std::size_t size() const { return waiting_.size(); }

  void restore(const queue_notice& n) { waiting_.emplace(n.clock, n); }
  void collect(const std::string& queue, std::vector<write>&);
  std::size_t unsaved() const { return changed_.size(); }
  void add_to(digest_builder&) const;

 private:
  std::map<std::uint64_t, queue_notice> waiting_;  // by clock
  passing_keys<std::uint64_t> changed_;
};

}  // namespace coterie::machine
