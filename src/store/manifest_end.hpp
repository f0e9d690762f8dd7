// RocksDB takes a manifest whose last record is longer than the file for one that a crash cut off, and goes on without
// that record, so without tables. Knows how its logs are framed, and nothing of what is in them. Private to src/store.
#pragma once

#include <string_view>

namespace coterie {

/// Every record is as it was written, but that the last one may have been cut off.
bool is_sound_manifest(std::string_view contents);

}  // namespace coterie
