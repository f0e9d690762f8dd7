#include "node/scan_report.hpp"

#include "base/big_endian.hpp"

namespace coterie::engine {

// A report is its stage (1 byte), whether it is periodic (1 byte), and then numbers of 8 bytes each.
bytes encode_scan_report(const scan_report& r) {
  bytes out{static_cast<std::byte>(r.stage), static_cast<std::byte>(r.marker.is_periodic)};
  for (const auto n : {r.marker.index.value, r.records, r.snapshot_source.hi, r.snapshot_source.lo})
    put_big_endian(out, n);
  for (const auto hash : r.hashes) put_big_endian(out, hash);
  return out;
}

std::optional<scan_report> decode_scan_report(byte_view in) {
  if (in.size() != 2 + 8 * (4 + state_parts.size()) || in[0] > static_cast<std::byte>(scan_stage::missed))
    return std::nullopt;
  const auto number = [&](std::size_t i) { return from_big_endian(in.subspan(2 + 8 * i, 8)).value_or(0); };
  scan_report r{.marker = {log_index(number(0)), in[1] != std::byte{0}},
                .stage = static_cast<scan_stage>(in[0]),
                .records = number(1),
                .snapshot_source = {number(2), number(3)}};
  for (std::size_t part = 0; part < r.hashes.size(); ++part) r.hashes[part] = number(4 + part);
  return r;
}

}  // namespace coterie::engine
