#include "services/journals/recent_entries.hpp"

namespace coterie::machine {

void recent_entries::add(const journal_entry& e, std::uint64_t previous) {
  const auto size = size_of(e);
  if (size > max_bytes) return;
  // The ids jump after an entry that was too large, and when the cluster begins its own range.
  while (!items_.empty() && (items_.back().entry.id + 1 != e.id || bytes_ + size > max_bytes ||
                             e.created - items_.front().entry.created > max_age))
    drop_oldest();
  items_.push_back({e, previous});
  bytes_ += size;
}

void recent_entries::drop_oldest() {
  bytes_ -= size_of(items_.front().entry);
  items_.pop_front();
}

std::optional<std::vector<journal_entry>> recent_entries::read(const journal_record& j, std::uint64_t from,
                                                               std::size_t max) const {
  if (j.name == missed_journal_ && missed_id_ >= from && missed_id_ > j.trimmed) return std::nullopt;
  std::vector<const journal_entry*> newest_first;
  for (auto id = j.last; id >= from && id > j.trimmed;) {
    if (items_.empty() || id < items_.front().entry.id || id > items_.back().entry.id) {
      missed_journal_ = j.name;
      missed_id_ = id;
      return std::nullopt;
    }
    const auto& x = items_[id - items_.front().entry.id];
    newest_first.push_back(&x.entry);
    id = x.previous;
  }
  std::vector<journal_entry> found;
  for (auto e = newest_first.rbegin(); e != newest_first.rend() && found.size() < max; ++e) found.push_back(**e);
  return found;
}

}  // namespace coterie::machine
