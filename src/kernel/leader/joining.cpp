#include "kernel/leader/joining.hpp"

#include <utility>

#include <fmt/format.h>

namespace coterie::engine {

namespace {
constexpr duration join_period = 1s;
constexpr duration stand_back_for = 5s;   // longer than it takes to be told again
constexpr duration forgotten_after = 3s;  // without a word of a leader
constexpr duration rival_patience = 3s, rival_memory = 1min;
constexpr std::size_t max_rivals = 1'000;

/// The leader if there is a stream to it, else anybody, who passes it on.
void ask(links& all, context& c, node_id leader, const wire::join_request& r) {
  if (leader && all.up(leader)) return void(all.send(leader, r));
  auto others = all.connected();
  std::erase(others, c.self);
  if (!others.empty()) all.send(others[c.random.below(others.size())], r);
}
machine::add_member newcomer(const wire::join_request& r) {
  machine::add_member m{r.id, r.name, r.at};
  m.grants = r.grants;
  return m;
}
}  // namespace

bool joining::is_member() const {
  const auto* m = replica_ ? replica_->machine().member(ctx_.self) : nullptr;
  return m != nullptr && !m->removed;
}

bool joining::is_removed() const {
  const auto* m = replica_ ? replica_->machine().member(ctx_.self) : nullptr;
  return told_out_ || (m != nullptr && m->removed);
}

bool joining::is_out(node_id id) const {
  return replica_->core().conf_committed() && !replica_->core().conf().contains(id);
}

bool joining::is_out() const { return told_out_ || is_out(ctx_.self); }

// A node that the registry does not have, or has with another name or address, asks to be entered. So does one that no
// leader has spoken to for a while: once it is removed nobody sends it the entry that says so.
void joining::chore() {
  if (!replica_ || ctx_.end == end_wanted::stop) return;
  const bool ends = ctx_.end != end_wanted::none;
  // Its vote may be needed until the configuration is without it: of two nodes, it may be the only one.
  const bool removed = is_removed();
  const auto* m = replica_->machine().member(ctx_.self);
  if (removed && !ends && is_out())
    return end(m && m->forgotten ? end_of_identity::forgotten : end_of_identity::removed);
  const bool forgotten =
      (ends && removed && replica_->leader() != ctx_.self) ||
      (!replica_->leading() && ctx_.now.steady - replica_->core().last_leader_contact() > forgotten_after);
  const auto& o = *ctx_.opt;
  const bool known = m && m->name == o.name && m->at == o.advertise && !forgotten;
  if (known || ctx_.now.steady < next_) return;
  next_ = ctx_.now.steady + join_period;
  const wire::join_request r{ctx_.self, o.name, o.advertise, ctx_.boot, ctx_.former_grants};
  if (replica_->leading()) return on_request(ctx_.self, r);
  ask(links_, ctx_, replica_->leader(), r);
}

void joining::on_request(node_id from, const wire::join_request& r) {
  if (!replica_) return;
  const auto leader = replica_->leader();
  if (!replica_->leading() && leader && leader != from && leader != ctx_.self && links_.up(leader))
    return void(links_.send(leader, r));
  auto answer = replica_->leading() ? judge(r) : wire::join_answer{wire::join_verdict::later, "there is no leader now"};
  answer.as_of = replica_->core().commit();
  if (r.id == ctx_.self) return on_answer(answer);
  links_.learn(r.id, r.at);
  links_.send(r.id, std::move(answer));
}

wire::join_answer joining::judge(const wire::join_request& r) {
  using enum wire::join_verdict;
  if (leadership_.raises_level()) return {later, "the cluster is raising its feature level"};
  if (const auto* m = replica_->machine().member(r.id)) {
    // It is out only when no majority needs it any more.
    if (m->removed && !is_out(r.id)) return {later, "this node has not been removed from the voters yet"};
    if (m->forgotten) return {forgotten, "this node was unreachable for too long and lost its membership"};
    if (m->removed) return {removed, "this node was removed from the cluster"};
    if (m->name == r.name && m->at == r.at) return {accepted, ""};
  }
  for (const auto& [id, m] : replica_->machine().members()) {
    if (id == r.id || m.removed || m.name != r.name) continue;
    if (auto wait = wait_for_name(r, m)) return *wait;
    ctx_.log(log_level::warn, fmt::format("{} is back at {} with a new node id: {} replaces {}", r.name, m.at.str(),
                                          r.id.short_str(), id.short_str()));
    leadership_.propose({machine::remove_member{id, false}, newcomer(r)});
    return {accepted, ""};
  }
  if (const auto& state = replica_->machine(); !state.member(r.id) && state.who().member_count() >= state.max().members)
    return {later, fmt::format("the cluster has {} members, which is the limit, so coterie remove must make room",
                               state.max().members)};
  leadership_.propose({newcomer(r)});
  return {accepted, ""};
}

// Who had the name never comes back at the same place, where the disk is empty now. From another one it might, until it
// was silent for long. Clients of its last session may still believe in their locks until that has expired.
std::optional<wire::join_answer> joining::wait_for_name(const wire::join_request& r, const machine::member_record& m) {
  using enum wire::join_verdict;
  const auto now = ctx_.now.steady;
  const auto* seen = members_.find(m.id);
  const bool here = m.id == ctx_.self || (seen && is_living(seen->state));
  const bool moved = m.id == ctx_.self || m.at != r.at;
  if (here && moved) {
    // It may have died a moment ago.
    std::erase_if(rivals_, [&](const auto& x) { return now - x.second > rival_memory; });
    const bool first = rivals_.size() < max_rivals && rivals_.try_emplace(r.id, now).second;
    if (first || now - rivals_[r.id] < rival_patience)
      return {{later,
               fmt::format("node {} at {} has the same name: checking whether it is still alive", m.id, m.at.str())}};
    return {{refused,
             fmt::format("the name '{}' is taken by node {} at {}: choose another --name", r.name, m.id, m.at.str())}};
  }
  if (here) return {{later, "the previous node with this name and address has not been declared unreachable yet"}};
  if (replica_->machine().has_session(m.id))
    return {{later, "the session of the node that had this name has not expired yet"}};
  if (moved && monitor_.down_for(m.id) < ctx_.opt->voters.dead_grace)
    return {{later,
             fmt::format("the previous node with this name, at {}, has not been unreachable long enough to be replaced",
                         m.at.str())}};
  return std::nullopt;
}

void joining::on_answer(const wire::join_answer& a) {
  switch (a.verdict) {
    case wire::join_verdict::accepted:
      if (!is_member()) told_to_wait_.clear();
      return;
    case wire::join_verdict::later:
      // A member asks too when it has no leader, in case it was removed.
      if (std::exchange(told_to_wait_, a.reason) != a.reason)
        ctx_.log(is_member() ? log_level::debug : log_level::info, "waiting to join: " + a.reason);
      return;
    case wire::join_verdict::elsewhere:
      if (std::exchange(told_to_wait_, a.reason) != a.reason) ctx_.log(log_level::error, a.reason);
      if (replica_) replica_->core().stand_back(ctx_.now.steady + stand_back_for, ctx_.now.steady);
      return;
    case wire::join_verdict::refused:
      if (!is_member()) ctx_.halt(node_end::failed, "join refused: " + a.reason);
      return;
    case wire::join_verdict::removed:
    case wire::join_verdict::forgotten:
      told_out_ = true;
      if (ctx_.end != end_wanted::none) return;
      return end(a.verdict == wire::join_verdict::removed ? end_of_identity::removed : end_of_identity::forgotten);
    case wire::join_verdict::outdated:
      ctx_.log(log_level::error, a.reason);
      return end(end_of_identity::outdated);
  }
}

void joining::end(end_of_identity why) {
  if (std::exchange(ctx_.failed, true)) return;
  disk_.write({mark_ended(why)}, true, end_saved{why});
}

}  // namespace coterie::engine
