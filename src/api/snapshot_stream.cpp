#include "api/snapshot_stream.hpp"

#include "wire/codec.hpp"

namespace coterie::detail {

result<snapshot_summary> stream_snapshot(bool is_stale, const snapshot_reader& read, const snapshot_writer& write) {
  wire::read_snapshot next{0, {}, is_stale};
  std::uint64_t keys = 0, size = 0;
  for (std::uint64_t number = 1;; ++number) {
    const auto page = read(next);
    if (!page) return tl::unexpected(page.error());
    const auto frame = wire::encode(number, *page, !page->more);
    if (const auto ok = write(frame); !ok) return tl::unexpected(ok.error());
    keys += page->items.size();
    size += frame.size();
    if (!page->more) return snapshot_summary{page->cluster, page->id.str(), page->index.value, keys, size};
    next.view = page->view;
    next.from = disk::key_behind(page->items.back().first);
  }
}

}  // namespace coterie::detail
