// Validates the arguments of the commands in locks/types.hpp.
#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "machine/check.hpp"
#include "services/locks/types.hpp"

namespace coterie::machine {
namespace {

result<void> check_label(std::string_view label) { return label.empty() ? result<void>{} : check_name("label", label); }

struct lock_checker {
  const limits& max;

  result<void> operator()(const lock_acquire& c) const {
    if (const auto r = check_name("lock", c.name); !r) return r;
    if (c.permits != 0 && !c.shared)
      return fail(errc::bad_argument,
                  "a semaphore cannot be acquired exclusively: acquire a permit, or use a lock instead");
    if (c.permits > max.sharers_per_lock)
      return fail_too_large(fmt::format("{} permits, at most {} are allowed", c.permits, max.sharers_per_lock));
    if (c.delay < milliseconds(0) || c.delay > max.lock_delay_max)
      return fail(errc::bad_argument,
                  fmt::format("the lock delay must be between 0 and {} ms", max.lock_delay_max.count()));
    return check_label(c.label);
  }
  result<void> operator()(const lock_release& c) const { return check_name("lock", c.name); }
  result<void> operator()(const lock_cancel& c) const { return check_name("lock", c.name); }
  result<void> operator()(const lock_end& c) const { return check_name("lock", c.name); }
};

}  // namespace

result<void> check(lock_commands all, const command_body& c, const limits& max) {
  return visit_in(all, c, lock_checker{max});
}

}  // namespace coterie::machine
