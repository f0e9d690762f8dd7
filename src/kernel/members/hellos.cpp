#include "kernel/members/hellos.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/ascii.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_probed_starts = 1'024;

/// A node may have its machine's name without the domain.
bool names_node(const std::vector<std::string>& certified, std::string_view node) {
  return std::ranges::any_of(certified, [&](std::string_view name) {
    return equal_ignoring_case(name, node) || equal_ignoring_case(name.substr(0, name.find('.')), node);
  });
}
/// What each end of an encrypted stream signs, so that nobody can say hello in another one's name.
bytes to_sign(byte_view channel, bool dialled) {
  bytes out = to_bytes(dialled ? "coterie: I dial " : "coterie: I accept ");
  out.insert(out.end(), channel.begin(), channel.end());
  return out;
}
}  // namespace

void hellos::greet(stream_id id) {
  if (!clones_.quarantined()) send_hello(id);
}

void hellos::send_hello(stream_id id) {
  auto h = own();
  if (const auto to = links_.dialled(id)) h.callee = member_at(*to);
  if (const auto channel = links_.channel(id); h.said && !channel.empty())
    h.proof = ctx_.opt->swim.notary->sign(to_sign(channel, links_.dialled(id).has_value()));
  links_.send_on(id, std::move(h));
}

std::optional<swim::seed_slot> hellos::member_at(const address& at) const {
  if (!replica_) return std::nullopt;
  for (const auto& [id, m] : replica_->machine().members())
    if (m.at == at && !m.removed && id != ctx_.self) return swim::seed_slot{id, m.name, m.at, {}};
  return std::nullopt;
}

/// By the key that is bound to its id, or, of a newcomer, the one that it brings. Without encryption nobody is known.
bool hellos::speaks_for_itself(stream_id id, const swim::hello& h) {
  const auto channel = links_.channel(id);
  const auto& mine = ctx_.opt->swim.notary;
  if (channel.empty() || !mine || ctx_.opt->bug == planted_bug::borrowed_name) return true;
  const auto* known = members_.key_of(h.id);
  const auto key = known != nullptr ? *known : h.said ? h.said->by.key : public_key{};
  const bool proven =
      is_set(key) && is_set(h.proof) && mine->verify(key, to_sign(channel, !links_.dialled(id)), h.proof);
  if (proven) links_.note_signer(id, key);
  return proven || !members_.demands_proofs();
}

/// Who is known already by that id may change its name, but not become somebody else by it.
bool hellos::is_for(const std::vector<std::string>& certified, const swim::hello& h) const {
  if (names_node(certified, h.id.str())) return true;
  const auto* known = replica_ ? replica_->machine().member(h.id) : nullptr;
  return names_node(certified, h.name) && (known == nullptr || names_node(certified, known->name));
}

swim::hello hellos::own() const {
  swim::hello h;
  if (genesis_) {
    h = genesis_->own_hello();
  } else {
    h.cluster = ctx_.opt->cluster;
    h.name = ctx_.opt->name;
    h.id = ctx_.self;
    h.epoch = ctx_.boot;
    h.advertise = ctx_.opt->advertise;
  }
  if (ctx_.opt->swim.notary) h.said = members_.own_statement();
  h.version = ctx_.opt->version;
  h.protocol_max = levels_.supported();
  h.start = ctx_.start;
  h.log_end = ctx_.recovered_end;
  h.unused = replica_ && replica_->unused();
  h.placeless = !has_place() || ctx_.is_replaced;
  h.asks = crossing_.asks();
  h.has_quorum = replica_ && replica_->core().has_quorum_contact(ctx_.now.steady);
  return h;
}

bool hellos::has_place() const { return !replica_ || replica_->machine().member(ctx_.self) != nullptr; }

void hellos::tell_all() {
  for (const auto id : links_.connected()) links_.send(id, own());
  for (const auto id : links_.silent()) greet(id);  // what they hear first may be the old one
}

void hellos::on_formed() {
  tell_all();
  for (const auto& [id, h] : std::exchange(early_, {}))
    if (h.cluster_known != ctx_.cluster && !h.asks) others_.on_other(h, h.advertise, genesis_);
  links_.close_to(ctx_.self);
  for (const auto& [id, h] : std::exchange(out_of_scope_, {}))
    if (links_.up(id)) introduce(h);
}

