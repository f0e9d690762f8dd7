// Validates the arguments of the commands in kv/types.hpp.
#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "machine/check.hpp"
#include "services/kv/types.hpp"

namespace coterie::machine {
namespace {

result<void> check_value(const std::string& value, const limits& max) {
  if (value.size() <= max.value_bytes) return {};
  return fail_too_large(fmt::format("the value has {} bytes, at most {} are allowed", value.size(), max.value_bytes));
}

result<void> check_quota(std::optional<std::uint64_t> wanted, const char* unit, std::uint64_t default_quota) {
  const auto max = default_quota * max_kv_quota_factor;
  if (!wanted || (*wanted >= 1 && *wanted <= max)) return {};
  return fail(errc::bad_argument,
              fmt::format("the key-value store's quota must be between 1 and {} {}, not {}", max, unit, *wanted));
}

struct kv_checker {
  const limits& max;

  result<void> operator()(const change_kv& c) const {
    if (const auto r = check_name("key", c.key); !r) return r;
    if (c.guard)
      if (const auto r = check_name("lock", c.guard->lock); !r) return r;
    if (c.ends && !c.value)
      return fail(errc::bad_argument,
                  "the ephemeral option applies only when a key is written: omit it when you remove a key");
    return c.value ? check_value(*c.value, max) : result<void>();
  }
  result<void> operator()(const end_kv&) const { return {}; }
  result<void> operator()(const set_kv_quotas& c) const {
    if (const auto r = check_quota(c.max_keys, "keys", max.kv_keys); !r) return r;
    return check_quota(c.max_bytes, "bytes", max.kv_bytes);
  }
};

}  // namespace

result<void> check_op(const kv_op& op, const limits& max) {
  if (op.what > kv_action::touch) return fail(errc::bad_argument, "the transaction contains an unknown operation");
  const bool by_prefix = op.what == kv_action::remove_all || op.what == kv_action::remove_some;
  if (by_prefix && op.key.empty())
    return fail(errc::bad_argument, "an empty prefix would remove all keys: specify a prefix");
  if (const auto r = check_name(by_prefix ? "prefix" : "key", op.key); !r) return r;
  if (op.lasts < milliseconds(0) || op.lasts > max.kv_lasts_max)
    return fail(errc::bad_argument,
                fmt::format("the TTL must be between 0 and ten years, not {} ms", op.lasts.count()));
  return check_value(op.value, max);
}

result<void> check(kv_commands all, const command_body& c, const limits& max) {
  return visit_in(all, c, kv_checker{max});
}

}  // namespace coterie::machine
