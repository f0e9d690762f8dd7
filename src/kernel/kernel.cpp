#include "kernel/kernel.hpp"

#include <utility>

#include "kernel/leader/parts.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {

options completed(options o, bool has_cluster) {
  o.genesis.cluster = o.swim.cluster = o.cluster;
  o.genesis.name = o.name;
  o.genesis.seeds = o.seeds;
  o.genesis.advertise = o.advertise;
  o.genesis.bootstrap_single = o.bootstrap_single;
  o.genesis.expect = o.bootstrap_expect;
  o.genesis.has_cluster = has_cluster;
  if (!o.gossip_only)
    if (const auto list = swim::genesis::validate(o.genesis)) o.swim.seeds = swim::genesis::digest_of(*list);
  o.raft.bug = o.swim.bug = o.genesis.bug = o.limits.bug = o.bug;
  if (o.bug == planted_bug::underrated_drift) o.clock_rate_error = 0.009;
  o.raft.clock_rate_error = o.clock_rate_error;
  if (o.gossip_only)
    o.refuse_on_plugin_mismatch = o.start_passive = false;  // all that it has, each node has at any time
  return o;
}

context make_context(const options& o, const recovered_state& r, const times& now, std::uint64_t seed) {
  context c;
  c.opt = &o;
  c.self = r.self;
  c.boot = r.boot;
  c.cluster = r.acceptor.id;
  c.seeds = seed_addresses(o.seeds);
  c.now = now;
  c.random = rng(seed);
  c.start = c.random.next();
  c.recovered_end = r.log.last();
  return c;
}

swim::member_info self_info(const options& o, node_id id) {
  return {.id = id,
          .name = o.name,
          .at = o.advertise,
          .version = o.version,
          .protocol_min = first_level,
          .protocol_max = o.hold_level && !o.gossip_only ? base_level : o.level,  // levels::on_level() corrects it.
          .tags = o.tags};
}

std::size_t statement_size(const swim::statement& s) { return wire::encoded_size(s); }
std::size_t user_size(const swim::user_datum& d) { return wire::encoded_size(d); }

}  // namespace

result<void> check_tags(const options& o) {
  return swim::membership::check_tags(self_info(o, {}), o.swim, statement_size);
}

kernel::kernel(const options& o, recovered_state r, const times& now, std::uint64_t seed)
    : opt(completed(o, r.acceptor.committed.has_value())),
      initial(std::move(r)),
      ctx(make_context(opt, initial, now, seed)),
      members(self_info(opt, initial.self), initial.boot, opt.swim, statement_size, user_size, now, ctx.random.next()),
      leader(new leader_parts{*this}),
      leadership(leader->leadership) {
  if (!opt.gossip_only)
    genesis.emplace(initial.self, initial.boot, opt.genesis, initial.acceptor, now.steady, ctx.random.next());
}

kernel::~kernel() = default;

// After errc::not_found, a client drops to weaker guarantees. So a new cluster gets a moment to raise its level, and a
// quorum must confirm that this node is not merely behind.
result<void> kernel::level_for_call(feature_level needed, instant asked, bool& for_good) {
  auto ok = levels.has(needed, for_good);
  if (ok) return ok;
  if (!replica) return fail(errc::no_quorum, ok.error().message);
  if (!outbox::quorum_contact(&*replica, ctx.now.steady))
    return fail(errc::no_quorum, "no contact with a majority of the voters: nothing was done; see coterie status");
  if (level() < base_level)
    return fail(errc::timeout, "the cluster is still raising its feature level: nothing was done; try again");
  const auto waited = ctx.now.steady - asked;
  if (!for_good && waited >= 250ms && !levels.report().waits_for.empty()) {
    for_good = reads.is_younger_than(waited);
    if (!for_good) reads.refresh();
  }
  return for_good ? result<void>(fail(errc::not_found, ok.error().message, needed)) : ok;
}

result<void> kernel::level_for_clients(bool& for_good) const {
  auto ok = levels.has(base_level, for_good);
  for_good = for_good || !replica;  // The client tries another node.
  if (!opt.gossip_only) return ok;
  return fail(errc::not_found, "a node that runs with --gossip-only has neither client sessions nor cache leases");
}

void kernel::submit(const admitted_call& c, machine::command_body command, write_plan plan) {
  at_level(c, [this, id = c.id, body = for_caller(c, std::move(command)), plan = std::move(plan)](
                  duration left) mutable { submissions.submit(id, std::move(body), std::move(plan), left); });
}

void kernel::serve(const admitted_call& c, read_handler handler) {
  at_level(c, [this, id = c.id, deadline = c.deadline, handler = std::move(handler)](duration) mutable {
    reads.wait(id, deadline, std::move(handler));
  });
}

void kernel::serve(const admitted_call& c, const std::optional<wire::staleness>& stale, read_handler handler) {
  if (!stale) return serve(c, std::move(handler));
  if (!replica)
    return ctx.refuse(c.id, errc::unavailable,
                      healer ? message_of(healer->condition())
                             : "this node has not received the cluster state yet: see coterie status");
  if (level() < base_level)
    return ctx.refuse(
        c.id, errc::unavailable,
        "this node's data cannot be read until a quorum has raised its feature level: see coterie status");
  if (const auto as_of = reads.own_state(c.id, *stale)) handler({c.id, never, as_of});
}

}  // namespace coterie::engine
