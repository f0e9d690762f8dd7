#include "services/kv/kv_draft.hpp"

#include <algorithm>
#include <charconv>
#include <limits>

#include <fmt/format.h>

namespace coterie::machine {
namespace {

/// As people put it, also with echo.
std::optional<std::int64_t> counter_in(std::string_view text) {
  constexpr std::string_view space = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(space), text.size()));
  text = text.substr(0, text.find_last_not_of(space) + 1);
  std::int64_t n = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), n);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(n) : std::nullopt;
}

}  // namespace

const kv_value* kv_draft::find(const std::string& key) const {
  const auto it = keys_.find(key);
  if (it == keys_.end()) return table_.find(key, turn_.key_time());
  return it->second ? &*it->second : nullptr;
}

// A stamp is cut to its millisecond, and no value ends early by that.
wall_time kv_draft::end_of(const kv_op& op) const {
  return op.lasts == milliseconds(0) ? wall_time() : turn_.key_time() + op.lasts + milliseconds(1);
}

result<std::int64_t> kv_draft::add(kv_op&& op) {
  switch (op.what) {
    case kv_action::put:
      keys_[op.key] = kv_value{std::move(op.value), 0, op.ends ? turn_.session : session_epoch(), end_of(op)};
      return 1;
    case kv_action::remove:
      if (find(op.key) == nullptr) return 0;
      keys_[op.key].reset();
      return 1;
    case kv_action::remove_all:
    case kv_action::remove_some:
      return remove_all(op);
    case kv_action::add:
      return count(op);
    case kv_action::touch: {
      const auto* now = find(op.key);
      if (now == nullptr) return 0;
      auto touched = *now;
      touched.ends = end_of(op);
      keys_[op.key] = std::move(touched);
      return 1;
    }
  }
  return fail(errc::bad_argument,
              "internal error: the transaction contains an unknown operation; report this as a bug in coterie");
}

// What is over goes, too, and is counted against the limit: else a step could have to look at millions.
result<std::int64_t> kv_draft::remove_all(const kv_op& op) {
  constexpr std::size_t some = 1'000;  // such steps follow each other, and no turn may be long
  const auto most =
      op.what == kv_action::remove_some ? std::min(some, turn_.max.kv_keys_by_prefix) : turn_.max.kv_keys_by_prefix;
  std::int64_t n = 0;
  for (auto it = keys_.lower_bound(op.key); it != keys_.end() && it->first.starts_with(op.key); ++it)
    n += std::exchange(it->second, std::nullopt).has_value();
  const auto& all = table_.all();
  for (auto it = all.lower_bound(op.key); it != all.end() && it->first.starts_with(op.key); ++it) {
    has_left_some_ = ++by_prefix_ > most;
    if (has_left_some_ && op.what == kv_action::remove_some) break;
    if (has_left_some_)
      return fail(
          errc::limit,
          fmt::format("a transaction can remove at most {} keys by prefix: remove the prefix in a separate call",
                      turn_.max.kv_keys_by_prefix));
    n += keys_.try_emplace(it->first).second && !it->second.is_over(turn_.key_time());
  }
  return n;
}

// A counter keeps its end and its owner: so it counts what happens within a time.
result<std::int64_t> kv_draft::count(const kv_op& op) {
  using range = std::numeric_limits<std::int64_t>;
  const auto* now = find(op.key);
  const bool is_short = now != nullptr && now->size() <= short_value_bytes;
  const auto before = now == nullptr ? std::optional<std::int64_t>(0)
                      : is_short     ? counter_in(now->value)
                                     : std::nullopt;
  if (!before)
    return fail(errc::bad_argument, fmt::format("the value of '{}' is not an integer: nothing was changed", op.key));
  if (op.amount > 0 ? *before > range::max() - op.amount : *before < range::min() - op.amount)
    return fail(errc::limit, fmt::format("the counter '{}' would need more than 64 bits: nothing was changed", op.key));
  const auto sum = *before + op.amount;
  keys_[op.key] = now == nullptr ? kv_value{fmt::to_string(sum), 0, {}, end_of(op)}
                                 : kv_value{fmt::to_string(sum), 0, now->owner, now->ends};
  return sum;
}

std::optional<answer> kv_draft::lacks_room() const {
  std::int64_t keys = 0, key_bytes = 0, value_bytes = 0;
  for (const auto& [key, v] : keys_) {
    const auto old = table_.all().find(key);
    const bool stored = old != table_.all().end();
    const int more = int(v.has_value()) - int(stored);
    keys += more;
    key_bytes += more * static_cast<std::int64_t>(key.size());
    value_bytes +=
        static_cast<std::int64_t>(v ? v->size() : 0) - static_cast<std::int64_t>(stored ? old->second.size() : 0);
  }
  return table_.lacks_room(turn_, keys, key_bytes, value_bytes);
}

void kv_draft::carry_out(std::uint64_t& revision) {
  auto& all = table_.values_;
  for (const auto& [key, v] : keys_)
    if (const auto it = all.find(key); it != all.end() && it->second.is_over(turn_.key_time()))
      table_.remove(turn_, it, true, ++revision);
  const auto shared = revision + 1;
  for (auto& [key, v] : keys_) {
    if (v && v->revision != 0) {
      table_.move_end(all.find(key), v->ends);
    } else if (v) {
      revision = v->revision = shared;
      table_.set(turn_, all.lower_bound(key), key, std::move(*v));
    } else if (const auto it = all.find(key); it != all.end()) {
      revision = shared;
      table_.remove(turn_, it, false, shared);
    }
  }
}

}  // namespace coterie::machine
