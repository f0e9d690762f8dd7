// Implements wire/readable.hpp. It knows the commands of all services, but not when they are proposed.
#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "node/codecs.hpp"
#include "wire/readable.hpp"
// This comes last, because it names the types of all services.
#include "command.codec.h"

namespace coterie::wire {

result<std::vector<machine::command>> decode_proposal(byte_view payload) {
  if (payload.size() > max_entry_bytes)
    return fail_too_large(fmt::format("the request has {} bytes when encoded, at most {} are allowed: make it smaller",
                                      payload.size(), max_entry_bytes));
  auto commands = decode_commands(payload);
  if (commands || commands.error().code == errc::bad_name) return commands;
  return fail(errc::bad_argument, fmt::format("the request has a value that cannot be stored ({}): check its arguments",
                                              commands.error().message));
}

result<void> check_readable(const machine::command& c) {
  const auto decoded = decode_proposal(encode(std::span(&c, 1)).view());
  if (!decoded) return tl::unexpected(decoded.error());
  return {};
}

machine::command stand_in_for(const machine::command& c) {
  machine::command out{c.session, c.seq, c.ack, c.stamp, machine::lock_release{}};  // No lock has an empty name.
  out.body.client = c.body.client;
  return out;
}

result<machine::command> stand_in_for(byte_view b) {
  return decode<schema::Command>(b, [](schema::Command::Reader r) {
    machine::command c{session_epoch(r.getSession()), request_seq(r.getSeq()), request_seq(r.getAck()), {}, {}};
    if (r.hasClient()) schema::get(r.getClient(), c.body.client);
    return stand_in_for(c);
  });
}

result<void> check_not_replaced(const machine::command_body& body, const machine::answer& a,
                                const machine::limits& max) {
  if (a.code != errc::bad_name) return {};
  const machine::command original{{}, {}, {}, {}, body};
  if (auto ok = check_readable(original); !ok) return ok;
  if (!check(body, max) || a.text != check(stand_in_for(original).body, max).error().message) return {};
  // The command became unreadable only when the leader completed it.
  return fail(errc::bad_argument, "the leader could not store the request: see the leader's log for the reason");
}

std::string_view type_name_of(const machine::command_body& body) {
  return visit_in(engine::all_commands(), body, []<class T>(const T&) { return type_name<T>(); });
}

}  // namespace coterie::wire