void hellos::chore() {
  const std::pair now(replica_ && replica_->unused(), has_place());
  if (std::exchange(told_, now) != now) tell_all();
  if (now.second) placed_.clear();
  std::erase_if(out_of_scope_, [this](const auto& s) { return !links_.up(s.first); });
  // Who came before that was needed, and did not prove who it is, has to come again.
  if (members_.demands_proofs() && !std::exchange(demanded_, true))
    for (const auto id : links_.signed_by_others([this](node_id n) { return members_.key_of(n); })) links_.hang_up(id);
}

bool hellos::hears(node_id from, const wire::peer_message& what) const {
  return !out_of_scope_.contains(from) || holds_alternative<swim::genesis_message>(what) ||
         holds_alternative<wire::join_answer>(what);
}

void hellos::on_hello(stream_id id, const swim::hello& h) {
  if (clones_.quarantined()) {
    // Answering the original keeps its warning alive.
    if (clones_.is_twin(h)) send_hello(id);
    return links_.mute(id);
  }
  const auto before = links_.owner(id);
  const bool again = before.has_value();
  if (again && before != h.id) {
    ctx_.stats.add("hello.refused");
    return links_.hang_up(id);
  }
  if (const auto* names = links_.certified(id); names != nullptr && !is_for(*names, h))
    return refuse(
        id, "hello.not_certified",
        {wire::join_verdict::elsewhere,
         fmt::format(
             "{} at {} presented a certificate for {}: it needs a certificate for its own name or for its id {}",
             h.name, h.advertise.str(), fmt::join(*names, ", "), h.id.str())});
  // First of all, so that it is told why: the rules of genesis drop it too, without a word.
  const bool of_others = h.cluster_known && ctx_.cluster && h.cluster_known != ctx_.cluster;
  const bool of_ours = h.cluster == ctx_.opt->cluster && !of_others && h.id != ctx_.self && !again;
  const auto level = replica_ ? replica_->machine().globals().level : first_level;
  if (of_ours && h.protocol_max < base_level && level < base_level) return ignore_old_node(id, h);
  if (of_ours)
    if (auto refusal = too_old(h)) return refuse(id, "hello.outdated", std::move(*refusal));
  const auto* in_log = replica_ ? replica_->machine().member(h.id) : nullptr;
  if (!again && !speaks_for_itself(id, h))
    return refuse(
        id, "hello.not_itself",
        // Where the log has its key this is a disk from before that, or never was that node.
        {in_log != nullptr && is_set(in_log->key) ? wire::join_verdict::outdated : wire::join_verdict::elsewhere,
         fmt::format("{} at {} claims to be node {}, but does not have the key of that node", h.name, h.advertise.str(),
                     h.id.str())});
  if (clones_.is_twin(h)) return clones_.on_twin(id, h);
  if (of_ours)
    if (auto refusal = judge(h)) return refuse(id, "hello.outdated", std::move(*refusal));
  if (of_ours && may_displace_original(id, h)) {
    links_.hang_up(id);
    return probe_original(h);
  }
  if (is_founder_new(h))
    return ctx_.halt(node_end::failed,
                     fmt::format("cluster {}, which this node was joining, no longer exists because its founder {} at "
                                 "{} has lost its data: restart this node with a seed list",
                                 ctx_.cluster.short_str(), h.name, h.advertise.str()));
  if (of_others && h.cluster == ctx_.opt->cluster) return on_other_cluster(id, h);
  const auto ok = genesis_ ? genesis_->on_hello(h, links_.dialled(id), ctx_.now.steady)
                           : swim::genesis::check_kind(h, ctx_.opt->cluster);
  if (!ok) {
    ctx_.stats.add("hello.refused");
    // A forming node says it in its situation; one without genesis has no other place.
    const auto text = fmt::format("{} at {} {}", h.name, h.advertise.str(), ok.error().message);
    const bool first = !genesis_ && std::exchange(last_refusal_, text) != text;
    ctx_.log(first ? log_level::warn : log_level::debug, text);
    return links_.hang_up(id);
  }
  if (of_ours) links_.note_start(h.id, h.epoch, h.start);
  if (of_ours && can_vouch_for(id, h)) links_.confirm_start(h.id);
  links_.bind(id, h.id, h.epoch);
  guard_.on_accepted(h.id);
  if (h.id == ctx_.self && ctx_.cluster) {
    if (const auto to = links_.dialled(id); to && selves_.size() < swim::max_seeds) selves_.insert(*to);
    return links_.hang_up(id);
  }
  if (h.id == ctx_.self) return;
  if (replica_) replica_->on_start_of(h.id, h.epoch, h.log_end);
  if (h.cluster_known && !ctx_.cluster && early_.size() < swim::max_seeds) early_[h.id] = h;
  if (h.cluster_known && h.cluster_known == ctx_.cluster) {
    if (!h.placeless && !has_place()) placed_.insert(h.id);
    others_.on_ours(h.advertise);
    if (const auto to = links_.dialled(id)) others_.on_ours(*to);
  }
  links_.learn(h.id, h.advertise);
  if (!again || out_of_scope_.contains(h.id)) introduce(h);
}

