#include "services/clients/clients.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/hash.hpp"

namespace coterie::machine {
namespace {

template <class Instance>
auto* cursor_in(Instance& instance, std::string_view journal, std::string_view consumer) {
  const auto it = std::ranges::find_if(
      instance.cursors, [&](const instance_cursor& c) { return c.journal == journal && c.consumer == consumer; });
  return it == instance.cursors.end() ? nullptr : &*it;
}

bool has_lapsed(const instance_cursor& c, wall_time lived, const limits& max) {
  return !c.holder && c.used + max.cursor_keep < lived;
}

answer too_many_instances(const limits& max) {
  return refuse(errc::limit,
                fmt::format("{} named instances are passive or have journal cursors, which is the limit: "
                            "run coterie instance prune, reuse instance names, or wait until unused cursors expire",
                            max.instances));
}

}  // namespace

const char* to_string(client_change c) {
  switch (c) {
    case client_change::opened:
      return "opened";
    case client_change::activated:
      return "activated";
    case client_change::passivated:
      return "passivated";
    case client_change::revoked:
      return "revoked";
    case client_change::closed:
      return "closed";
    case client_change::exited:
      return "exited";
    case client_change::expired:
      return "expired";
  }
  return "?";
}

// ---- sessions ------------------------------------------------------------------------------------------------------

const client_record* client_table::find(session_epoch epoch) const {
  const auto it = clients_.find(epoch);
  return it == clients_.end() ? nullptr : &it->second;
}

// A client may fail over between a local socket, where it has no token, and the port of another node.
const client_record* client_table::find(const client_header& header) const {
  const auto* c = find(header.session);
  if (c == nullptr || c->credential.key != header.credential.key) return nullptr;
  const auto opener = c->credential.token, caller = header.credential.token;
  return opener == caller || opener == 0 || caller == 0 ? c : nullptr;
}

session_epoch client_table::with_key(std::uint64_t key) const {
  const auto it = by_key_.find(key);
  return it == by_key_.end() ? session_epoch() : it->second;
}

std::vector<session_epoch> client_table::sessions_of(const instance_id& id) const {
  std::vector<session_epoch> out;
  for (auto it = by_instance_.lower_bound({id, {}}); it != by_instance_.end() && it->first == id; ++it)
    out.push_back(it->second);
  return out;
}

bool client_table::has_session(const instance_id& id) const {
  const auto it = by_instance_.lower_bound({id, {}});
  return it != by_instance_.end() && it->first == id;
}

bool client_table::is_revoked(session_epoch epoch) const {
  const auto* client = find(epoch);
  return client != nullptr && client->revoked;
}

std::string client_table::name_of(session_epoch epoch) const {
  const auto& instance = clients_.at(epoch).instance;
  return instance.application + '/' + instance.name;
}

std::vector<session_epoch> client_table::opened_with(std::uint64_t credential) const {
  std::vector<session_epoch> out;
  if (!count_by_token_.contains(credential)) return out;
  for (const auto& [epoch, client] : clients_)
    if (client.credential.token == credential) out.push_back(epoch);
  return out;
}

std::optional<answer> client_table::no_room_for(const open_client& c, const limits& max) const {
  const auto own = count_by_token_.find(c.credential.token);
  const bool is_full = clients_.size() >= max.clients;
  if (!is_full && (own == count_by_token_.end() || own->second < max.clients_per_token)) return std::nullopt;
  return refuse(errc::limit,
                fmt::format("{} has {} client sessions, which is the limit: close unused clients, or "
                            "wait until their sessions expire",
                            is_full ? "the cluster" : "this caller", is_full ? max.clients : max.clients_per_token));
}

bool client_table::is_passive(const instance_id& id) const {
  const auto known = instances_.find(id);
  return known != instances_.end() && known->second.passive;
}

const client_record& client_table::open(const turn& t, const open_client& c) {
  const session_epoch epoch(t.index.value);
  const bool passive = is_passive(c.instance);
  restore(client_record{epoch, c.credential, c.instance, c.endpoint, t.stamp, c.named, passive, c.paused});
  changed_.added(epoch);
  return clients_.at(epoch);
}

client_record& client_table::change(session_epoch epoch) {
  changed_.changed(epoch);
  return clients_.at(epoch);
}

void client_table::end(const turn& t, session_epoch epoch) {
  const auto ended = clients_.extract(epoch);
  const auto& c = ended.mapped();
  by_key_.erase(c.credential.key);
  by_instance_.erase({c.instance, epoch});
  if (--count_by_token_[c.credential.token] == 0) count_by_token_.erase(c.credential.token);
  changed_.removed(epoch);
  const auto instance = instances_.find(c.instance);
  if (instance == instances_.end()) return;
  for (auto& cursor : instance->second.cursors) {
    if (cursor.holder != epoch) continue;
    cursor.holder = {};
    cursor.used = t.lived;
    changed_instances_.mark(c.instance);
  }
}

// ---- instances -----------------------------------------------------------------------------------------------------

// Cursors expire only when their room is needed, so the cleanup takes no log entries.
std::size_t client_table::most_sessions_of_a_token() const {
  std::size_t most = 0;
  for (const auto& entry : count_by_token_) most = std::max(most, entry.second);
  return most;
}

std::size_t client_table::instances_in_use(wall_time lived, const limits& max) const {
  const auto is_unused = [&](const instance_cursor& c) { return has_lapsed(c, lived, max); };
  return static_cast<std::size_t>(std::ranges::count_if(instances_, [&](const auto& entry) {
    return entry.second.passive || !std::ranges::all_of(entry.second.cursors, is_unused);
  }));
}

void client_table::expire_cursors(const turn& t) {
  const auto is_unused = [&](const instance_cursor& c) { return has_lapsed(c, t.lived, t.max); };
  for (auto it = instances_.begin(); it != instances_.end();) {
    const bool has_shrunk = std::erase_if(it->second.cursors, is_unused) != 0;
    const bool is_empty = it->second.cursors.empty() && !it->second.passive;
    if (has_shrunk || is_empty) changed_instances_.mark(it->first);
    it = is_empty ? instances_.erase(it) : std::next(it);
  }
}

instance_record* client_table::find_or_add(const turn& t, const instance_id& id) {
  const auto known = instances_.find(id);
  if (known == instances_.end() ? instances_.size() >= t.max.instances
                                : known->second.cursors.size() >= t.max.cursors_per_instance)
    expire_cursors(t);
  if (!instances_.contains(id) && instances_.size() >= t.max.instances) return nullptr;
  changed_instances_.mark(id);
  return &instances_.try_emplace(id, instance_record{id}).first->second;
}

answer client_table::set_passive(const turn& t, const passivate_instance& c) {
  const auto sessions = sessions_of(c.instance);
  const bool is_stored = instances_.contains(c.instance);
  if (sessions.empty() && !is_stored)
    return refuse(errc::not_found, fmt::format("there is no instance '{}/{}': see coterie instances",
                                               c.instance.application, c.instance.name));
  if (is_stored || (c.passive && std::ranges::any_of(sessions, [&](session_epoch e) { return find(e)->named; }))) {
    auto* instance = find_or_add(t, c.instance);
    if (instance == nullptr) return too_many_instances(t.max);
    instance->passive = c.passive;
  }
  for (const auto epoch : sessions) change(epoch).passive = c.passive;
  return done();
}

std::optional<std::uint64_t> client_table::position(const instance_id& id, std::string_view journal,
                                                    std::string_view consumer) const {
  const auto it = instances_.find(id);
  const auto* cursor = it == instances_.end() ? nullptr : cursor_in(it->second, journal, consumer);
  return cursor == nullptr ? std::nullopt : std::optional(cursor->position);
}

answer client_table::use(const turn& t, const use_cursor& c, const journal_record* journal) {
  const auto* client = find(t.session);
  if (client == nullptr || !client->named)
    return refuse(errc::bad_argument, "only a named instance has journal cursors: set COTERIE_INSTANCE");
  const auto known = instances_.find(client->instance);
  auto* cursor = known == instances_.end() ? nullptr : cursor_in(known->second, c.journal, c.consumer);
  if (c.position && (cursor == nullptr || cursor->holder != t.session))
    return refuse(errc::lock_lost,
                  fmt::format("this session does not hold the cursor of the journal '{}': take it first", c.journal));
  if (cursor == nullptr) {
    auto* instance = find_or_add(t, client->instance);
    if (instance == nullptr) return too_many_instances(t.max);
    if (instance->cursors.size() >= t.max.cursors_per_instance)
      return refuse(errc::limit, fmt::format("this instance has {} journal cursors, which is the limit: use fewer "
                                             "consumer names, or wait until unused cursors expire",
                                             instance->cursors.size()));
    cursor = &instance->cursors.emplace_back(instance_cursor{c.journal, c.consumer});
    if (journal != nullptr && t.level >= level_with::retained_cursor_start &&
        t.max.bug != planted_bug::cursor_from_zero)
      cursor->position = journal->trimmed;
  }
  if (cursor->holder && cursor->holder != t.session)
    return refuse(errc::held, fmt::format("another process of the instance '{}' is processing the journal '{}'",
                                          client->instance.name, c.journal));
  if (c.position) cursor->position = std::min(*c.position, journal != nullptr ? journal->last : 0);
  cursor->holder = c.release ? session_epoch() : t.session;
  cursor->used = t.lived;
  changed_instances_.mark(client->instance);
  return done(cursor->position, journal != nullptr ? journal->trimmed_for(cursor->position) : 0);
}

answer client_table::edit(const edit_cursor& c, const journal_record* journal) {
  const auto known = instances_.find(c.instance);
  auto* cursor = known == instances_.end() ? nullptr : cursor_in(known->second, c.journal, c.consumer);
  if (cursor == nullptr)
    return refuse(errc::not_found,
                  fmt::format("the instance '{}/{}' has no such cursor: see coterie journal consumers {}",
                              c.instance.application, c.instance.name, c.journal));
  if (cursor->holder)
    return refuse(errc::held, fmt::format("the instance '{}/{}' is processing the journal '{}' in session {}: stop its "
                                          "consumer first, or wait until that session ends",
                                          c.instance.application, c.instance.name, c.journal, cursor->holder.value));
  changed_instances_.mark(c.instance);
  if (c.what == cursor_edit::skip_gap) {
    if (journal != nullptr) cursor->position = std::max(cursor->position, journal->trimmed_for(cursor->position));
    return done();
  }
  auto& cursors = known->second.cursors;
  cursors.erase(cursors.begin() + (cursor - cursors.data()));
  if (cursors.empty() && !known->second.passive) instances_.erase(known);
  return done();
}

// ---- storage -------------------------------------------------------------------------------------------------------

void client_table::restore(const client_record& r) {
  if (!clients_.emplace(r.epoch, r).second) return;
  by_key_[r.credential.key] = r.epoch;
  ++count_by_token_[r.credential.token];
  by_instance_.emplace(r.instance, r.epoch);
}

void client_table::collect(std::vector<write>& out) {
  changed_.drain([&](session_epoch epoch) {
    if (const auto* c = find(epoch)) return void(out.emplace_back(put{*c}));
    out.emplace_back(erase{key_of(client_record{epoch})});
  });
  changed_instances_.drain([&](const instance_id& id) {
    if (const auto it = instances_.find(id); it != instances_.end()) return void(out.emplace_back(put{it->second}));
    out.emplace_back(erase{key_of(instance_record{id})});
  });
}

void client_table::load(const machine&, const record& r) {
  visit_in(records(), r, [&](const auto& x) { this->restore(x); });
}

void add_fields(digest_builder& d, const client_record& r) {
  d.add('c', r.epoch, r.credential.key, r.credential.token, r.instance.application, r.instance.name, r.endpoint,
        r.opened, r.named, r.passive, r.paused, r.revoked);
  for (const auto& k : r.keys) d.add(k.seq, k.queue, k.key);
}

void add_fields(digest_builder& d, const instance_record& r) {
  d.add('i', r.id.application, r.id.name, r.passive);
  for (const auto& c : r.cursors) d.add(c.journal, c.consumer, c.position, c.holder, c.used);
}

void client_table::add_to(digest_builder& d) const {
  for (const auto& [epoch, c] : clients_) d.add(c);
  for (const auto& [id, instance] : instances_) d.add(instance);
}

}  // namespace coterie::machine
