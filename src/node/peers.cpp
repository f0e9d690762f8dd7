// What other nodes say, each message to the part that it is for, and the cluster that comes of it.
#include <algorithm>
#include <bit>
#include <utility>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "node/node.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t mesh_size = 32;  // up to this many members everybody keeps a stream to everybody
constexpr std::size_t max_unanswered = 16;
}  // namespace

void node::on_stream_down(const stream_down& e) {
  if (link_checks.take(e)) return;
  const auto down = links.on_down(e);
  if (!down.who || down.who == ctx.self) return;
  if (down.refused) members.on_refused(down.who, ctx.now);
  if (!down.last) return;
  if (genesis) genesis->on_stream_down(down.who, ctx.now.steady);
  if (replica) replica->on_unreachable(down.who, down.refused);
  if (down.refused) leader->leadership.on_refused(down.who);
  // A process that is gone refuses at once: the sooner it is asked, the sooner that is known.
  if (!down.refused) links.keep({down.who});
}

void node::on_seed_resolved(const seed_resolved& e) {
  ctx.seeds.on_resolved(e.seed, e.several);
  if (!genesis) return;
  for (const auto& added : genesis->on_addresses(ctx.seeds.all(), ctx.now.steady)) links.close_to(added);
}

void node::on_refused(const address& to) {
  for (const auto& m : members.everybody())
    if (m.info.at == to && m.info.id != ctx.self) return members.on_refused(m.info.id, ctx.now);
}

void node::on_datagram(const datagram_in& e) {
  if (clones.quarantined()) return;
  auto d = wire::decode_datagram(e.data);
  if (!d) return ctx.stats.add("datagram.undecodable");
  members.on_datagram(e.from, *d, ctx.now);
}

void node::on_frame(const frame_in& f) {
  if (link_checks.take(f) || !links.heard(f.id)) return;
  auto e = wire::decode_peer(f.body);
  // Newer versions send what is new to nodes that know it. Should one not, the rest of what it says still counts.
  if (!e && e.error().code == errc::unavailable) return ctx.stats.add("frame.unknown");
  if (!e) {
    ctx.stats.add("frame.undecodable");
    // The sender repeats the frame, so only every doubling of the count is logged.
    if (const auto from = links.owner(f.id); from && std::has_single_bit(ctx.stats.get("frame.undecodable")))
      ctx.log(log_level::warn, fmt::format("a frame from {} was refused, and its connection closed: {} ({} bytes)",
                                           names.of(*from), e.error().message, f.body.size()));
    return links.hang_up(f.id);
  }
  if (e->cluster && ctx.cluster && e->cluster != ctx.cluster) {
    ctx.stats.add("frame.other_cluster");
    if (!holds_alternative<swim::hello>(e->body)) return links.hang_up(f.id);
  }
  if (const auto* h = get_if<swim::hello>(&e->body)) return hellos.on_hello(f.id, *h);
  const auto from = links.owner(f.id);
  if (!from) {
    if (holds_alternative<wire::link_check>(e->body)) return links.send_on(f.id, wire::link_check{});
    if (holds_alternative<wire::join_answer>(e->body) && clones.on_claim(f.id)) return;
    ctx.stats.add("frame.before_hello");
    return links.hang_up(f.id);
  }
  if (hellos.hears(*from, e->body))
    on_peer(*from, std::move(e->body));
  else
    ctx.stats.add("frame.other_scope");
}

void node::on_peer(node_id from, wire::peer_message what) {
  if (what.is_in<wire::kernel_messages>()) return on_kernel_message(from, what);
  if (holds_alternative<wire::services_question>(what)) return overview.on_question(from);
  if (auto* m = get_if<wire::services_report>(&what)) return overview.on_report(from, std::move(*m));
  each_service(*this, [&]<class Service>(Service& service) {
    if (what.is_in<typename Service::messages>()) service.on_peer(from, what);
  });
}

