#include "node/new_cluster.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/big_endian.hpp"
#include "kernel/log/recovery.hpp"
#include "services/clients/clients.hpp"
#include "services/journals/id_ranges.hpp"
#include "services/tokens/tokens.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {

/// How far numbers go on: by more than any cluster gave in the time since the state was saved. Whoever is restored
/// later from the same state goes on from further.
struct distance_ahead {
  std::uint64_t least, a_millisecond;
  std::uint64_t in(std::chrono::milliseconds since) const {
    return least + a_millisecond * static_cast<std::uint64_t>(since.count());
  }
};
// Fences are 2^20 times as large, and many stores keep them as signed numbers.
constexpr distance_ahead entries{1ull << 32, 16};
// Many languages read numbers above 2^53 as others.
constexpr distance_ahead ids{1ull << 40, 1'000};
constexpr std::chrono::milliseconds longest = std::chrono::hours(24 * 365 * 10);  // a clock may be wrong

/// Returns no address unless the new cluster takes the place of a member, which would stop the old one.
std::vector<address> voters_to_check(const new_cluster& c, const machine::machine& state) {
  std::vector<address> voters;
  bool takes_place = false;
  for (const auto& [id, m] : state.members()) {
    if (m.removed) continue;
    const bool is_replaced = m.name == c.name && m.at == c.at;
    takes_place = takes_place || is_replaced;
    if (c.old_voters.empty() ? !is_replaced : std::ranges::count(c.old_voters, id) > 0) voters.push_back(m.at);
  }
  return takes_place ? voters : std::vector<address>();
}

}  // namespace

bool concerns_first_node(const machine::record& r) {
  return r.is_in<machine::kernel_records>() || holds_alternative<machine::client_record>(r) ||
         holds_alternative<machine::job_record>(r);
}

machine::restored_jobs lose_due_runs(const new_cluster& c, machine::machine& state, const calendar::zone_set* zones) {
  machine::restored_jobs jobs;
  state.change_saved_state(c.now,
                           [&](machine::turn& t) { jobs = state.state<machine::job_table>().lose_due_runs(t, zones); });
  return jobs;
}

disk::batch first_node(const new_cluster& c, const machine::machine& state) {
  using disk::put;
  using disk::space;
  swim::genesis_record founded;
  founded.cluster = c.cluster;
  founded.digest = swim::genesis::digest_of({c.at});
  founded.nonce = c.nonce;
  founded.seeds = {{c.self, c.name, c.at, {}}};
  founded.voters = {c.self};
  swim::acceptor_state acceptor;
  acceptor.id = founded.id();
  acceptor.committed = founded;
  auto globals = state.globals();
  const auto since = std::clamp(c.now - globals.last_stamp, std::chrono::milliseconds(0), longest);
  const bool ahead = c.bug != planted_bug::old_numbers;
  raft::snapshot_meta base{c.index + (ahead ? entries.in(since) : 0), c.term, {}};
  base.conf.voters = {c.self};

  disk::batch b{put(space::meta, to_bytes("identity"), to_bytes(c.self.str())),
                put(space::meta, to_bytes("boot_epoch"), big_endian(1)),
                put(space::meta, to_bytes("acceptor"), wire::encode(acceptor)),
                put(space::meta, log_meta_key("hard_state"), wire::encode(raft::hard_state{c.term, {}})),
                put(space::meta, log_meta_key("log_base"), wire::encode(base, hash128_value{})),
                put(space::meta, log_meta_key("applied"), big_endian(base.index.value))};
  const auto keep = [&](const machine::record& r) {
    b.push_back(put(space::state, machine::key_of(r), wire::encode(r)));
  };
  b.push_back(keep_old_voters(voters_to_check(c, state)));
  ++globals.view;
  globals.level = newest_level;
  globals.keys_tracked_since = base.index;
  if (ahead) {
    machine::skip_lost_ids(globals, ids.in(since));
    globals.revision += ids.in(since);
    globals.last_entry_id += ids.in(since);
  }
  keep(globals);
  if (auto format = format_of(globals.level)) b.push_back(std::move(*format));
  for (auto [id, m] : state.members()) {
    if (!std::exchange(m.removed, true)) m.view_removed = globals.view;
    keep(m);
  }
  // A client must not continue with holds and sequence numbers that the restored state does not know.
  for (auto [epoch, client] : clients_in(state).all()) {
    client.revoked = true;
    keep(client);
  }
  for (auto [epoch, s] : state.client_sessions()) {
    s.active = false;
    keep(s);
  }
  for (auto [id, token] : tokens_in(state).all())
    if (start_lifetime(token, c.now)) keep(token);
  keep(machine::member_record{
      .id = c.self, .name = c.name, .at = c.at, .view_joined = globals.view, .level = globals.level});
  return b;
}

}  // namespace coterie::engine
