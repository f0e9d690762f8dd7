// Gives a database its own flush and compaction threads. RocksDB's default pools belong to the process, and a forked
// child inherits them without their threads, so that nothing would ever be flushed there. Private to src/store.
#pragma once

#include <memory>

#include <rocksdb/env.h>

namespace coterie {

/// Wraps `base` and starts the threads, which inherit the caller's signal mask. The result must outlive the database.
std::unique_ptr<rocksdb::Env> with_background_threads(std::unique_ptr<rocksdb::Env> base);

}  // namespace coterie
