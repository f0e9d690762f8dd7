// The part of the state machine that executes commands for client sessions, and opens and ends those sessions.
#include <algorithm>

#include <fmt/format.h>

#include "machine/machine.hpp"

namespace coterie::machine {
namespace {

answer client_has_ended() { return refuse(errc::closed, "the client session has ended"); }

bool takes_work(const client_record& c) { return !c.passive && !c.paused && !c.revoked; }

/// Returns the key that the add's request carried, or an empty one if the items have keys of the caller's own.
std::string request_key_of(const queue_add& add) {
  const auto& first = add.items.front().key;
  if (add.items.size() == 1) return first;
  const auto key = first.substr(0, first.rfind('/'));
  for (std::size_t i = 0; i < add.items.size(); ++i)
    if (add.items[i].key != fmt::format("{}/{}", key, i)) return {};
  return key;
}

bool returns_many_ids(const command_body& body) {
  if (const auto* add = std::get_if<queue_add>(&body)) return add->items.size() > 1;
  const auto* transaction = std::get_if<step_kv>(&body);
  return transaction != nullptr && transaction->additions() > 1;
}

std::size_t stored_ids(const session_record& s) {
  std::size_t n = 0;
  for (const auto& [seq, stored] : s.used) n += stored.ids.size();
  return n;
}

}  // namespace

// The node's own sequence number has been checked already. Several nodes may submit the same write of a client.
answer machine::execute_for_client(turn& t, command_body&& body) {
  const auto header = body.client;
  const auto* client = clients_.find(header);
  if (client == nullptr) return client_has_ended();
  t.session = header.session;
  t.seq = header.seq;
  acknowledge(header);
  if (std::holds_alternative<close_client>(body)) return execute(t, std::move(body));
  if (client->revoked) return client_has_ended();
  auto& s = *registry_.change(t.session);
  if (const auto used = s.used.find(t.seq); used != s.used.end() && max_.bug != planted_bug::repeated_client_write) {
    stats_.add("duplicates");
    return used->second;
  }
  if (t.seq <= s.acked)
    return refuse(errc::indeterminate,
                  fmt::format("write {} of this session was already acknowledged, so its result is no longer stored",
                              t.seq.value));
  const auto* add = std::get_if<queue_add>(&body);
  const auto ahead = t.seq.value - s.acked.value;
  if (ahead > max_.used_per_client || (ahead > 1 && returns_many_ids(body) && stored_ids(s) >= max_.items_per_add))
    return refuse(errc::timeout, "this session has too many unacknowledged writes: wait for the earlier ones");

  unconfirmed_key key{t.seq, {}, {}};
  auto result = admit_for_client(t, body);
  if (result.ok()) {
    if (add != nullptr && header.automatic_key) key = {t.seq, add->queue, request_key_of(*add)};
    result = execute(t, std::move(body));
  }
  // An answer with ids found some of the keys already there, so they belong to an earlier write.
  if (result.ok() && result.ids.empty() && !key.key.empty()) clients_.change(t.session).keys.push_back(std::move(key));
  if (result.code != errc::unavailable) s.used.emplace(t.seq, result);
  return result;
}

void machine::acknowledge(const client_header& header) {
  auto& s = *registry_.change(header.session);
  if (header.ack <= s.acked) return;
  s.acked = header.ack;
  s.used.erase(s.used.begin(), s.used.upper_bound(header.ack));
  if (clients_.find(header.session)->keys.empty()) return;
  std::erase_if(clients_.change(header.session).keys, [&](const unconfirmed_key& k) {
    if (k.seq > header.abandoned && k.seq <= header.ack) queues_.forget_request_key(k.queue, k.key);
    return k.seq <= header.ack;
  });
}

answer machine::admit_for_client(const turn& t, const command_body& body) const {
  if (const auto ok = allows(body); !ok) return refuse(ok.error().code, ok.error().message);
  const auto* acquire = std::get_if<lock_acquire>(&body);
  if (acquire == nullptr) return done();
  if (!registry_.takes_work(t.session))
    return refuse(errc::passive, "this instance is passive and cannot acquire locks: activate it first");
  if (locks_.count_of(t.session) >= max_.locks_per_client)
    return refuse(errc::limit,
                  fmt::format("this client holds or waits for {} locks, which is the limit", max_.locks_per_client));
  if (acquire->needs_unused_grant() && caching_node(acquire->name))
    return refuse(errc::unavailable, "a node may only be caching this lock: retry the call");
  return done();
}

node_id machine::caching_node(std::string_view lock) const {
  const auto l = locks().find(lock);
  const auto* s = l != locks().end() && l->second.holder ? session(l->second.holder->session) : nullptr;
  return s != nullptr && !s->is_client ? s->node : node_id();
}

answer machine::execute(turn& t, const open_client& c) {
  if (const auto known = clients_.with_key(c.credential.key)) return done(known.value);
  if (auto no = clients_.no_room_for(c, max_)) return *no;
  const auto& client = clients_.open(t, c);
  registry_.open(t, c, takes_work(client));
  t.happened.emplace_back(client_changed{client.epoch, client.instance, client_change::opened});
  return done(client.epoch.value);
}

answer machine::execute(turn& t, const close_client& c) {
  if (clients_.find(t.session) == nullptr) return client_has_ended();
  end_client(t, t.session, c.exited ? client_change::exited : client_change::closed, c.exited ? nullptr : &c.started);
  return done();
}

void machine::end_client(turn& t, session_epoch epoch, client_change how, const std::vector<std::uint64_t>* started) {
  t.happened.emplace_back(client_changed{epoch, clients_.find(epoch)->instance, how, session(epoch)->runners});
  clients_.end(t, epoch);
  registry_.end(t, epoch, true);
  free(t, epoch, true);
  jobs_.end_session(t, epoch, outcome::lost, started);
  t.session = epoch;
  queues_.end_client(t, started, registry_);
}

answer machine::execute(turn& t, const update_client& c) {
  const auto epoch = t.session;
  const auto* client = clients_.find(epoch);
  if (client == nullptr) return client_has_ended();
  // Only a named session has shown that its token may act for the whole instance.
  if (c.passive && !client->named) clients_.change(epoch).passive = *c.passive;
  if (c.passive && client->named) {
    if (auto result = clients_.set_passive(t, {client->instance, *c.passive}); !result.ok()) return result;
  }
  if (c.paused) clients_.change(epoch).paused = *c.paused;
  refresh_activity(t, clients_.sessions_of(client->instance));
  return done();
}

answer machine::execute(turn& t, const passivate_instance& c) {
  auto result = clients_.set_passive(t, c);
  refresh_activity(t, clients_.sessions_of(c.instance));
  return result;
}

answer machine::execute(turn& t, const revoke_client& c) {
  if (clients_.find(c.epoch) == nullptr)
    return refuse(errc::not_found, fmt::format("there is no client session {}: see coterie instances", c.epoch.value));
  revoke(t, {c.epoch});
  return done();
}

// The state does not record which names a session's holdings were authorized under, so all of its sessions end.
answer machine::add(turn& t, const token_add& c) {
  const auto known = tokens().find(c.token.id);
  if (known != tokens().end() && known->second.hash == c.token.hash && narrows(known->second, c.token) &&
      globals_.level >= level_with::token_revocation && max_.bug != planted_bug::surviving_session)
    revoke(t, clients_.opened_with(known->second));
  return tokens_.add(t, c);
}

answer machine::remove(turn& t, const token_remove& c) {
  if (const auto token = tokens().find(c.id); token != tokens().end()) revoke(t, clients_.opened_with(token->second));
  return tokens_.remove(t, c);
}

std::vector<session_epoch> machine::sessions_of_expired_tokens(wall_time now) const {
  std::vector<session_epoch> out;
  for (const auto& [id, token] : tokens())
    if (has_expired(token, now))
      for (const auto epoch : clients_.opened_with(token))
        if (!clients_.find(epoch)->revoked) out.push_back(epoch);
  return out;
}

void machine::revoke(turn& t, const std::vector<session_epoch>& epochs) {
  for (const auto epoch : epochs) {
    auto& client = clients_.change(epoch);
    if (std::exchange(client.revoked, true)) continue;
    registry_.change(epoch)->active = false;
    t.happened.emplace_back(client_changed{epoch, client.instance, client_change::revoked, session(epoch)->runners});
  }
  for (const auto epoch : epochs) locks_.drop_waiters(t, epoch, registry_);
}

// All sessions change before any lock is passed on, so that none of them gets it.
void machine::refresh_activity(turn& t, std::vector<session_epoch> epochs) {
  std::erase_if(epochs, [&](session_epoch e) { return session(e)->active == takes_work(*clients_.find(e)); });
  for (const auto epoch : epochs) {
    auto& s = *registry_.change(epoch);
    s.active = !s.active;
    t.happened.emplace_back(client_changed{epoch, clients_.find(epoch)->instance,
                                           s.active ? client_change::activated : client_change::passivated, s.runners});
  }
  for (const auto epoch : epochs)
    session(epoch)->active ? queues_.on_active(t, epoch, registry_) : locks_.drop_waiters(t, epoch, registry_);
}

answer machine::execute(turn& t, const use_cursor& c) {
  const auto journal = journals().find(c.journal);
  return clients_.use(t, c, journal == journals().end() ? nullptr : &journal->second);
}

}  // namespace coterie::machine
