// Makes RocksDB's threads give way to others while they write a table. The kernel lets a thread that computes go on for
// milliseconds, and where processors are few an append waits for that. Private to src/store.
#pragma once

#include <memory>

#include <rocksdb/table_properties.h>

namespace coterie {

/// For the options of a column family with large tables.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> giving_way();

}  // namespace coterie
