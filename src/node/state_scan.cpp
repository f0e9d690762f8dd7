#include "node/state_scan.hpp"

#include <fmt/format.h>

#include "base/assert.hpp"

namespace coterie::engine {

namespace {
// All nodes scan at the same time, so each leaves most of its event loop and its disk to other work.
constexpr std::size_t scan_page_rows = 500, scan_page_bytes = 128u << 10;
constexpr duration scan_page_pause = 5ms;
}  // namespace

void state_scan::begin(const comparison_marker& marker, replica& r) {
  COTERIE_ASSERT(r.core().applied() == marker.index && !r.installing());
  end(scan_stage::missed);
  report_ = {.marker = marker, .stage = scan_stage::running, .snapshot_source = r.snapshot_source()};
  open_ = open_scan{ctx_.random.next() | 1, state_hasher(r.machine()), ctx_.now.steady};
  r.freeze(open_->view);
}

void state_scan::skip(const comparison_marker& marker, scan_stage why) {
  report_ = {.marker = marker};
  end(why);
}

void state_scan::end(scan_stage stage) {
  COTERIE_ASSERT(stage != scan_stage::running);
  if (open_) ctx_.emit(close_view{open_->view});
  open_.reset();
  report_.stage = stage;
}

void state_scan::end_as_unreadable(std::string_view why) {
  ctx_.log(log_level::error, fmt::format("this node cannot read its replica for the comparison at entry {}: {}",
                                         report_.marker.index, why));
  end(scan_stage::unreadable);
}

void state_scan::tick() {
  COTERIE_ASSERT(open_);
  if (ctx_.low_disk) return end(scan_stage::disk_full);  // The view keeps the disk from freeing deleted data.
  open_->next_read = never;
  open_->pending = ctx_.fresh_read(*this);
  ctx_.emit(read{.id = open_->pending,
                 .from = open_->next_key,
                 .to = {},
                 .max_items = scan_page_rows,
                 .max_bytes = scan_page_bytes,
                 .view = open_->view,
                 .may_fail = true});
}

void state_scan::on_read(const read_done& page) {
  if (!open_ || page.id != open_->pending) return;
  if (!page.error.empty()) return end_as_unreadable(page.error);
  std::size_t size = 0;
  for (const auto& [key, value] : page.items) {
    if (!open_->hasher.add(key, value))
      return end_as_unreadable(fmt::format("a record of the class {:?} is malformed", as_text(key).substr(0, 1)));
    size += key.size() + value.size();
    ++report_.records;
  }
  if (!page.more) {
    report_.hashes = open_->hasher.hashes();
    return end(scan_stage::complete);
  }
  open_->next_key = disk::key_behind(page.items.back().first);
  // A single row may be larger than a page.
  open_->next_read =
      ctx_.now.steady + scan_page_pause * static_cast<int>((size + scan_page_bytes - 1) / scan_page_bytes);
}

}  // namespace coterie::engine
