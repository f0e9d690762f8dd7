// Delays an append that exceeds its journal's message limit until this node has caught up, because another node may
// have raised the limit a moment ago. It must not depend on how an append is submitted or refused.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <utility>

#include "kernel/kernel.hpp"
#include "services/journals/types.hpp"

namespace coterie::engine {

class long_appends {
 public:
  /// Validates and submits an append. The call's timeout is the time that it has left.
  using submitter = std::function<void(const admitted_call&, machine::journal_append)>;

  long_appends(kernel& k, submitter submit) : k_(k), submit_(std::move(submit)) {}

  /// Submits the append now or later, or refuses the call. Appends to one journal are submitted in the order of their
  /// calls, so they wait behind one that is too long.
  void pass(const admitted_call&, machine::journal_append);
  /// Submits the appends that need not wait any longer.
  void settle();
  void tick();
  instant next_wake() const { return ask_at_; }
  void retry();
  bool waits() const { return !waiting_.empty(); }
  bool cancel(call_id);

 private:
  struct pending {
    admitted_call call;
    machine::journal_append command;
    instant arrived;
    bool is_too_long;
    std::size_t bytes;
  };
  using queue = std::list<pending>;

  bool is_too_long(const machine::journal_append&) const;
  bool has_quorum() const;
  bool may_catch_up() const;
  pending take(queue::iterator);
  void submit(pending);

  kernel& k_;
  const submitter submit_;
  queue waiting_;                              // in the order of arrival
  std::map<std::string, std::size_t> counts_;  // the number of waiting appends to each journal
  std::size_t bytes_ = 0;                      // of all waiting appends
  instant ask_at_ = never;
};

}  // namespace coterie::engine
