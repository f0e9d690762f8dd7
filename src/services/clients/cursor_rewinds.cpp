#include "services/clients/cursor_rewinds.hpp"

#include <utility>

#include <fmt/format.h>

#include "services/clients/client_lists.hpp"
#include "services/clients/client_states.hpp"
#include "services/clients/clients.hpp"

namespace coterie::engine {
namespace {

// The records share the key space of the node's own cursors, because released versions refuse any other local key. No
// journal's name is empty, so the leading slash tells them apart. Only the instance's name can contain a slash.
bytes record_key(const cursor_rewinds::cursor_id& c) {
  return cursor_key(fmt::format("/{}/{}/{}/{}", c.journal, c.consumer, c.instance.application, c.instance.name));
}

cursor_rewinds::cursor_id parse_record_name(std::string_view name) {
  cursor_rewinds::cursor_id c;
  name.remove_prefix(1);
  for (auto* part : {&c.journal, &c.consumer, &c.instance.application}) {
    *part = name.substr(0, name.find('/'));
    name.remove_prefix(name.find('/') + 1);
  }
  c.instance.name = name;
  return c;
}

}  // namespace

cursor_rewinds::cursor_rewinds(kernel& k) : k_(k) {
  for (const auto& [name, stored] : k.initial.cursors)
    if (name.starts_with('/')) cursors_[parse_record_name(name)] = {stored.id, true};
}

bool cursor_rewinds::admit(call_id id, const machine::instance_id& instance) {
  if (instance.name == k_.opt.name) return true;
  k_.ctx.refuse(id, errc::unavailable,
                fmt::format("only the node '{}' knows whether its data directory has used this cursor: use that node",
                            instance.name));
  return false;
}

void cursor_rewinds::use(const admitted_call& c, machine::use_cursor command) {
  const auto standing = standing_of(c.client, *k_.replica);
  if (standing == client_standing::gone) return k_.ctx.reply(c.id, wire::client_gone{});
  if (standing == client_standing::unknown)
    return k_.ctx.refuse(c.id, errc::unavailable, "this node does not know the client session yet: retry the call");
  cursor_id id{clients_in(k_.replica->machine()).find(c.client)->instance, command.journal, command.consumer};
  if (!admit(c.id, id.instance)) return;
  const auto respond = [this, id = std::move(id), is_move = command.position.has_value()](const committed_write& w) {
    return on_used(id, is_move, {w.answer.value, w.answer.value2});
  };
  k_.submit(c, std::move(command), {respond});
}

wire::cursor_position cursor_rewinds::on_used(const cursor_id& id, bool is_move, wire::cursor_position stored) {
  if (!cursors_.contains(id)) {
    forget_expired();
    cursors_[id] = {position_of(id).position};
  }
  auto& cursor = cursors_.at(id);
  if (cursor.has_moved) return stored;
  if (!is_move) return position_of(id);
  cursor.has_moved = true;
  ++unsaved_;
  k_.disk.write({disk::put(disk::space::local, record_key(id), cursor_value({cursor.start}))}, true,
                [this] { on_saved(); });
  return stored;
}

void cursor_rewinds::get(call_id call, const cursor_id& id) {
  if (!admit(call, id.instance)) return;
  if (unsaved_ == 0) return k_.ctx.reply(call, position_of(id));
  readers_.emplace(call, id);
}

void cursor_rewinds::on_saved() {
  if (--unsaved_ != 0) return;
  for (const auto& [call, id] : std::exchange(readers_, {})) k_.ctx.reply(call, position_of(id));
}

wire::cursor_position cursor_rewinds::position_of(const cursor_id& id) const {
  const auto& m = k_.replica->machine();
  const auto known = cursors_.find(id);
  if (known != cursors_.end() && known->second.has_moved)
    return cursor_at(clients_in(m).position(id.instance, id.journal, id.consumer), id.journal, m);
  auto start = cursor_at(known == cursors_.end() ? std::nullopt : std::optional(known->second.start), id.journal, m);
  start.rewinding = true;
  return start;
}

// This bounds the table by the limits of the replicated cursors.
void cursor_rewinds::forget_expired() {
  const auto& clients = clients_in(k_.replica->machine());
  disk::batch erasures;
  std::erase_if(cursors_, [&](const auto& entry) {
    const auto& id = entry.first;
    if (clients.position(id.instance, id.journal, id.consumer)) return false;
    erasures.push_back(disk::erase(disk::space::local, record_key(id)));
    return true;
  });
  if (!erasures.empty()) k_.disk.write(std::move(erasures), false, nobody{});
}

}  // namespace coterie::engine
