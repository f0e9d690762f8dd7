#include "kernel/log/packed_records.hpp"

#include <algorithm>

#include "base/big_endian.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
// Allocators map a large block separately. Its unused part then takes no memory, and freeing it returns the memory to
// the operating system, whichever thread allocated it.
constexpr std::size_t first_block_bytes = 64u << 10, large_block_bytes = 32u << 20;
constexpr std::size_t record_header_bytes = 8;  // keeps the encodings aligned
}  // namespace

bool packed_records::add(byte_view key, byte_view value) {
  if (const auto record = wire::decode_record(key, value); !record || record->is_in<machine::kernel_records>())
    return false;
  const auto needed = record_header_bytes + value.size();
  if (blocks_.empty() || blocks_.back().capacity() - blocks_.back().size() < needed) {
    const auto capacity = std::max(needed, blocks_.empty() ? first_block_bytes : large_block_bytes);
    blocks_.emplace_back().reserve(capacity);
  }
  auto& block = blocks_.back();
  put_big_endian(block, std::uint64_t{value.size()} << 8 | std::to_integer<std::uint64_t>(key.front()));
  block.insert(block.end(), value.begin(), value.end());
  return true;
}

void packed_records::drain(const std::function<void(const machine::record&, byte_view)>& take) {
  for (; !blocks_.empty(); blocks_.pop_front()) {
    for (byte_view rest = blocks_.front(); !rest.empty();) {
      const auto header = rest.first(record_header_bytes);
      const auto size = static_cast<std::size_t>(*from_big_endian(header) >> 8);
      const auto value = rest.subspan(record_header_bytes, size);
      take(*wire::decode_record(header.last(1), value), value);
      rest = rest.subspan(record_header_bytes + size);
    }
  }
}

}  // namespace coterie::engine
