#include "kernel/leader/leader_gossip.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "kernel/abridged.hpp"
#include "kernel/members/leader_findings.hpp"

namespace coterie::engine {

namespace {
constexpr std::string_view reason_key = "leads", votes_key = "votes";
constexpr duration votes_period = 1s;

std::string_view origin_of_leadership(motive m) {
  if (m == motive::nearer) return "it is nearer to the members than the previous leader";
  if (m == motive::unfit)
    return "the previous leader was passive, stopping or unable to store new data, or was cut off from a member";
  return m == motive::asked || m == motive::zone ? "an operator requested the change" : "it was elected";
}

bool advertises(feature_level level, node_id id, const swim::membership& members) {
  const auto* m = members.find(id);
  return m != nullptr && m->info.protocol_max >= level;
}
}  // namespace

std::string_view advantage_of_successor(motive m) {
  if (m == motive::zone) return "is in the preferred leader zone";
  return m == motive::unfit ? "is eligible to lead, unlike the current leader" : "is nearer to the members";
}

// The text has neither figures nor names, because each change is gossiped to all members.
void leader_gossip::publish_reason(const std::vector<lead_candidate>& ranking, const lead_damper::verdict& move,
                                   bool is_held) {
  const auto& core = k_.replica->core();
  const auto origin = origin_of_leadership(motive(core.motive()));
  const auto own = std::ranges::find(ranking, k_.ctx.self, &lead_candidate::id);
  const auto text = [&]() -> std::string {
    if (core.conf().voters.size() == 1) return "it is the only voter";
    if (is_held) return "an operator chose it, which suspends automatic placement for an hour";
    if (move.better)
      return fmt::format("{}; another voter {}, and will take over", origin, advantage_of_successor(move.why));
    if (own != ranking.end() && own->is_in_lead_zone) return "it is in the preferred leader zone";
    if (!k_.replica->machine().globals().lead_zone.empty())
      return fmt::format("{}; no voter in the preferred leader zone is eligible", origin);
    if (own != ranking.end() && !own->is_eligible) return fmt::format("{}; no other voter is eligible", origin);
    return fmt::format("{}, and no other voter would respond notably faster", origin);
  }();
  if (std::exchange(reason_, text) != text || reason_of(k_.ctx.self, k_.members).empty())
    std::ignore = k_.members.set_user(std::string(reason_key), to_bytes(text), k_.ctx.now);
}

void leader_gossip::publish_votes() {
  if (!k_.replica->leading()) return votes_.reset();
  std::optional<wire::condition> unreachable;
  if (const auto id = monitor_.first_unreachable_address())
    unreachable =
        wire::make_condition("address_unreachable",
                             fmt::format("{} advertises {}, but the leader cannot reach it there, so it gets no vote",
                                         k_.names.of(id), k_.links.where(id)->str()),
                             "correct its --advertise, or open the port", {k_.names.of(id)});
  const vote_report now{tolerance_of(monitor_.replicas(), keeps_up).spare_voters, sentence_of(unreachable)};
  if (votes_ && (now == votes_ || (now.spare_voters >= votes_->spare_voters && k_.ctx.now.steady < next_votes_)))
    return;
  votes_ = now;
  next_votes_ = k_.ctx.now.steady + votes_period;
  const auto text =
      abridged(fmt::format("{} {}", now.spare_voters, now.warning), k_.opt.swim.max_user_bytes - votes_key.size());
  std::ignore = k_.members.set_user(std::string(votes_key), to_bytes(text), k_.ctx.now);
  publish_finding("address_unreachable", unreachable, k_.members, k_.ctx.now);
}

std::string reason_of(node_id leader, const swim::membership& members) { return members.text_of(leader, reason_key); }

std::optional<vote_report> votes_reported_by(node_id leader, const swim::membership& members) {
  const auto text = members.text_of(leader, votes_key);
  vote_report report;
  const auto* const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, report.spare_voters);
  if (error != std::errc() || rest == end) return std::nullopt;
  report.warning.assign(rest + 1, end);
  return report;
}

bool accepts_reports(node_id leader, const swim::membership& members) {
  return advertises(level_with::lead_by_distance, leader, members) || !reason_of(leader, members).empty();
}

bool moves_votes(node_id leader, const swim::membership& members) {
  return advertises(level_with::moving_votes, leader, members) || votes_reported_by(leader, members);
}

}  // namespace coterie::engine
