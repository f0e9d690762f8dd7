#include "engine/services/kv/recent_texts.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t kept_text_cost = 192;  // beside its key and its value
}  // namespace

const std::string* recent_texts::find(std::string_view key, std::uint64_t revision) {
  const auto it = by_key_.find(key);
  if (it == by_key_.end() || it->second->revision != revision) return nullptr;
  by_use_.splice(by_use_.end(), by_use_, it->second);
  return &it->second->value;
}

void recent_texts::keep(const std::string& key, const std::string& value, std::uint64_t revision) {
  if (const auto it = by_key_.find(key); it != by_key_.end()) {
    if (it->second->revision >= revision) return;
    drop(it->second);
  }
  const auto fresh = by_use_.insert(by_use_.end(), {key, value, revision});
  by_key_.emplace(fresh->key, fresh);
  bytes_ += key.size() + value.size() + kept_text_cost;
  while (bytes_ > most_bytes_) drop(by_use_.begin());
}

void recent_texts::forget(std::string_view key) {
  if (const auto it = by_key_.find(key); it != by_key_.end()) drop(it->second);
}

void recent_texts::drop(list::iterator it) {
  bytes_ -= it->key.size() + it->value.size() + kept_text_cost;
  by_key_.erase(it->key);
  by_use_.erase(it);
}

}  // namespace coterie::engine
