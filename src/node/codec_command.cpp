// The commands of the replicated services, as they stand in log entries.
#include "node/codecs.hpp"
// This comes last, because it names the types of all services.
#include "command.codec.h"

namespace coterie::wire {

namespace schema {
namespace {

std::size_t transaction_size(const machine::step_kv& v) {
  return v.size() + 24 * v.conditions.size() + 56 * v.ops.size() + 176 * v.additions();
}

/// About how many bytes it takes; rather too many.
std::size_t body_hint_of(const machine::command& v) {
  if (const auto* f = get_if<machine::finish_run>(&v.body)) return 512 + f->output.size();
  if (const auto* c = get_if<machine::change_kv>(&v.body))
    return (c->guard ? 512 : 192) + c->key.size() + (c->value ? c->value->size() : 0);
  if (const auto* s = get_if<machine::step_kv>(&v.body)) return 512 + transaction_size(*s);
  if (const auto* a = get_if<machine::queue_add>(&v.body)) return 192 + a->queue.size() + size_of(a->items);
  if (const auto* e = get_if<machine::queue_end>(&v.body)) return 512 + 48 * e->ends.size();
  if (const auto* l = get_if<machine::queue_load>(&v.body)) return 512 + 120 * l->cards.size();
  if (const auto* c = get_if<machine::queue_change>(&v.body)) return 512 + 256 * c->targets.size();
  const auto* append = get_if<machine::journal_append>(&v.body);
  if (!append) return 512;
  std::size_t n = 192 + append->journal.size() + append->key.size();
  for (const auto& item : append->items) n += 32 + item.type.size() + item.message.size();
  return n;
}

std::size_t hint_of(const machine::command& v) { return body_hint_of(v) + (v.body.client.session ? 64 : 0); }

}  // namespace

void put_alternative(Command::Builder b, const machine::close_session& v) {
  auto c = b.initCloseSession();
  c.setEpoch(v.epoch.value);
  c.setTellsBegun(v.begun.has_value());
  if (v.begun && !v.begun->empty()) set_each(c.initBegun(count(*v.begun)), *v.begun, std::identity());
}

machine::command_body get_custom(Command::Reader r) {
  require(r.isCloseSession(), "unknown command");
  const auto c = r.getCloseSession();
  machine::close_session v{session_epoch(c.getEpoch())};
  if (c.getTellsBegun()) v.begun = get_list(c.getBegun(), [](std::uint64_t fence) { return fence; });
  return v;
}

void put(Command::Builder b, const machine::command& v) {
  b.setSession(v.session.value);
  b.setSeq(v.seq.value);
  b.setAck(v.ack.value);
  b.setStamp(put_time(v.stamp));
  if (v.body.client.session) put(b.initClient(), v.body.client);
  visit_in(engine::all_commands(), v.body, [&](const auto& body) { put_alternative(b, body); });
}

machine::command get(Command::Reader r) {
  machine::command v{session_epoch(r.getSession()), request_seq(r.getSeq()), request_seq(r.getAck()),
                     get_time(r.getStamp()), get_alternative<machine::command_body>(r)};
  if (r.hasClient()) get(r.getClient(), v.body.client);
  return v;
}

}  // namespace schema

shared_bytes encode(const machine::command& v) {
  return build<schema::Command>(0, schema::hint_of(v), [&](schema::Command::Builder b) { schema::put(b, v); });
}

result<machine::command> decode_command(byte_view b) {
  return decode<schema::Command>(b, [](schema::Command::Reader r) { return schema::get(r); });
}

shared_bytes encode(std::span<const machine::command> list) {
  std::size_t size = 0;
  for (const auto& v : list) size += schema::hint_of(v);
  return build<schema::Commands>(0, size, [&](schema::Commands::Builder b) {
    put_list(b.initList(count(list)), list, [](auto to, const auto& v) { schema::put(to, v); });
  });
}

result<std::vector<machine::command>> decode_commands(byte_view b) {
  return decode<schema::Commands>(
      b, [](schema::Commands::Reader r) { return get_list(r.getList(), [](auto c) { return schema::get(c); }); },
      default_nesting + 1);
}

}  // namespace coterie::wire
