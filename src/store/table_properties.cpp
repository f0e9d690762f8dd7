#include "store/table_properties.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <rocksdb/table.h>

#include "base/hash.hpp"
#include "base/little_endian.hpp"

namespace coterie {
namespace {

// In table format 5 the footer holds the checksum type, the handle of the metaindex block, and the format version. The
// metaindex maps block names to handles. A handle is two varints: offset and size. Each block is followed by a trailer
// with its compression type and its checksum.
constexpr std::uint32_t table_format = 5;
constexpr std::size_t footer_size = 53, footer_version_offset = 41, trailer_size = 5;
constexpr std::string_view properties_name = "rocksdb.properties";

std::optional<std::uint64_t> take_varint(std::string_view& from) {
  std::uint64_t value = 0;
  for (unsigned shift = 0; shift < 64 && !from.empty(); shift += 7) {
    const std::uint64_t next = static_cast<unsigned char>(from.front());
    from.remove_prefix(1);
    value |= (next & 0x7f) << shift;
    if (next < 0x80) return value;
  }
  return std::nullopt;
}

/// Returns the uncompressed block that `handle` points to, if it lies before `end` and matches its checksum.
std::optional<std::string> read_verified_block(std::istream& table, std::string_view handle, std::uint64_t end) {
  const auto offset = take_varint(handle);
  const auto size = take_varint(handle);
  if (!offset || !size || *offset > end || *size > end - *offset) return std::nullopt;
  std::string contents(*size + trailer_size, '\0');
  if (!table.seekg(static_cast<std::streamoff>(*offset)).read(contents.data(), std::ssize(contents)))
    return std::nullopt;
  const auto compression_type = load_little<std::uint8_t>(contents.data() + *size);
  const auto checksum = load_little<std::uint32_t>(contents.data() + *size + 1);
  contents.resize(*size);
  if (compression_type != rocksdb::kNoCompression || checksum != static_cast<std::uint32_t>(hash64(contents)))
    return std::nullopt;
  return contents;
}

}  // namespace

bool has_damaged_properties(std::istream& table) {
  std::string footer(footer_size, '\0');
  const auto end = static_cast<std::uint64_t>(table.seekg(-std::ssize(footer), std::ios::end).tellg());
  if (!table.read(footer.data(), std::ssize(footer))) return false;
  if (footer.front() != rocksdb::kXXH3 ||
      load_little<std::uint32_t>(footer.data() + footer_version_offset) != table_format)
    return false;
  const auto metaindex = read_verified_block(table, std::string_view(footer).substr(1), end);
  if (!metaindex) return true;
  const auto name = metaindex->find(properties_name);
  return name == std::string::npos ||
         !read_verified_block(table, std::string_view(*metaindex).substr(name + properties_name.size()), end);
}

}  // namespace coterie
