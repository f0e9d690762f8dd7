#include "services/queues/entry_texts.hpp"

#include <algorithm>

#include "base/big_endian.hpp"
#include "base/sort.hpp"
#include "kernel/rows.hpp"

namespace coterie::engine {

namespace {
// Ranges end at an id, not after some rows, because a million erased rows may follow an old entry.
constexpr std::uint64_t nearby_ids = 32, scattered_ahead = 8, sequential_ahead = 256;
constexpr std::size_t reads_per_fetch = 64, bytes_per_fetch = 4u << 20, read_ahead_bytes = 128u << 10;
constexpr std::size_t cache_bytes = 512u << 10, text_row_overhead = 128;
}  // namespace

std::optional<machine::entry_text> entry_texts::take(std::uint64_t id) {
  const auto row = rows_.extract(id);
  if (!row) return std::nullopt;
  bytes_ -= row.mapped().second.size();
  return record_in<machine::entry_text>(row.mapped());
}

std::vector<read_id> entry_texts::fetch(context& ctx, disk_reader& owner, const std::string& queue,
                                        std::vector<const machine::entry_card*> cards) {
  if (is_reading() || cards.empty()) return {};
  if (bytes_ > cache_bytes / 2) {
    rows_.clear();
    bytes_ = 0;
  }
  std::size_t count = 0;
  for (std::size_t total = 0; count < cards.size() && total < bytes_per_fetch; ++count) total += cards[count]->size;
  cards.resize(count);
  sort_by(cards, &machine::entry_card::id);

  std::vector<read_id> started;
  for (auto next = cards.begin(); next != cards.end() && started.size() < reads_per_fetch;) {
    auto& ids = reads_[started.emplace_back(ctx.fresh_read(owner))];
    std::size_t size = 0;
    for (; next != cards.end() && (ids.empty() || (*next)->id - ids.back() <= nearby_ids); ++next) {
      ids.push_back((*next)->id);
      size += (*next)->size + text_row_overhead;
    }
    const bool is_sequential = ids.front() > last_id_ && ids.front() - last_id_ <= nearby_ids;
    ctx.emit(read{.id = started.back(),
                  .from = machine::text_key(queue, ids.front()),
                  .to = machine::text_key(queue, ids.back() + 1 + (is_sequential ? sequential_ahead : scattered_ahead)),
                  .max_bytes = std::max(size, read_ahead_bytes)});
  }
  return started;
}

std::vector<std::uint64_t> entry_texts::on_read(const read_done& r) {
  auto requested = std::move(reads_.extract(r.id).mapped());
  for (const auto& row : r.items) {
    last_id_ = from_big_endian(byte_view(row.first).last(sizeof last_id_)).value_or(0);
    const bool is_kept = bytes_ + row.second.size() <= cache_bytes || std::ranges::binary_search(requested, last_id_);
    if (is_kept && rows_.try_emplace(last_id_, row).second) bytes_ += row.second.size();
  }
  std::erase_if(requested, [&](std::uint64_t id) { return rows_.contains(id) || (r.more && id > last_id_); });
  return requested;
}

}  // namespace coterie::engine
