// Rows of the disk as records.
#pragma once

#include <optional>
#include <utility>

#include "wire/codec.hpp"

namespace coterie::engine {

/// Nothing when the row does not decode, or has another kind of record.
template <class Record>
std::optional<Record> record_in(const disk::item& row) {
  auto record = wire::decode_record(row.first, row.second);
  auto* wanted = record ? get_if<Record>(&*record) : nullptr;
  return wanted != nullptr ? std::optional(std::move(*wanted)) : std::nullopt;
}

}  // namespace coterie::engine