void node::on_kernel_message(node_id from, wire::peer_message& what) {
  auto* log = replica && !ctx.abstains() ? &*replica : nullptr;
  visit_in(wire::kernel_messages(), what,
           overloaded{
               [](const swim::hello&) {},       // on_frame
               [](const wire::link_check&) {},  // on_frame
               [&](const swim::genesis_message& m) {
                 if (genesis) genesis->on_message(m, ctx.now.steady);
               },
               [&](const swim::push_pull& m) {
                 if (m.from == from) members.on_push_pull(m, ctx.now);
               },
               [&](const swim::stream_ping& m) { members.on_stream_ping(from, m, ctx.now); },
               [&](const swim::stream_ack& m) {
                 if (m.from == from && !hellos.take(m)) members.on_stream_ack(m, ctx.now);
               },
               [&](const wire::join_request& m) { leader->joining.on_request(from, m); },
               [&](const wire::join_answer& m) { leader->joining.on_answer(m); },
               [&](const wire::hand_over& m) { leader->executor.on_request(m.to); },
               [&](const wire::site_report& m) { leader->monitor.on_report(from, m); },
               [&](const wire::gate_question& m) { leader->stop_check.on_question(from, m); },
               [&](const wire::gate_report& m) { leader->stop_check.on_report(m); },
               [&](wire::gate_probe& m) { leader->stop_check.on_probe(std::move(m)); },
               // The log
               [&](const raft::message& m) {
                 if (log && m.from == from && m.to == ctx.self) on_raft(from, m);
               },
               [&](const wire::forward& m) {
                 if (log) forwards.on_forward(from, m);
               },
               [&](const wire::forward_refused& m) {
                 if (log) forwards.on_refused(m);
               },
               [&](const wire::fetch& m) { relay.on_fetch(from, m, log); },
               [&](const wire::fetched& m) {
                 if (healer) healer->on_fetched(from, m);
                 if (log) relay.on_fetched(from, m, *log);
               },
               [&](const wire::snapshot_chunk& m) {
                 if (healer) healer->on_chunk(from, m);
                 if (!log) return;
                 log->on_chunk(from, m, relay.expects_state(from));
                 relay.on_chunk(from);
               },
               [&](const wire::snapshot_ack& m) {
                 if (log) log->on_chunk_ack(from, m);
               },
               // Sessions
               [&](const wire::keepalives& m) {
                 if (!leader->leadership.leading()) return relay.on_keepalives(from, m, log);
                 for (const auto& k : m.list) leader->leadership.on_keepalive(from, k);
               },
               [&](const wire::keepalive_acks& m) {
                 for (const auto& a : relay.on_keepalive_acks(m)) on_keepalive_ack(a);
               },
               // Keys and plugins
               [&](wire::key_order& m) { key_changes.on_order(from, std::move(m)); },
               [&](const wire::key_report& m) { key_changes.on_report(from, m); },
               [&](const wire::plugins_question&) { plugins.on_question(from); },
               [&](wire::plugins_report& m) { plugins.on_report(std::move(m)); },
           });
}

// Reads of nodes that take this one for their parent, or for the leader, go on to whoever leads; the answers come back.
void node::on_raft(node_id from, const raft::message& m) {
  const bool leads = replica->core().current_role() == raft::role::leader;
  if (const auto* r = std::get_if<raft::read_request>(&m.body); r != nullptr && !leads)
    return relay_up.read(from, r->id);
  if (const auto* a = std::get_if<raft::read_response>(&m.body); a != nullptr && relay_up.on_answer(from, *a)) return;
  replica->on_message(m);
}

// ---- formation -----------------------------------------------------------------------------------------------------

bool node::settle_genesis() {
  if (!genesis) return false;
  for (auto& l : genesis->take_log()) ctx.emit(std::move(l));
  auto actions = genesis->take();
  for (auto& a : actions) {
    std::visit(overloaded{
                   [&](const swim::gen_dial& x) { links.dial(x.to, 200ms); },
                   [&](swim::gen_send& x) { links.send(x.to, std::move(x.what)); },
                   [&](const swim::gen_persist& x) {
                     disk.write({disk::put(disk::space::meta, to_bytes("acceptor"), wire::encode(x.state))}, true,
                                genesis_persist{x.sequence});
                   },
                   [&](const swim::gen_formed&) { form(); },
                   [&](const swim::gen_fatal& x) { ctx.halt(node_end::failed, x.message); },
               },
               a);
  }
  if (!replica && !healer && genesis->formed()) form();
  return !actions.empty();
}

