// Steps, pages and long values of the kv store.
#include "wire/structs.hpp"

namespace coterie::wire::schema {

std::size_t size_of(const machine::step_kv& v) { return bytes_of(v) + 24 * v.conditions.size() + 56 * v.ops.size(); }

void put(KvCondition::Builder b, const machine::kv_condition& v) {
  b.setKey(text(v.key));
  b.setRevision(v.revision);
}
machine::kv_condition get(KvCondition::Reader r) { return {get_name(r.getKey()), r.getRevision()}; }

void put(KvOp::Builder b, const machine::kv_op& v) {
  b.setWhat(as_enum<std::uint8_t>(v.what));
  b.setKey(text(v.key));
  if (!v.value.empty()) b.setValue(blob(v.value));
  b.setAmount(v.amount);
  b.setLasts(v.lasts.count());
  b.setEnds(v.ends);
}
machine::kv_op get(KvOp::Reader r) {
  return {get_enum(r.getWhat(), machine::kv_action::touch),
          get_name(r.getKey()),
          get_string(r.getValue()),
          r.getAmount(),
          get_duration(r.getLasts()),
          r.getEnds()};
}

void put(KvStep::Builder b, const machine::step_kv& v) {
  if (!v.conditions.empty()) put_list(b.initConditions(count(v.conditions)), v.conditions);
  put_list(b.initOps(count(v.ops)), v.ops);
  put_guard(b.initGuard(), v.guard);
}
machine::step_kv get(KvStep::Reader r) {
  return {get_list(r.getConditions()), get_list(r.getOps()), get_guard(r.getGuard())};
}

void put(KvStepped::Builder b, const kv_stepped& v) {
  b.setDone(v.done);
  b.setRevision(v.revision);
  b.setGives(v.gives);
  b.setMore(v.more);
}
kv_stepped get(KvStepped::Reader r) { return {r.getDone(), r.getRevision(), r.getGives(), r.getMore()}; }

void put(KvPage::Builder b, const page_kv& v) {
  b.setPrefix(text(v.prefix));
  b.setView(v.view);
  b.setAfter(text(v.part.after));
  b.setMost(v.part.max);
}
page_kv get(KvPage::Reader r) { return {get_name(r.getPrefix()), r.getView(), {get_name(r.getAfter()), r.getMost()}}; }

void put(KvText::Builder b, const machine::kv_text& v) {
  b.setKey(text(v.key));
  b.setValue(blob(v.value));
  b.setRevision(v.revision);
}
machine::kv_text get(KvText::Reader r) { return {get_text(r.getKey()), get_string(r.getValue()), r.getRevision()}; }

}  // namespace coterie::wire::schema
