// Who holds which lock: the log says whose the grants are, and those nodes whether they are used.
#pragma once

#include <map>
#include <optional>

#include "engine/context.hpp"
#include "engine/members/names.hpp"
#include "engine/services/locks/lock_inquiries.hpp"

namespace coterie::engine {

class lock_lists {
 public:
  lock_lists(context& c, lock_inquiries& q, const names& n) : ctx_(c), inquiries_(q), names_(n) {}

  /// A stale read, which has an `as_of`, asks nobody.
  void begin(call_id, const wire::list_locks&, const std::optional<wire::as_of>&, const machine::machine&);
  void on_inquired(lock_inquiries::finished);
  void cancel(call_id);

 private:
  struct list {
    call_id call;
    wire::lock_list locks;
    bool names_waiters = false;
  };
  context& ctx_;
  lock_inquiries& inquiries_;
  const names& names_;
  std::map<inquiry_id, list> open_;
};

}  // namespace coterie::engine
