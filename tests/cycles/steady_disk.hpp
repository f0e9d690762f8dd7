// Makes the real store independent of the machine's speed: its files are in memory, syncs return at once, and a test
// can wait for RocksDB's flushes and compactions. It replaces library functions, and must not depend on the engine.
#pragma once

#include <cstddef>

namespace coterie::test {

/// Blocks until no store has a flush or a compaction left to do.
void finish_background_jobs();
/// Returns the number of compactions that all stores have begun.
std::size_t compactions();

}  // namespace coterie::test
