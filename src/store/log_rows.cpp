#include "store/log_rows.hpp"

#include <algorithm>
#include <utility>

#include "base/little_endian.hpp"

namespace coterie {
namespace {

// An operation: its kind (1), the lengths of key and value, or end (4 each, little endian), and these two.
constexpr std::size_t head = 9;

struct operation {
  disk::op::kind what;
  std::string_view key, second;
};

/// What `split` has let through is whole.
template <class Take>
bool each(std::string_view rows, Take take) {
  while (!rows.empty()) {
    if (rows.size() < head) return false;
    const std::size_t key = load_little<std::uint32_t>(rows.data() + 1),
                      second = load_little<std::uint32_t>(rows.data() + 5);
    if (static_cast<unsigned char>(rows[0]) > 2 || rows.size() - head < key || rows.size() - head - key < second)
      return false;
    take(operation{static_cast<disk::op::kind>(rows[0]), rows.substr(head, key), rows.substr(head + key, second)});
    rows.remove_prefix(head + key + second);
  }
  return true;
}

}  // namespace

std::string_view log_of(std::string_view key) { return key.substr(0, 4); }

std::string log_cut::encode() const {
  std::string r;
  append_little(r, record);
  return r + to;
}
log_cut log_cut::decode(std::string_view s) { return {load_little<std::uint64_t>(s.data()), std::string(s.substr(8))}; }

// ---- writing -------------------------------------------------------------------------------------------------------

void log_rows::add(const disk::op& op) {
  const auto key = as_text(op.key);
  const auto second = op.what == disk::op::kind::put ? as_text(op.value.view()) : as_text(op.end);
  text_.push_back(static_cast<char>(op.what));
  append_little(text_, static_cast<std::uint32_t>(key.size()));
  append_little(text_, static_cast<std::uint32_t>(second.size()));
  text_.append(key).append(second);
  note(op.what, key, second);
}

std::string_view log_rows::text() {
  store_little(text_.data(), static_cast<std::uint32_t>(text_.size() - prefix));
  return text_;
}

void log_rows::note(disk::op::kind what, std::string_view key, std::string_view end) {
  if (what == disk::op::kind::put) {
    auto it = highest_.find(log_of(key));
    if (it == highest_.end()) it = highest_.emplace(log_of(key), key).first;
    if (it->second < key) it->second = key;
  }
  // A whole log that goes is needed no more.
  const auto erased = [&](const auto& x) {
    const auto& [log, highest] = x;
    const bool from_start = key <= log || (log_of(key) == log && key.find_first_not_of('\0', log.size()) == key.npos);
    return from_start && (end.empty() || highest < end);
  };
  if (what != disk::op::kind::erase_range) return;
  std::erase_if(highest_, erased);
  for (auto& p : parts_) std::erase_if(p.highest, erased);
}

void log_rows::written(std::uint64_t record) {
  count(record, text_.size());
  text_.resize(prefix);
  if (text_.capacity() > stretch_) text_ = std::string(prefix, '\0');
}

void log_rows::count(std::uint64_t record, std::size_t size) {
  if (parts_.empty() || parts_.back().size >= stretch_) parts_.push_back({record, record, 0, {}});
  auto& p = parts_.back();
  p.last = record;
  p.size += size;
  for (auto& [log, key] : std::exchange(highest_, {}))
    if (auto& there = p.highest[log]; there < key) there = std::move(key);
}

// ---- reading -------------------------------------------------------------------------------------------------------

std::optional<log_rows::parts> log_rows::split(std::string_view payload) {
  if (payload.size() < prefix) return std::nullopt;
  const auto size = load_little<std::uint32_t>(payload.data());
  if (size > payload.size() - prefix) return std::nullopt;
  const parts r{payload.substr(prefix, size), payload.substr(prefix + size)};
  if (!each(r.rows, [](const operation&) {})) return std::nullopt;
  return r;
}

void log_rows::found(std::uint64_t record, std::string_view rows) {
  if (rows.empty()) return;
  each(rows, [&](const operation& o) { note(o.what, o.key, o.second); });
  count(record, rows.size());
}

void log_rows::apply(std::uint64_t record, std::string_view rows, table& to, const names* only) {
  each(rows, [&](const operation& o) {
    switch (o.what) {
      case disk::op::kind::put:
        if (only && !only->contains(log_of(o.key))) break;
        to.insert_or_assign(std::string(o.key), row{record, std::string(o.second)});
        break;
      case disk::op::kind::erase:
        if (const auto it = to.find(o.key); it != to.end()) to.erase(it);
        break;
      case disk::op::kind::erase_range:
        if (o.second.empty() || o.key < o.second)
          to.erase(to.lower_bound(o.key), o.second.empty() ? to.end() : to.lower_bound(o.second));
        break;
      case disk::op::kind::need_format:  // no row: it is never here
        break;
    }
  });
}

// ---- what is needed yet --------------------------------------------------------------------------------------------

std::optional<log_rows::need> log_rows::oldest_needed(
    const std::function<std::optional<log_cut>(std::string_view log)>& cut_of) {
  for (; !parts_.empty(); parts_.pop_front()) {
    const auto& p = parts_.front();
    need r{p.first};
    for (const auto& [log, highest] : p.highest)
      if (const auto cut = cut_of(log); !cut || cut->record < p.last || cut->to <= highest) r.of.insert(log);
    if (!r.of.empty()) return r;
  }
  return std::nullopt;
}

void log_rows::repeated(const need& n) {
  for (auto& p : parts_)
    if (p.last < n.from) std::erase_if(p.highest, [&](const auto& x) { return n.of.contains(x.first); });
}

}  // namespace coterie