/// Both sides hear of it: the stream stays open until what was said has arrived.
void hellos::on_other_cluster(stream_id id, const swim::hello& h) {
  ctx_.stats.add("hello.other_cluster");
  const auto to = links_.dialled(id);
  if (genesis_) std::ignore = genesis_->on_hello(h, to, ctx_.now.steady);
  const auto at = to && ctx_.seeds.contains(*to) ? *to : h.advertise;
  if (crossing_.asks()) {
    if (ctx_.seeds.contains(at)) crossing_.on_other(h);
  } else if (!h.asks) {
    others_.on_other(h, at, genesis_);
    replacement_.on_other_cluster(h, to);
  }
  links_.mute(id);
}

/// Who waits for a place in a cluster of one founder waits in vain when somebody else is there in that one's place.
bool hellos::is_founder_new(const swim::hello& h) const {
  if (!genesis_ || !genesis_->state().committed || !replica_ || has_place() ||
      replica_->core().conf().contains(ctx_.self))
    return false;
  if (std::ranges::any_of(placed_, [this](node_id id) { return links_.up(id); })) return false;
  const auto& r = *genesis_->state().committed;
  return h.cluster == r.cluster && h.cluster_known != ctx_.cluster && r.voters.size() == 1 && h.id != r.voters[0] &&
         std::ranges::any_of(r.seeds, [&](const auto& s) { return s.id == r.voters[0] && s.at == h.advertise; });
}

void hellos::refuse(stream_id id, const char* counter, wire::join_answer why) {
  ctx_.stats.add(counter);
  if (std::exchange(last_refusal_, why.reason) != why.reason) ctx_.log(log_level::warn, why.reason);
  links_.send_on(id, std::move(why));
  links_.mute(id);
}

// Before genesis gossip is for nodes with one seed list, afterwards for those with one id. Who knows no id yet, and has
// another list, may still be taken in: then both say hello again.
void hellos::introduce(const swim::hello& h) {
  if (!members_.meets({h.cluster, h.cluster_known, h.digest})) {
    ctx_.stats.add("hello.other_scope");
    out_of_scope_[h.id] = h;
    return;
  }
  out_of_scope_.erase(h.id);
  const bool fits = h.said && h.said->info.id == h.id && h.said->inc.epoch == h.epoch && h.said->info.at == h.advertise;
  if (fits) return members_.on_peer_up(*h.said, ctx_.now);
  swim::statement s;  // The hello has no statement, so the tags follow by gossip.
  s.info = {.id = h.id,
            .name = h.name,
            .at = h.advertise,
            .version = h.version,
            .protocol_min = h.protocol_min,
            .protocol_max = h.protocol_max,
            .tags = {}};
  s.inc = {h.epoch, 0};
  members_.on_peer_up(s, ctx_.now);
}

std::optional<wire::join_answer> hellos::too_old(const swim::hello& h) const {
  if (!replica_ || h.protocol_max >= replica_->machine().globals().level) return std::nullopt;
  // A newcomer must stop, or its gossip would make it a member that no connection reaches.
  const bool is_newcomer = !replica_->machine().member(h.id) && members_.meets({h.cluster, h.cluster_known, h.digest});
  return wire::join_answer{
      is_newcomer ? wire::join_verdict::refused : wire::join_verdict::elsewhere,
      fmt::format("{} at {} runs version {}, which is too old for this cluster: it supports level {}, the cluster has "
                  "{}; start it with a newer version",
                  h.name, h.advertise.str(), h.version, h.protocol_max, replica_->machine().globals().level)};
}

// The sender gets no refusal, which would make a leader step down and a newcomer stop. A node without a cluster still
// adopts the sender's, so that it does not found a second one.
void hellos::ignore_old_node(stream_id id, const swim::hello& h) {
  ctx_.stats.add("hello.outdated");
  if (ignored_.size() < swim::max_seeds && ignored_.insert(h.advertise).second)
    ctx_.log(log_level::warn, fmt::format("the node at {} is ignored, because {} and so does not support level {}",
                                          h.advertise.str(), obstacle_in(h), base_level));
  if (genesis_ && h.cluster_known && !h.placeless && !guard_.is_former_member(h.id) &&
      (ctx_.cluster || genesis_->on_hello(h, links_.dialled(id), ctx_.now.steady)))
    guard_.on_old_member(h);
  links_.mute(id);
}

