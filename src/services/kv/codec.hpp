// The codecs of the key-value store that tools/codecs does not generate, and the schema of each record.
#pragma once

#include "kv.codec.h"
#include "services/kv/types.hpp"
#include "wire/structs.hpp"

namespace coterie::wire::schema {

void put(ValueRecord::Builder, const machine::kv_record&);
machine::kv_record get(ValueRecord::Reader);

template <>
struct stored_as<machine::kv_record> : root<ValueRecord> {
  static std::size_t size_of(const machine::kv_record& v) { return 512 + v.is.value.size(); }
};
template <>
struct stored_as<machine::kv_text> : root<KvText> {
  static std::size_t size_of(const machine::kv_text& v) { return 512 + v.value.size(); }
};
template <>
struct stored_as<machine::kv_quotas> : root<KvQuotas> {};

}  // namespace coterie::wire::schema
