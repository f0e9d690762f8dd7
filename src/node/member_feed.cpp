#include "node/member_feed.hpp"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "base/sort.hpp"

namespace coterie::engine {

namespace {

bool is_member_down(const wire::member_info& m) {
  return m.state == wire::member_standing::unreachable || m.state == wire::member_standing::failed;
}

/// Returns the fields whose change is a membership_change::updated.
auto watched_fields(const wire::member_info& m) {
  return std::make_tuple(std::cref(m.name), std::cref(m.at), std::cref(m.version), m.state, m.stopped, m.role,
                         m.activity == wire::member_activity::passive);
}

}  // namespace

void member_feed::follow(call_id id) {
  if (newcomers_.size() + subscribers_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(id, errc::limit, "too many membership watches are open: close unused ones, or use another node");
  newcomers_.insert(id);
  ctx_.reply(id, wire::done{}, false);
}

bool member_feed::cancel(call_id id) {
  if (newcomers_.erase(id) + subscribers_.erase(id) == 0) return false;
  if (subscribers_.empty()) {
    marked_.clear();
    known_.clear();
    leader_ = {};
  }
  return true;
}

void member_feed::on_happening(const machine::happening& h) {
  if (const auto* x = get_if<machine::member_changed>(&h)) mark(x->member.id);
  if (const auto* x = get_if<machine::session_opened>(&h)) mark(x->session.node);
  if (const auto* x = get_if<machine::session_ended>(&h)) mark(x->node);
  if (const auto* x = get_if<machine::activity_changed>(&h)) mark(x->node);
}

void member_feed::publish() {
  if (subscribers_.empty() && newcomers_.empty()) return;
  mark_unannounced_changes();
  const auto leader = all_.replica ? all_.replica->leader() : node_id();
  if (leader != leader_) set_leader({});
  if (std::exchange(is_all_marked_, false) || !newcomers_.empty()) update_all();
  for (const auto id : std::exchange(marked_, {})) update(id, all_.report.member(id));
  if (leader != leader_) set_leader(leader);
  if (!newcomers_.empty()) send_snapshots();
}

// A Raft configuration takes effect before it is applied, and gossip reports only the user data of other nodes.
void member_feed::mark_unannounced_changes() {
  if (const auto own = known_.find(ctx_.self);
      own != known_.end() && own->second.activity != all_.activities.of(ctx_.self))
    mark(ctx_.self);
  if (!all_.replica) return;
  const auto& roles = all_.replica->core().conf();
  if (roles_ == roles) return;
  if (!roles_) is_all_marked_ = true;
  for (const auto id : roles_.value_or(roles).members()) mark(id);
  for (const auto id : roles.members()) mark(id);
  roles_ = roles;
}

void member_feed::update_all() {
  for (const auto& [id, m] : known_) marked_.insert(id);
  for (auto& m : all_.report.members(false).members) {
    const auto id = m.id;
    marked_.erase(id);
    update(id, std::move(m));
  }
}

// Each event changes one aspect of the known record, so no event repeats what an earlier one has said.
void member_feed::update(node_id id, std::optional<wire::member_info> now) {
  using enum wire::membership_change;
  const auto it = known_.find(id);
  if (!now || now->state == wire::member_standing::left) {
    if (it == known_.end()) return;
    if (id == leader_) set_leader({});
    it->second.state = wire::member_standing::left;
    send(left, it->second);
    known_.erase(it);
    return;
  }
  now->leader = id == leader_;
  if (it == known_.end()) return send(joined, known_.emplace(id, std::move(*now)).first->second);
  auto& known = it->second;
  if (known.tags != now->tags) {
    known.tags = now->tags;
    send(tags_changed, known);
  }
  const auto before = std::exchange(known, std::move(*now));
  if (is_member_down(before) != is_member_down(known))
    send(is_member_down(known) ? failed : recovered, known);
  else if (watched_fields(before) != watched_fields(known))
    send(updated, known);
}

// A leader that the subscribers do not know yet is announced in the turn in which it joins.
void member_feed::set_leader(node_id id) {
  if (const auto old = known_.find(std::exchange(leader_, {})); old != known_.end()) {
    old->second.leader = false;
    send(wire::membership_change::leader_lost, old->second);
  }
  if (const auto next = known_.find(id); next != known_.end()) {
    leader_ = id;
    next->second.leader = true;
    send(wire::membership_change::leader_elected, next->second);
  }
}

void member_feed::send(wire::membership_change change, const wire::member_info& m) {
  for (const auto id : subscribers_) ctx_.reply(id, wire::membership_event{change, {m}}, false);
}

void member_feed::send_snapshots() {
  wire::membership_event snapshot;
  for (const auto& [id, m] : known_) snapshot.members.push_back(m);
  sort_by(snapshot.members, &wire::member_info::name);
  for (const auto id : newcomers_) ctx_.reply(id, snapshot, false);
  subscribers_.merge(newcomers_);
}

}  // namespace coterie::engine