// An unchanged clone advertises its original's address. While the earlier start may be running, a later one is
// therefore accepted only on a stream that this node has dialled to that address.
bool hellos::may_displace_original(stream_id id, const swim::hello& h) const {
  const auto* seen = members_.find(h.id);
  if (seen == nullptr || ctx_.opt->bug == planted_bug::trusted_copy) return false;
  if (h.epoch <= std::max(seen->inc.epoch, links_.boot_of(h.id)) || links_.dialled(id) == seen->info.at) return false;
  return seen->state == swim::member_state::alive || (is_living(seen->state) && links_.up(h.id));
}

// After a real restart, the dial reaches the new process, or the ping shows that the old stream is dead.
void hellos::probe_original(const swim::hello& h) {
  if (!links_.up(h.id)) return links_.dial(h.advertise, duration());
  if (has_original_.size() >= max_probed_starts) has_original_.clear();
  has_original_.try_emplace({h.id, h.start}, false);
  links_.send(h.id, swim::stream_ping{h.start, h.id});
}

bool hellos::take(const swim::stream_ack& a) {
  const auto probed = has_original_.find({a.from, a.probe});
  if (probed == has_original_.end()) return false;
  return probed->second = true;
}

// Gossip carries no startup numbers. If this node knows a boot epoch only from gossip, the first hello with that epoch
// may therefore be a clone's, and must not make the original look like one. Voters and standbys meet at each start.
bool hellos::can_vouch_for(stream_id id, const swim::hello& h) const {
  const auto* seen = members_.find(h.id);
  if (seen == nullptr || seen->inc.epoch != h.epoch || seen->state != swim::member_state::alive) return true;
  if (links_.dialled(id) || !replica_) return true;
  const auto& conf = replica_->core().conf();
  return conf.contains(h.id) && conf.contains(ctx_.self);
}

// Once the original may have ended, another start with its boot epoch is an older copy of its data directory.
void hellos::on_member(const swim::event& e) {
  if (e.who.state != swim::member_state::alive) links_.confirm_start(e.who.info.id);
}

// A disk that was copied or put back in time comes with a start that is over, or without what it acknowledged. Its
// votes and acks must not count (docs/internals/consensus.md 1.6).
std::optional<wire::join_answer> hellos::judge(const swim::hello& h) {
  const auto outdated = [&](std::string_view what) {
    return wire::join_answer{wire::join_verdict::outdated,
                             fmt::format("{} ({}) at {} runs on an older copy of its data directory: {}", h.name,
                                         h.id.short_str(), h.advertise.str(), what)};
  };
  if (ctx_.opt->bug == planted_bug::trusted_copy) return std::nullopt;
  const auto* seen = members_.find(h.id);
  const auto* alive_at = seen && is_living(seen->state) ? &seen->info.at : nullptr;
  // Who has just started may hear of a copy first. While there is a leader, a session that lasts is of a living node.
  if (!seen && replica_ && replica_->leader() && replica_->machine().has_session(h.id))
    if (const auto* m = replica_->machine().member(h.id)) alive_at = &m->at;
  if (alive_at != nullptr && *alive_at != h.advertise)
    return wire::join_answer{wire::join_verdict::elsewhere,
                             fmt::format("node {} is alive at {}: a second one with the same id at {} cannot join "
                                         "until the first stops; check whether its data directory is a copy",
                                         h.id.short_str(), alive_at->str(), h.advertise.str())};
  if (const auto probed = has_original_.find({h.id, h.start}); probed != has_original_.end() && probed->second)
    return wire::join_answer{wire::join_verdict::outdated,
                             fmt::format("a clone of {} ({}) was refused, because the original is still running at {}",
                                         h.name, h.id.short_str(), h.advertise.str())};
  const bool older = links_.is_older(h.id, h.epoch, h.start);
  if (older || (seen && seen->inc.epoch > h.epoch)) return outdated("the cluster has seen a later start of this node");
  if (!replica_) return std::nullopt;
  for (const auto& [epoch, s] : replica_->machine().sessions())
    if (s.node == h.id && s.boot > h.epoch) return outdated("a later start of this node opened a session");
  if (!replica_->core().conf().contains(h.id)) return std::nullopt;  // nobody counts what it says
  if (const auto upto = replica_->promised().broken_by(h.id, h.epoch, h.log_end))
    return outdated(fmt::format("its log ends at {}, but it had acknowledged entry {}", h.log_end, *upto));
  return std::nullopt;
}

}  // namespace coterie::engine