// The cluster id and the genesis record are durable: from here on there is a log (docs/internals/membership.md 2, steps
// 6 and 7).
void node::form() {
  if (replica || healer || crossing.asks()) return;
  const auto& a = genesis->state();
  ctx.cluster = a.id;
  members.set_cluster_id(a.id);
  auto r = std::move(initial);
  r.acceptor = a;
  initial = {};
  initial.self = ctx.self;
  initial.boot = ctx.boot;
  if (!r.log.snapshot.index && a.committed && a.committed->lists(ctx.self)) {
    r.log.snapshot = founder_base(*a.committed);
    r.log.applied = r.log.snapshot.index;
    r.log.hard.current = std::max(r.log.hard.current, r.log.snapshot.term);
  }
  if (a.committed)
    for (const auto& s : a.committed->seeds)
      if (s.id && !links.where(s.id)) links.learn(s.id, s.at);
  const bool whole = !r.damaged;
  if (whole)
    begin_log(r);
  else
    healer.emplace(ctx, links, disk, std::move(r));
  ctx.log(log_level::info, fmt::format("this node belongs to the cluster '{}' with the id {}", opt.cluster, a.id));
  if (!whole) report.log_conditions();
  hellos.on_formed();
  if (whole) replica->tick();
}

void node::begin_log(recovered_state& r) {
  machine::machine m(opt.limits);
  restore_and_release(m, r);
  replica.emplace(ctx, links, disk, r, std::move(m));
  bool others = std::ranges::any_of(opt.seeds, [&](const address& s) { return s != opt.advertise; });
  for (const auto& [id, member] : replica->machine().members()) {
    if (member.removed) continue;
    others |= id != ctx.self;
    if (!links.up(id)) links.learn(id, member.at);
  }
  if (others) replica->core().wait_for_others();
  abstain();
  const auto level = replica->machine().globals().level;
  if (level > opt.level)
    return ctx.halt(node_end::failed,
                    fmt::format("the data directory belongs to a cluster with feature level {}, but this version "
                                "supports only level {}: start the node with a newer version",
                                level, opt.level));
  levels.on_level();
  activities.on_installed();
}

// What was damaged is replaced on the disk: now this is a node like others that were started again.
void node::on_healed() {
  auto r = healer->on_state_written();
  if (!r) return;
  healer.reset();
  begin_log(*r);
  replica->tick();
}

// ---- members -------------------------------------------------------------------------------------------------------

