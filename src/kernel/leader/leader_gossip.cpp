#include "kernel/leader/leader_gossip.hpp"

#include <algorithm>
#include <charconv>
#include <tuple>

#include <fmt/format.h>

#include "kernel/members/leader_findings.hpp"

namespace coterie::engine {

namespace {
constexpr std::string_view reason_key = "leads", votes_key = "votes", transfer_key = "transfer";
constexpr std::string_view wants_vote_text = "follows", announced_stop_text = "announced";

std::string_view origin_of_leadership(motive m) {
  if (m == motive::nearer) return "it is nearer to the members than the previous leader";
  if (m == motive::unfit)
    return "the previous leader was passive, stopping or unable to store new data, or was cut off from a member";
  return m == motive::asked || m == motive::zone ? "an operator requested the change" : "it was elected";
}
}  // namespace

std::string_view advantage_of_successor(motive m) {
  if (m == motive::zone) return "is in the preferred leader zone";
  return m == motive::unfit ? "is eligible to lead, unlike the current leader" : "is nearer to the members";
}

// The text has neither figures nor names, because each change is gossiped to all members.
void publish_reason(const health_table& table, const std::vector<lead_candidate>& ranking,
                    const lead_damper::verdict& move, bool is_held, kernel& k) {
  const auto origin = origin_of_leadership(motive(k.replica->core().motive()));
  const auto own = std::ranges::find(ranking, table.self, &lead_candidate::id);
  const auto text = [&]() -> std::string {
    if (table.conf.voters.size() == 1) return "it is the only voter";
    if (is_held) return "an operator chose it, which suspends automatic placement for an hour";
    if (move.better)
      return fmt::format("{}; another voter {}, and will take over", origin, advantage_of_successor(move.why));
    if (own != ranking.end() && own->is_in_lead_zone) return "it is in the preferred leader zone";
    if (!table.lead_zone.empty()) return fmt::format("{}; no voter in the preferred leader zone is eligible", origin);
    if (own != ranking.end() && !own->is_eligible) return fmt::format("{}; no other voter is eligible", origin);
    return fmt::format("{}, and no other voter would respond notably faster", origin);
  }();
  k.members.update_user(reason_key, text, k.ctx.now);
}

bool publish_votes(const health_table& table, bool only_if_fewer, kernel& k) {
  std::optional<wire::condition> unreachable;
  for (const auto& [id, m] : table.members)
    if (!unreachable && m.address == address_state::unreachable && k.links.where(id))
      unreachable =
          wire::make_condition("address_unreachable",
                               fmt::format("{} advertises {}, but the leader cannot reach it there, so it gets no vote",
                                           m.name, k.links.where(id)->str()),
                               "correct its --advertise, or open the port", {m.name});
  const auto spare = tolerance_of(table, keeps_up).spare_voters;
  const auto earlier = spare_voters_reported_by(table.self, k.members);
  if (only_if_fewer && earlier && spare >= *earlier) return false;
  k.members.update_user(votes_key, fmt::to_string(spare), k.ctx.now);
  publish_finding("address_unreachable", unreachable, k.members, k.ctx.now);
  return earlier != spare;
}

std::string reason_of(node_id leader, const swim::membership& members) { return members.text_of(leader, reason_key); }

std::optional<std::uint32_t> spare_voters_reported_by(node_id leader, const swim::membership& members) {
  const auto text = members.text_of(leader, votes_key);
  std::uint32_t spare = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), spare).ec != std::errc()) return std::nullopt;
  return spare;
}

void publish_vote_transfer(vote_transfer state, kernel& k) {
  if (vote_transfer_of(k.ctx.self, k.members) == state) return;
  const auto text = state == vote_transfer::wants_vote ? wants_vote_text : announced_stop_text;
  std::ignore = k.members.set_user(std::string(transfer_key), to_bytes(text), k.ctx.now);
}

// A value from an earlier start of the member does not count.
vote_transfer vote_transfer_of(node_id id, const swim::membership& members) {
  const auto* member = members.find(id);
  const auto* datum = members.datum(id, transfer_key);
  if (member == nullptr || datum == nullptr || datum->epoch < member->inc.epoch) return vote_transfer::off;
  const auto text = as_text(datum->value.view());
  if (text == wants_vote_text) return vote_transfer::wants_vote;
  return text == announced_stop_text ? vote_transfer::has_announced_stop : vote_transfer::off;
}

bool has_movable_vote(const raft::configuration& conf, const swim::membership& members) {
  const auto accepts = [&](node_id id) { return vote_transfer_of(id, members) != vote_transfer::off; };
  return conf.voters.size() == 1 && conf.outgoing.size() <= 1 &&
         (accepts(conf.voters.front()) || std::ranges::any_of(conf.outgoing, accepts));
}

}  // namespace coterie::engine
