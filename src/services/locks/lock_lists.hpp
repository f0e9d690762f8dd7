// Who holds which lock: the log says whose the grants are, and those nodes whether they are used.
#pragma once

#include <map>
#include <optional>

#include "kernel/context.hpp"
#include "kernel/members/names.hpp"
#include "services/locks/lock_inquiries.hpp"
#include "services/locks/types.hpp"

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

/// A lock that somebody holds, as the log has it; at most so many of those who share it.
inline wire::lock_info described(const machine::lock_record& l, const names& n, const machine::machine& m,
                                 std::size_t owners = 10) {
  const auto& h = l.holder ? *l.holder : l.sharers.front();
  wire::lock_info out{l.name,
                      n.of(h.session),
                      machine::fence_of(h),
                      h.acquired,
                      static_cast<std::uint32_t>(l.waiters.size()),
                      h.label,
                      false,
                      !l.holder,
                      l.permits};
  out.delayed = h.until.has_value();
  out.instances.push_back(m.instance_of(h.session));
  if (l.holder) return out;
  out.owners = static_cast<std::uint32_t>(l.sharers.size());
  for (std::size_t i = 1; i < std::min(l.sharers.size(), owners); ++i) {
    const auto& x = l.sharers[i];
    out.others.push_back({n.of(x.session), machine::fence_of(x), x.acquired, x.label});
    out.instances.push_back(m.instance_of(x.session));
  }
  return out;
}

}  // namespace coterie::engine
