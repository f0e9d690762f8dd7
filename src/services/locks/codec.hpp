// The codecs of locks that tools/codecs does not generate, and the schema of each record.
#pragma once

#include "locks.codec.h"
#include "services/locks/types.hpp"
#include "wire/structs.hpp"

namespace coterie::wire::schema {

void put(LockRecord::Builder, const machine::lock_record&);
machine::lock_record get(LockRecord::Reader);

template <>
struct stored_as<machine::lock_record> : root<LockRecord> {};

}  // namespace coterie::wire::schema
