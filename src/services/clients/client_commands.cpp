// The part of the state machine that executes commands for client sessions, and opens and ends those sessions.
#include <algorithm>

#include <fmt/format.h>

#include "services/clients/clients.hpp"
#include "services/journals/journals.hpp"
#include "services/locks/locks.hpp"
#include "services/queues/queues.hpp"
#include "services/tokens/tokens.hpp"
#include "services/transactions/types.hpp"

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
  if (const auto* add = get_if<queue_add>(&body)) return add->items.size() > 1;
  const auto* transaction = get_if<step_kv>(&body);
  return transaction != nullptr && transaction->additions() > 1;
}

std::size_t stored_ids(const session_record& s) {
  std::size_t n = 0;
  for (const auto& [seq, stored] : s.used) n += stored.ids.size();
  return n;
}

answer admit_for_client(const turn& t, const command_body& body) {
  if (const auto ok = t.state.allows(body); !ok) return refuse(ok.error().code, ok.error().message);
  const auto* acquire = get_if<lock_acquire>(&body);
  if (acquire == nullptr) return done();
  if (!t.who.takes_work(t.session))
    return refuse(errc::passive, "this instance is passive and cannot acquire locks: activate it first");
  if (locks_in(t.state).count_of(t.session) >= t.max.locks_per_client)
    return refuse(errc::limit,
                  fmt::format("this client holds or waits for {} locks, which is the limit", t.max.locks_per_client));
  if (acquire->needs_unused_grant() && caching_node(t.state, acquire->name))
    return refuse(errc::unavailable, "a node may only be caching this lock: retry the call");
  return done();
}

}  // namespace

// The node's own sequence number has been checked already. Several nodes may submit the same write of a client.
answer client_table::execute_for_client(turn& t, command_body& body) {
  const auto header = body.client;
  const auto* client = find(header);
  if (client == nullptr) return client_has_ended();
  t.session = header.session;
  t.seq = header.seq;
  acknowledge(t, header);
  if (holds_alternative<close_client>(body)) return t.state.execute(t, body);
  if (client->revoked) return client_has_ended();
  auto& s = *t.who.change(t.session);
  if (const auto used = s.used.find(t.seq); used != s.used.end() && t.max.bug != planted_bug::repeated_client_write) {
    t.stats.add("duplicates");
    return used->second;
  }
  if (t.seq <= s.acked)
    return refuse(errc::indeterminate,
                  fmt::format("write {} of this session was already acknowledged, so its result is no longer stored",
                              t.seq.value));
  const auto* add = get_if<queue_add>(&body);
  const auto ahead = t.seq.value - s.acked.value;
  if (ahead > t.max.used_per_client || (ahead > 1 && returns_many_ids(body) && stored_ids(s) >= t.max.items_per_add))
    return refuse(errc::timeout, "this session has too many unacknowledged writes: wait for the earlier ones");

  unconfirmed_key key{t.seq, {}, {}};
  auto result = admit_for_client(t, body);
  if (result.ok()) {
    if (add != nullptr && header.automatic_key) key = {t.seq, add->queue, request_key_of(*add)};
    result = t.state.execute(t, body);
  }
  // An answer with ids found some of the keys already there, so they belong to an earlier write.
  if (result.ok() && result.ids.empty() && !key.key.empty()) change(t.session).keys.push_back(std::move(key));
  if (result.code != errc::unavailable) s.used.emplace(t.seq, result);
  return result;
}

void client_table::acknowledge(turn& t, const client_header& header) {
  auto& s = *t.who.change(header.session);
  if (header.ack <= s.acked) return;
  s.acked = header.ack;
  s.used.erase(s.used.begin(), s.used.upper_bound(header.ack));
  if (find(header.session)->keys.empty()) return;
  std::erase_if(change(header.session).keys, [&](const unconfirmed_key& k) {
    if (k.seq > header.abandoned && k.seq <= header.ack)
      t.state.state<queue_table>().forget_request_key(k.queue, k.key);
    return k.seq <= header.ack;
  });
}

answer client_table::execute(turn& t, command_body& body) {
  return visit_in(commands(), body, [&](const auto& c) { return this->apply(t, c); });
}

