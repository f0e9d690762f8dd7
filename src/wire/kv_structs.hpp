// put() and get() of steps, pages and long values, as structs.hpp has them for all else. Private to src/wire.
#pragma once

#include "wire/coding.hpp"
#include "wire/kv_requests.hpp"
#include "wire/schemas/kv.capnp.h"

namespace coterie::wire::schema {

void put(KvCondition::Builder, const machine::kv_condition&);
machine::kv_condition get(KvCondition::Reader);
void put(KvOp::Builder, const machine::kv_op&);
machine::kv_op get(KvOp::Reader);
void put(KvStep::Builder, const machine::step_kv&);
machine::step_kv get(KvStep::Reader);
void put(KvStepped::Builder, const kv_stepped&);
kv_stepped get(KvStepped::Reader);
void put(KvPage::Builder, const page_kv&);
page_kv get(KvPage::Reader);
void put(KvText::Builder, const machine::kv_text&);
machine::kv_text get(KvText::Reader);

/// About how many bytes it takes.
std::size_t size_of(const machine::step_kv&);

}  // namespace coterie::wire::schema
