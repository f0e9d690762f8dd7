#include "store/manifest_end.hpp"

#include <algorithm>

#include <rocksdb/file_checksum.h>

#include "base/little_endian.hpp"

namespace coterie {
namespace {

// A record lies within one block: a masked CRC-32C of all behind the length, 2 bytes of length, the type, the data.
constexpr std::size_t block = 32 << 10, header = 7;

std::uint32_t masked_sum(std::string_view s) {
  static const auto factory = rocksdb::GetFileChecksumGenCrc32cFactory();
  const auto sum = factory->CreateFileChecksumGenerator({});
  sum->Update(s.data(), s.size());
  sum->Finalize();
  std::uint32_t r = 0;
  for (const char c : sum->GetChecksum()) r = r << 8 | static_cast<unsigned char>(c);
  return (r >> 15 | r << 17) + 0xa282ead8u;
}

}  // namespace

bool is_sound_manifest(std::string_view all) {
  for (std::size_t at = 0; at + header <= all.size();) {
    const auto end = std::min(all.size(), (at / block + 1) * block);
    if (at + header > end) {
      at = end;  // no room for a record
      continue;
    }
    const auto room = end - at - header;
    const auto fits = [&](std::size_t length) {
      return length <= room &&
             load_little<std::uint32_t>(all.data() + at) == masked_sum(all.substr(at + header - 1, length + 1));
    };
    const auto length = std::size_t{load_little<std::uint16_t>(all.data() + at + 4)};
    if (length > room) {
      // Cut off, unless it fits with another byte in its length.
      for (std::size_t byte = 0; byte < 256; ++byte)
        if (fits((length & 0xff00) | byte) || fits((length & 0xff) | byte << 8)) return false;
      return end == all.size();
    }
    if (!fits(length)) return all.find_first_not_of('\0', at) == all.npos;  // room that was never written
    at += header + length;
  }
  return true;
}

}  // namespace coterie