answer client_table::apply(turn& t, const open_client& c) {
  if (const auto known = with_key(c.credential.key)) return done(known.value);
  if (auto no = no_room_for(c, t.max)) return *no;
  const auto& client = open(t, c);
  t.who.open({.epoch = client.epoch,
              .node = c.node,
              .boot = {},
              .ttl = c.ttl,
              .active = takes_work(client),
              .runners = {},
              .acked = {},
              .used = {},
              .places = c.job_concurrency,
              .is_client = true,
              .tags = c.tags});
  t.happened.emplace_back(client_changed{client.epoch, client.instance, client_change::opened});
  return done(client.epoch.value);
}

answer client_table::apply(turn& t, const close_client& c) {
  if (find(t.session) == nullptr) return client_has_ended();
  end_client(t, t.session, c.exited ? client_change::exited : client_change::closed, c.exited ? nullptr : &c.started);
  return done();
}

void client_table::end_client(turn& t, session_epoch epoch, client_change how,
                              const std::vector<std::uint64_t>* started) {
  t.happened.emplace_back(client_changed{epoch, find(epoch)->instance, how});
  end(t, epoch);
  t.state.end_session(t, {.epoch = epoch, .is_client = true, .started = started});
}

answer client_table::apply(turn& t, const update_client& c) {
  const auto epoch = t.session;
  const auto* client = find(epoch);
  if (client == nullptr) return client_has_ended();
  // Only a named session has shown that its token may act for the whole instance.
  if (c.passive && !client->named) change(epoch).passive = *c.passive;
  if (c.passive && client->named) {
    if (auto result = set_passive(t, {client->instance, *c.passive}); !result.ok()) return result;
  }
  if (c.paused) change(epoch).paused = *c.paused;
  refresh_activity(t, sessions_of(client->instance));
  return done();
}

answer client_table::apply(turn& t, const passivate_instance& c) {
  auto result = set_passive(t, c);
  refresh_activity(t, sessions_of(c.instance));
  return result;
}

answer client_table::apply(turn& t, const prune_instances& c) {
  const auto is_unused = [&](const instance_cursor& cursor) { return t.lived - cursor.used >= c.unused_for; };
  std::uint64_t count = 0;
  for (auto it = instances_.begin(); it != instances_.end();) {
    auto& [id, instance] = *it;
    const bool is_pruned = (c.application.empty() || id.application == c.application) && !instance.cursors.empty() &&
                           std::ranges::all_of(instance.cursors, is_unused) && !has_session(id);
    if (is_pruned) {
      ++count;
      instance.cursors.clear();
      changed_instances_.mark(id);
    }
    it = is_pruned && !instance.passive ? instances_.erase(it) : std::next(it);
  }
  return done(count);
}

answer client_table::apply(turn& t, const revoke_client& c) {
  if (find(c.epoch) == nullptr)
    return refuse(errc::not_found, fmt::format("there is no client session {}: see coterie instances", c.epoch.value));
  revoke(t, {c.epoch});
  return done();
}

std::vector<command_body> client_table::revocations_due(const machine& m, wall_time now, std::size_t max) const {
  std::vector<command_body> out;
  for (const auto& [id, token] : tokens_in(m).all())
    if (has_expired(token, now))
      for (const auto epoch : opened_with(credential_of(token)))
        if (!is_revoked(epoch) && out.size() < max) out.emplace_back(revoke_client{epoch});
  return out;
}

void client_table::revoke(turn& t, const std::vector<session_epoch>& epochs) {
  for (const auto epoch : epochs) {
    auto& client = change(epoch);
    if (std::exchange(client.revoked, true)) continue;
    t.who.change(epoch)->active = false;
    t.happened.emplace_back(client_changed{epoch, client.instance, client_change::revoked});
  }
  for (const auto epoch : epochs) t.state.notify_activity(t, epoch, false);
}

// All sessions change before any lock is passed on, so that none of them gets it.
void client_table::refresh_activity(turn& t, std::vector<session_epoch> epochs) {
  std::erase_if(epochs, [&](session_epoch e) { return t.who.session(e)->active == takes_work(*find(e)); });
  for (const auto epoch : epochs) {
    auto& s = *t.who.change(epoch);
    s.active = !s.active;
    t.happened.emplace_back(
        client_changed{epoch, find(epoch)->instance, s.active ? client_change::activated : client_change::passivated});
  }
  for (const auto epoch : epochs) t.state.notify_activity(t, epoch, t.who.session(epoch)->active);
}

answer client_table::apply(turn& t, const use_cursor& c) { return use(t, c, journals_in(t.state).find(c.journal)); }

answer client_table::apply(turn& t, const edit_cursor& c) { return edit(c, journals_in(t.state).find(c.journal)); }

}  // namespace coterie::machine
