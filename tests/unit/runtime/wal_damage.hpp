// Corrupts the write-ahead log of a stopped node.
#pragma once

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

namespace coterie::test {

/// Inverts one byte of each log file. `where` ranges from 0, the first byte, to 1, the last byte that is not zero.
inline void damage_wal(const std::filesystem::path& home, double where) {
  for (const auto& x : std::filesystem::directory_iterator(home / "db" / "wal")) {
    if (x.path().extension() != ".log") continue;
    std::fstream file(x.path(), std::ios::in | std::ios::out | std::ios::binary);
    const std::string all{std::istreambuf_iterator<char>(file), {}};
    const auto last = all.find_last_not_of('\0');
    if (last == all.npos) continue;
    const auto at = static_cast<std::size_t>(where * static_cast<double>(last));
    file.clear();
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(~all[at]));
  }
}

}  // namespace coterie::test
