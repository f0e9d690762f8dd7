// A data directory from a fuzzer's input, which is a list of records: space (1 byte), key (its length in 1 byte before
// it), value (length in 2 bytes, little endian).
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include "base/bytes.hpp"
#include "base/disk.hpp"

namespace coterie::test {

inline disk::image image_of(byte_view in) {
  std::array<std::map<bytes, bytes>, 4> spaces;
  while (in.size() >= 2) {
    const auto space = static_cast<std::size_t>(in[0]) % spaces.size();
    const auto key = std::min<std::size_t>(static_cast<std::size_t>(in[1]), in.size() - 2);
    const auto k = in.subspan(2, key);
    in = in.subspan(2 + key);
    if (in.size() < 2) break;
    const auto length = static_cast<std::size_t>(in[0]) | static_cast<std::size_t>(in[1]) << 8;
    const auto v = in.subspan(2, std::min(length, in.size() - 2));
    spaces[space][bytes(k.begin(), k.end())] = bytes(v.begin(), v.end());
    in = in.subspan(2 + v.size());
  }
  disk::image image;
  const auto list = [&](disk::space s) {
    const auto& m = spaces[static_cast<std::size_t>(s)];
    return std::vector<disk::item>(m.begin(), m.end());
  };
  image.meta = list(disk::space::meta);
  image.log = list(disk::space::log);
  image.state = list(disk::space::state);
  image.local = list(disk::space::local);
  return image;
}

}  // namespace coterie::test