bool node::settle_members() {
  auto out = members.take();
  if (clones.quarantined()) out.actions.clear();
  for (auto& l : out.log) ctx.emit(std::move(l));
  for (auto& a : out.actions) {
    std::visit(overloaded{
                   [&](const swim::send_datagram& x) {
                     ctx.emit(send_datagram{x.to, wire::encode(x.what)});
                   },
                   [&](swim::send_push_pull& x) {
                     links.learn(x.to, x.at);
                     links.send(x.to, std::move(x.what));
                   },
                   [&](const swim::send_stream_ping& x) {
                     // dial_members() decides which unreachable members are worth a new stream.
                     const auto* target = members.find(x.to);
                     if (target != nullptr && is_gone(target->state) && !links.up(x.to)) return;
                     links.learn(x.to, x.at);
                     links.send(x.to, x.what);
                   },
                   [&](const swim::send_stream_ack& x) { links.send(x.to, x.what); },
               },
               a);
  }
  if (out.has_wrong_key)
    leader->joining.on_answer(
        {wire::join_verdict::outdated, "the cluster has seen a start of this node with a different node key"});
  if (!out.events.empty()) tree.on_change();
  for (const auto& e : out.events) {
    if (e.who.info.id != ctx.self) {  // else its tags
      if (e.kind == swim::event_kind::joined || e.kind == swim::event_kind::updated)
        links.learn(e.who.info.id, e.who.info.at);
      each_part(*this, [&]<class Part>(Part& part) {
        constexpr bool has = requires { part.on_member(e); };
        static_assert(
            has || !requires { &Part::on_member; }, "on_member() takes an event of gossip");
        if constexpr (has) part.on_member(e);
      });
    }
    report.say(e);
    activities.look(e.who.info.id);
  }
  if (const auto missed = departures.take_missed(out)) messages.bus.clear_all(*missed);
  for (const auto id : out.forgotten)
    each_part(*this, [&]<class Part>(Part& part) {
      constexpr bool has = requires { part.on_forgotten(id); };
      static_assert(
          has || !requires { &Part::on_forgotten; }, "on_forgotten() takes a node_id");
      if constexpr (has) part.on_forgotten(id);
    });
  for (const auto id : out.changed) member_feed.mark(id);
  for (const auto& e : out.echoes) link_checks.on_echo(e);
  for (const auto id : out.unanswered)
    if (unanswered.size() < max_unanswered) unanswered.insert(id);
  for (const auto& d : out.user)
    each_part(*this, [&]<class Part>(Part& part) {
      constexpr bool has = requires { part.on_datum(d); };
      static_assert(
          has || !requires { &Part::on_datum; }, "on_datum() takes a datum of gossip");
      if constexpr (has) part.on_datum(d);
    });
  messages.announce_invalidations();
  return !out.actions.empty() || !out.events.empty();
}

void node::dial_members() {
  if (clones.quarantined()) return;
  // Before and after formation alike: a node that sees nobody asks its seeds again, for ever. So does one without a
  // leader: after an outage of all, whom it sees may be as lost as it is.
  const bool alone = members.alive_count() <= 1;
  const bool lost = replica && !replica->leader();
  const bool any = alone || lost || healer || (replica && !leader->joining.is_member()) || opt.gossip_only;
  const auto known = members.everybody();
  // Where no member answers there may be one with a new disk, or another cluster.
  const auto answers = [&](const address& s) {
    return std::ranges::any_of(known, [&](const swim::member& m) { return m.info.at == s && is_living(m.state); });
  };
  for (const auto& s : ctx.seeds.all())
    if (s != opt.advertise && !hellos.is_self(s) && (alone || !links.up(s)) && (any || !answers(s))) links.dial(s, 1s);
  if (genesis && !replica && !healer) return;
  std::vector<node_id> wanted;
  const auto is_in_mesh = [&](const swim::member& m) {
    return !opt.gossip_only && (is_gone(m.state) ? known.size() : members.present_count()) <= mesh_size;
  };
  // Without a mesh a node still dials unreachable seeds: by them the halves of a partition find each other again.
  const auto lost_seed = [&](const swim::member& m) {
    return m.state == swim::member_state::unreachable && ctx.seeds.contains(m.info.at);
  };
  for (const auto& m : known)
    if (m.state != swim::member_state::left && (is_in_mesh(m) || lost_seed(m))) wanted.push_back(m.info.id);
  if (replica) {
    const auto& conf = replica->core().conf();
    const bool all = conf.is_voter(ctx.self) || replica->leader() == ctx.self;
    if (all || conf.contains(ctx.self))
      for (const auto id : conf.members())
        if (all || id == replica->leader()) wanted.push_back(id);
    // After a restart, gossip does not know the members that are away, and a replacement may have taken one's place.
    if (const auto& state = replica->machine(); all && state.who().member_count() <= mesh_size)
      for (const auto& [id, m] : state.members())
        if (!m.removed && members.find(id) == nullptr) wanted.push_back(id);
    for (const auto id : relay.likely_parents()) wanted.push_back(id);
  }
  links.keep(wanted);
}

}  // namespace coterie::engine
