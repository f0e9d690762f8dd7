// Effects that only the present owner of a lock may have (docs/services/locks.md). Who that is under a grant that a
// node keeps for one owner after the other, only that node knows: it is asked, and its next owner gets another grant.
// So what the log refuses from then on is right.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "services/locks/lock_inquiries.hpp"
#include "services/locks/types.hpp"

namespace coterie::engine {

class lock_guards {
 public:
  lock_guards(context& c, lock_inquiries& q, links& l, const std::optional<replica>& r)
      : ctx_(c), inquiries_(q), links_(l), replica_(r) {}

  /// The entry of that grant is applied here.
  bool knows(const machine::lock_guard&) const;
  /// Goes on when the lock is held by that fence, or when the log itself knows whether it is; else the call fails.
  void pass(call_id, const machine::lock_guard&, instant deadline, std::function<void()> go);
  /// The same for who takes the lock from that owner: also goes on where nobody says who has it.
  void take_away(call_id, const machine::lock_guard&, std::function<void()> go);
  /// Asks again where nobody answered.
  void retry();
  bool waits() const { return !open_.empty() || !silent_.empty(); }
  /// True when it was asked for one of the calls here.
  bool on_inquired(const lock_inquiries::finished&);
  bool cancel(call_id);

 private:
  struct pending {
    call_id call;
    machine::lock_guard guard;
    instant deadline;
    std::function<void()> go;
    bool takes_away = false;
  };
  void ask(pending);
  void refuse(const pending&);
  /// The node to ask; zero: the log knows.
  node_id keeper(const machine::lock_guard&) const;

  context& ctx_;
  lock_inquiries& inquiries_;
  links& links_;
  const std::optional<replica>& replica_;
  std::map<inquiry_id, pending> open_;
  std::vector<pending> silent_;
};

}  // namespace coterie::engine
