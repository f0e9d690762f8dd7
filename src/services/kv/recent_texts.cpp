#include "services/kv/recent_texts.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t kept_text_cost = 192;  // beside its key and its value
}  // namespace

const std::string* recent_texts::find(std::string_view key, std::uint64_t revision) {
  const auto it = by_key_.find(hashed_key(key));
  if (it == by_key_.end() || it->second->revision != revision) return nullptr;
  by_use_.splice(by_use_.end(), by_use_, it->second);
  return &it->second->value;
}

void recent_texts::keep(const std::string& key, const std::string& value, std::uint64_t revision) {
  auto it = by_key_.lower_bound(hashed_key(key));
  if (it == by_key_.end() || it->first.key != key) {
    const auto fresh = by_use_.insert(by_use_.end(), {key, {}, 0});
    it = by_key_.emplace_hint(it, fresh->key, fresh);
    bytes_ += key.size() + kept_text_cost;
  }
  auto& text = *it->second;
  if (text.revision >= revision) return;
  bytes_ = bytes_ - text.value.size() + value.size();
  if (text.value.size() == value.size())
    text.value = value;
  else
    text.value = std::string(value);  // an assignment of the characters would keep the memory of a longer one
  text.revision = revision;
  by_use_.splice(by_use_.end(), by_use_, it->second);
  while (bytes_ > most_bytes_) drop(by_use_.begin());
}

void recent_texts::forget(std::string_view key) {
  if (const auto it = by_key_.find(hashed_key(key)); it != by_key_.end()) drop(it->second);
}

void recent_texts::drop(list::iterator it) {
  bytes_ -= it->key.size() + it->value.size() + kept_text_cost;
  by_key_.erase(hashed_key(it->key));
  by_use_.erase(it);
}

}  // namespace coterie::engine
