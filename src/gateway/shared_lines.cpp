#include "gateway/shared_lines.hpp"

#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include "base/hash.hpp"

namespace coterie::gateway {

namespace {
constexpr std::size_t max_shared_bytes = 16u << 20, kept_line_overhead = 512, hashed_prefix = 1'024;

// Names and numbers tell events apart, so large payloads are only compared.
std::uint64_t hash_of(const line_source& source) {
  auto hash = hash64(std::as_bytes(std::span(source.numbers)));
  for (const auto text : source.texts) hash = hash64(text.substr(0, hashed_prefix), hash);
  return hash;
}
}  // namespace

shared_lines::shared_lines(hub& h)
    : capacity_(std::min(max_shared_bytes, h.options.budget->limit / 16)),
      memory_(std::make_shared<budget_account>(h.memory)),
      expiry_(h, [this] { clear(); }) {}

const std::string* shared_lines::find(const line_source& source) const {
  const auto it = kept_.empty() ? kept_.end() : kept_.find(hash_of(source));
  if (it == kept_.end()) return nullptr;
  const auto& kept = it->second;
  return kept.numbers == source.numbers && std::ranges::equal(kept.texts, source.texts) ? &kept.line : nullptr;
}

void shared_lines::offer(const line_source& source, std::string line) {
  const auto hash = hash_of(source);
  if (std::exchange(offered_.at(hash % offered_.size()), hash) != hash || kept_.contains(hash)) return;
  auto size = kept_line_overhead + line.capacity();
  for (const auto text : source.texts) size += text.size();
  if (size > capacity_) return;
  if (memory_.size() + size > capacity_) clear();
  if (!memory_.try_reserve(memory_.size() + size)) return clear();
  if (kept_.empty()) expiry_.set_in(lifetime);
  kept_.emplace(hash, kept_line{{source.texts.begin(), source.texts.end()}, source.numbers, std::move(line)});
}

void shared_lines::clear() {
  kept_.clear();
  memory_.release();
  expiry_.set(never);
}

}  // namespace coterie::gateway
