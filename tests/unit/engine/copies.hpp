// Snapshots of a cluster in nodes.hpp, and the disks that are restored from them.
#pragma once

#include <vector>

#include "node/new_cluster.hpp"
#include "services/snapshots/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace coterie::test {

/// Returns the items of all pages, and stores the first page in `head`.
inline std::vector<disk::item> read_all(nodes& w, std::size_t i, bool stale, wire::snapshot_page& head) {
  std::vector<disk::item> all;
  wire::read_snapshot next{0, {}, stale};
  for (;;) {
    const auto page = expect<wire::snapshot_page>(w.ask(i, next));
    if (next.view == 0) head = page;
    REQUIRE(page.index == head.index);
    all.insert(all.end(), page.items.begin(), page.items.end());
    if (!page.more) return all;
    next.view = page.view;
    next.from = all.back().first;
    next.from.push_back(std::byte{0});
  }
}

/// Returns the disk of the first node of a new cluster that is made of this state.
inline memory_disk first_home(const std::vector<disk::item>& items, const engine::new_cluster& c) {
  std::vector<machine::record> memory;
  memory_disk disk;
  disk.install_begin();
  disk.install_chunk(items);
  for (const auto& [key, value] : items)
    if (key < engine::state_memory_end()) memory.push_back(*wire::decode_record(key, value));
  machine::machine m;
  m.restore(memory);
  disk.install_commit(engine::first_node(c, m));
  return disk;
}

}  // namespace coterie::test
