// Verifies the properties block of an SST file. RocksDB parses that block before it verifies the checksum, so damage
// there can abort the process. It verifies all other blocks first. Private to src/store.
#pragma once

#include <istream>

namespace coterie {

/// Returns true if the properties block cannot be located or does not match its checksum. Returns false if the file is
/// unreadable or uses another table format or checksum type than the store writes: RocksDB judges those.
bool has_damaged_properties(std::istream& table);

}  // namespace coterie
