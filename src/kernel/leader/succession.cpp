#include "kernel/leader/succession.hpp"

#include <string>
#include <string_view>
#include <tuple>

namespace coterie::engine {

namespace {
// A node that has transfer-vote-on-stop gossips this key. Version 0.6.0 sends the value "on", and ignores the value.
constexpr std::string_view transfer_key = "transfer", wants_vote = "follows", may_be_killed = "announced";

constexpr duration request_lifetime = 1500ms;  // A request is repeated three times as often.
// In this time, a new voter learns whether an operator has chosen it, and whether its partner has announced a stop.
constexpr duration shortest_tenure = 1s;
constexpr duration requested_tenure = 1h;
// An application that announces a stop may be replaced by one that never withdraws the announcement.
constexpr duration announcement_lifetime = 1min;

/// Returns the member's value of transfer_key, unless that is from an earlier start.
std::string transfer_state(node_id id, const swim::membership& members) {
  const auto* member = members.find(id);
  const auto* datum = members.datum(id, transfer_key);
  const bool is_current = member != nullptr && datum != nullptr && datum->epoch >= member->inc.epoch;
  return is_current ? members.text_of(id, transfer_key) : std::string();
}

enum class machine_activity { unknown, passive, active };

/// A machine is passive if its node is, or if it has instances and all of them are.
machine_activity activity_of_machine(node_id id, const machine::machine& state) {
  using enum machine_activity;
  const auto* own = state.newest_session(id);
  if (own == nullptr || own->stopping) return unknown;
  if (!own->active) return passive;
  bool has_instances = false;
  for (const auto& [epoch, session] : state.client_sessions()) {
    if (session.node != id || state.clients().is_revoked(epoch)) continue;
    if (session.active) return active;
    has_instances = true;
  }
  return has_instances ? passive : active;
}
}  // namespace

bool transfers_vote_on_stop(node_id id, const swim::membership& members) {
  return !transfer_state(id, members).empty();
}

bool transfers_vote_on_request(node_id id, const swim::membership& members) {
  const auto state = transfer_state(id, members);
  return state == wants_vote || state == may_be_killed;
}

void succession::on_lead() {
  requested_until_ = instant::min();
  chosen_until_ = instant::min();
  settled_at_ = ctx_.now.steady + shortest_tenure;
}

void succession::on_request(node_id to) {
  const bool is_for_self = to == ctx_.self;
  requested_ = to;
  requested_until_ = is_for_self ? instant::min() : ctx_.now.steady + request_lifetime;
  if (is_for_self) chosen_until_ = ctx_.now.steady + requested_tenure;
}

void succession::on_announcement(bool is_stopping) {
  announced_until_ = is_stopping ? ctx_.now.steady + announcement_lifetime : instant::min();
  chore();
}

std::vector<node_id> succession::active_partners() const {
  const auto& state = replica_->machine();
  std::vector<node_id> partners;
  if (activity_of_machine(ctx_.self, state) != machine_activity::passive) return partners;
  for (const auto& [id, member] : state.members())
    if (!member.removed && transfer_state(id, members_) == wants_vote &&
        activity_of_machine(id, state) == machine_activity::active)
      partners.push_back(id);
  return partners;
}

// A node that stops has its own deadline for the transfer, and must not begin another one later.
std::vector<node_id> succession::successors() {
  if (!ctx_.opt->transfer_vote_on_stop || ctx_.end != end_wanted::none) return {};
  if (replica_->core().conf().voters != std::vector{ctx_.self}) return {};
  const auto now = ctx_.now.steady;
  if (now < requested_until_) return {requested_};
  auto partners = active_partners();
  // An operator's choice applies only to the roles that the machines had at that time.
  if (partners.empty()) chosen_until_ = instant::min();
  if (now < settled_at_ || now < chosen_until_) partners.clear();
  return partners;
}

void succession::chore() {
  if (!ctx_.opt->transfer_vote_on_stop) return;
  const auto state = ctx_.now.steady < announced_until_ ? may_be_killed : wants_vote;
  if (transfer_state(ctx_.self, members_) != state)
    std::ignore = members_.set_user(std::string(transfer_key), to_bytes(state), ctx_.now);
}

}  // namespace coterie::engine
