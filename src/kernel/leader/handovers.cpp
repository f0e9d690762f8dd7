#include "kernel/leader/handovers.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "kernel/members/health_report.hpp"
#include "kernel/members/non_voters.hpp"
#include "kernel/requests/outbox.hpp"

namespace coterie::engine {

namespace {
constexpr duration hand_over_period = 500ms, max_transfer_backoff = 16s;
constexpr duration relief_patience = 1s;  // a leader's disk is low for so long before another should lead
}  // namespace

bool handovers::hand_over() {
  if (!replica_ || replica_->leader() != ctx_.self) return false;
  auto& c = replica_->core();
  if (c.conf().voters.size() <= 1) return false;
  auto followers = c.progress();
  const auto& ranking = placement_.ranking();
  std::ranges::stable_sort(followers, {}, [&](const raft::progress_view& p) {
    // The ranking may be a second old, and miss that a voter has begun to stop.
    return std::tuple(!members_.lives(p.id), !can_store(p.id, members_),
                      std::ranges::find(ranking, p.id, &lead_candidate::id));
  });
  for (const auto& p : followers)
    if (attempt(p.id, motive::unfit)) break;
  return true;
}

void handovers::on_disk_space(bool low) {
  if (low == std::exchange(ctx_.low_disk, low)) return;
  next_relief_ = ctx_.now.steady + relief_patience;
  std::ignore = members_.set_user(std::string(low_disk_key), low ? to_bytes("low") : bytes(), ctx_.now);
}

void handovers::relieve() {
  if (replica_) attempts_.erase(replica_->leader());
  if (ctx_.end != end_wanted::none || ctx_.now.steady < next_relief_) return;
  next_relief_ = ctx_.now.steady + relief_patience;
  if (!replica_ || !replica_->leading() || (!ctx_.low_disk && !has_failing_disk(ctx_.self, members_))) return;
  const auto& c = replica_->core();
  const auto fit = [&](const auto& p) {
    return c.conf().is_voter(p.id) && p.recently_active && can_store(p.id, members_);
  };
  if (std::ranges::none_of(c.progress(), fit) || !hand_over()) return;
  ctx_.stats.add("disk.handed_over");
  ctx_.log(log_level::warn, fmt::format("the disk of this leader is {}: transferring leadership to another voter",
                                        ctx_.low_disk ? "nearly full" : "failing"));
}

bool handovers::has_movable_vote() const {
  const auto& conf = replica_->core().conf();
  const auto transfers = [this](node_id id) { return transfers_vote_on_request(id, members_); };
  return conf.voters.size() == 1 && conf.outgoing.size() <= 1 &&
         (transfers(conf.voters.front()) || std::ranges::any_of(conf.outgoing, transfers));
}

std::string handovers::obstacle(node_id to) const {
  const auto& voters = replica_->core().conf().voters;
  if (replica_->core().conf().is_voter(to)) return "";
  const auto name = names_.of(to);
  if (voters.size() != 1 || is_non_voter(to, members_))
    return fmt::format("{} has no vote, and only a voter can lead: see coterie cluster voters", name);
  if (has_movable_vote()) return "";
  const auto voter = names_.of(voters.front());
  if (transfers_vote_on_stop(voters.front(), members_))
    return fmt::format("{} has no vote, and the version of {} transfers it only at a stop: restart {}", name, voter,
                       voter);
  return fmt::format("{} has no vote: to move the only one, {} must be running with transfer-vote-on-stop", name,
                     voter);
}

// While the only vote is moving, either node may lead for a moment.
bool handovers::is_fulfilled(node_id to) const {
  const auto& conf = replica_->core().conf();
  return replica_->leader() == to && (!has_movable_vote() || (!conf.joint() && conf.is_voter(to)));
}

void handovers::begin(call_id id, const std::string& node, instant deadline) {
  node_id to;
  for (const auto& [m, x] : replica_->machine().members())
    if (!x.removed && x.name == node) to = m;
  if (!to) return ctx_.refuse(id, errc::not_found, fmt::format("there is no member '{}': see coterie members", node));
  if (const auto why = obstacle(to); !why.empty()) return ctx_.refuse(id, errc::bad_argument, why);
  wishes_[id] = {to, deadline, ctx_.now.steady};
  retry();
}

void handovers::pass_on(node_id to) {
  if (replica_->leader() == ctx_.self)
    on_wish(to);
  else if (replica_->leader())
    links_.send(replica_->leader(), wire::hand_over{to});
}

void handovers::on_wish(node_id to) {
  if (!replica_ || replica_->leader() != ctx_.self) return;
  if (has_movable_vote())
    succession_.on_request(to);
  else if (to == ctx_.self)
    placement_.hold();
  else if (replica_->leading())
    attempt(to, motive::asked);
}

// A failed attempt blocks writes for an election timeout, so the target must be responding. A voter whose disk hangs
// still responds, so it must also have stored everything that was committed before the previous attempt. The backoff
// covers all other causes, but a leader that has to go cannot wait for it.
bool handovers::attempt(node_id to, motive why) {
  auto& core = replica_->core();
  const auto followers = core.progress();
  const auto target = std::ranges::find(followers, to, &raft::progress_view::id);
  std::erase_if(attempts_, [&](const auto& earlier) { return !core.conf().is_voter(earlier.first); });
  if (target == followers.end() || !target->recently_active || target->snapshotting) return false;
  auto& last = attempts_[to];
  if (target->match < last.commit || (why == motive::asked && ctx_.now.steady < last.again)) return false;
  if (!core.transfer_leadership(to, ctx_.now.steady, static_cast<std::uint8_t>(why))) return false;
  last.commit = core.commit();
  if (why == motive::asked) {
    last.backoff = std::clamp(2 * last.backoff, 2 * hand_over_period, max_transfer_backoff);
    last.again = ctx_.now.steady + last.backoff;
  }
  return true;
}

void handovers::retry() {
  const auto now = ctx_.now.steady;
  for (auto it = wishes_.begin(); it != wishes_.end();) {
    auto& [to, deadline, again] = it->second;
    if (is_fulfilled(to)) {
      pass_on(to);  // it is to stay, however it came to lead
      ctx_.reply(it->first, wire::done{});
    } else if (now >= deadline) {
      ctx_.refuse(
          it->first, outbox::quorum_contact(&*replica_, now) ? errc::timeout : errc::no_quorum,
          fmt::format(
              "{} has not become the leader yet: check with coterie cluster voters that it is alive and has caught up",
              names_.of(to)));
    } else {
      if (now >= again) {
        again = now + hand_over_period;
        pass_on(to);
      }
      ++it;
      continue;
    }
    it = wishes_.erase(it);
  }
}

void handovers::begin_stop() {
  for (const auto& [w, x] : wishes_) ctx_.refuse(w, errc::closed, "the node is stopping");
  wishes_.clear();
}

}  // namespace coterie::engine
