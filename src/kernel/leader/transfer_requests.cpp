#include "kernel/leader/transfer_requests.hpp"

#include <iterator>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kernel/leader/leader_gossip.hpp"
#include "kernel/members/non_voters.hpp"

namespace coterie::engine {

namespace {
constexpr duration request_repeat_period = 500ms;
}

std::string transfer_requests::obstacle(node_id to) const {
  const auto& conf = k_.replica->core().conf();
  if (conf.is_voter(to)) return "";
  const auto name = k_.names.of(to);
  if (conf.voters.size() != 1 || is_non_voter(to, k_.members))
    return fmt::format("{} has no vote, and only a voter can lead: see coterie cluster voters", name);
  if (has_movable_vote(conf, k_.members)) return "";
  const auto voter = k_.names.of(conf.voters.front());
  return fmt::format("{} has no vote: to move the only one, {} must be running with transfer-vote-on-stop", name,
                     voter);
}

void transfer_requests::begin(call_id id, const std::string& node, instant deadline) {
  node_id to;
  for (const auto& [member, record] : k_.replica->machine().members())
    if (!record.removed && record.name == node) to = member;
  if (!to) return k_.ctx.refuse(id, errc::not_found, fmt::format("there is no member '{}': see coterie members", node));
  if (const auto why = obstacle(to); !why.empty()) return k_.ctx.refuse(id, errc::bad_argument, why);
  requests_[id] = {to, deadline, k_.ctx.now.steady};
  retry();
}

void transfer_requests::retry() {
  for (auto it = requests_.begin(); it != requests_.end();)
    it = pursue(it->first, it->second) ? requests_.erase(it) : std::next(it);
}

bool transfer_requests::pursue(call_id id, request& r) {
  const auto now = k_.ctx.now.steady;
  const auto leader = k_.replica->leader();
  const auto& conf = k_.replica->core().conf();
  // While the only vote is moving, either node may lead for a moment.
  const bool is_fulfilled =
      leader == r.to && (!has_movable_vote(conf, k_.members) || (!conf.joint() && conf.is_voter(r.to)));
  if (!is_fulfilled && now >= r.deadline) {
    k_.ctx.refuse(id, outbox::quorum_contact(&*k_.replica, now) ? errc::timeout : errc::no_quorum,
                  k_.names.of(r.to) +
                      " has not become the leader yet: check with coterie cluster voters that it is alive and has "
                      "caught up");
    return true;
  }
  // The new leader gets the request too, so that it stays even if it was elected for another reason.
  if (!is_fulfilled && now < r.repeat_at) return false;
  r.repeat_at = now + request_repeat_period;
  if (leader == k_.ctx.self)
    executor_.on_request(r.to);
  else if (leader)
    k_.links.send(leader, wire::hand_over{r.to});
  if (is_fulfilled) k_.ctx.reply(id, wire::done{});
  return is_fulfilled;
}

void transfer_requests::begin_stop() {
  for (const auto& [id, pending] : requests_) k_.ctx.refuse(id, errc::closed, "the node is stopping");
  requests_.clear();
}

result<void> transfer_requests::check_zone(const std::string& zone) const {
  std::set<std::string> zones;
  for (const auto& m : k_.members.everybody())
    if (m.state != swim::member_state::left) zones.insert(zone_of(m.info));
  if (zone.empty() || zones.contains(zone)) return {};
  zones.erase("");
  return fail(errc::not_found, zones.empty() ? "no member has a zone: give each one with --tag zone=NAME"
                                             : fmt::format("no member is in the zone '{}'; the known zones are: {}",
                                                           zone, fmt::join(zones, ", ")));
}

}  // namespace coterie::engine
