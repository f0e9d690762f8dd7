#include "api/cache_copies.hpp"

#include <chrono>
#include <span>
#include <utility>

#include "threads/callbacks.hpp"

namespace coterie::detail {

namespace {
// That wait to be decoded. Of more the key is only forgotten.
constexpr std::size_t max_arrived = 4'096, max_arrived_bytes = 16u << 20;

std::uint64_t microseconds() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(now).count());
}
}  // namespace

wire::cache_copy cache_copies::encode(const cache_core::value& v) const {
  wire::cache_copy copy{.schema = types_.schema};
  if (!v) return copy;
  bytes out;
  types_.encode(v.get(), out);
  if (out.size() <= max_value_) copy.value = std::string(text_of(out));
  return copy;
}

std::uint64_t cache_copies::stamp(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  return order_.next(key, microseconds()).time;
}

std::uint64_t cache_copies::stamp_all() {
  const std::scoped_lock lock(mutex_);
  return order_.next_of_all(microseconds()).time;
}

void cache_copies::start_after(std::uint64_t time) {
  const std::scoped_lock lock(mutex_);
  order_.hear_of_all({time, {}});
}

bool cache_copies::hear(const wire::invalidation_out& i, local::cache_contents& contents) {
  const std::scoped_lock lock(mutex_);
  if (!i.key) {
    i.copy ? order_.hear_of_all({i.copy->time, i.node}) : order_.forget_all();
    return contents.forget(std::nullopt, i.remote);
  }
  const auto& key = *i.key;
  // Who has no time to tell, as earlier versions and the command, means now; by whose clock is not known.
  const auto stamp = i.copy ? local::copy_stamp{i.copy->time, i.node} : order_.next(key, 0);
  using verdict = local::copy_order::verdict;
  const auto v = i.copy ? order_.hear(key, stamp) : verdict::latest;
  // The later of two values stays. But a removal that seems older may be by a slow clock, and forgetting is safe.
  if (v == verdict::older) return !i.copy->value && !order_.is_latest(key, stamp) && contents.forget(key, i.remote);
  if (v == verdict::latest && i.copy && i.copy->value && i.copy->schema == types_.schema) {
    const auto size = key.size() + i.copy->value->size();
    if (arrived_.size() < max_arrived && arrived_bytes_ + size <= max_arrived_bytes) {
      arrived_bytes_ += size;
      arrived_.insert_or_assign(key, arrival{stamp, *i.copy->value});
    }
  }
  return contents.forget(key, i.remote, [this, key, stamp] {
    const std::scoped_lock inner(mutex_);
    return !order_.is_overtaken(key, stamp);
  });
}

void cache_copies::apply(local::cache_contents& contents, local::cache_contents::time now,
                         const std::function<void(const std::string&)>& report) {
  decltype(arrived_) all;
  {
    const std::scoped_lock lock(mutex_);
    all.swap(arrived_);
    arrived_bytes_ = 0;
  }
  for (const auto& [key, a] : all) {
    const auto is_latest = [&, &k = key, &s = a.stamp] {
      const std::scoped_lock lock(mutex_);
      return order_.is_latest(k, s);
    };
    // The key has been invalidated, so after an exception, the next get() loads it.
    runtime::guarded(report, "decoding or storing another node's value", [&, &k = key, &encoded = a.value] {
      contents.put(k, types_.decode(std::as_bytes(std::span(encoded))), now, is_latest, true);
    });
  }
}

}  // namespace coterie::detail
