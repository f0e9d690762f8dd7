#include "kernel/members/zone_watch.hpp"

#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kernel/members/leader_findings.hpp"

namespace coterie::engine {

namespace {
constexpr duration versions_period = 2s;
constexpr duration patience = 3 * versions_period;  // until the others have heard of a new leader, and it of them
constexpr std::size_t max_warning = 380;            // it has to fit into a gossiped datum
constexpr std::string_view version_key = "zones";
}  // namespace

void zone_watch::on_read(zones_in z) {
  const auto before = std::exchange(ctx_.zones, std::move(z.zones));
  next_ = instant::min();
  if (!before) return;
  ctx_.log(log_level::info, fmt::format("the time zone database was updated: {}", own_version()));
  events_.say("zones.updated", {{"version", own_version()}});
}

std::string zone_watch::own_version() const { return ctx_.zones->version.empty() ? "none" : ctx_.zones->version; }

void zone_watch::chore() {
  if (!ctx_.zones || !replica_ || !replica_->leader() || ctx_.now.steady < next_) return;
  next_ = ctx_.now.steady + versions_period;
  const auto leader = replica_->leader();
  const bool leads = leader == ctx_.self;
  if (std::exchange(leader_, leader) != leader) judged_from_ = ctx_.now.steady + patience;
  const bool early = warning_ && ctx_.now.steady < judged_from_;
  const auto leaders = leads ? own_version() : members_.text_of(leader, version_key);  // empty: it knows no zones
  members_.update_user(version_key, leads || (!leaders.empty() && leaders != own_version()) ? own_version() : "",
                       ctx_.now);
  std::optional<wire::condition> own;
  if (leads) own = early ? warning_ : findings();
  publish_finding("time_zones_differ", own, members_, ctx_.now);
  if (early) return;
  auto found = finding_of(leader, "time_zones_differ", members_);
  if (found == warning_) return;
  warning_ = std::move(found);
  if (!warning_)
    events_.say("zones.agree", {{"version", leaders}});
  else
    events_.say("zones.differ", {{"version", own_version()},
                                 {"leaders_version", leaders},
                                 {"warning", fmt::format("{}: {}", warning_->summary, warning_->remedy)}});
}

// The leader reports these findings.
std::optional<wire::condition> zone_watch::findings() const {
  std::vector<std::string> others, missing;
  for (const auto& m : members_.members()) {
    if (m.info.id == ctx_.self || !is_living(m.state)) continue;
    if (const auto version = members_.text_of(m.info.id, version_key); !version.empty() && version != own_version())
      others.push_back(fmt::format("{} has {}", names_.of(m.info.id), version));
  }
  for (const auto zone : replica_->machine().time_zones())
    if (ctx_.zones->find(zone) == nullptr) missing.emplace_back(zone);
  const auto leader = names_.of(ctx_.self);
  std::string text;
  if (!missing.empty())
    text = fmt::format("the leader {} has no rules for time zone {}, so jobs in that zone cannot run", leader,
                       fmt::join(missing, ", "));
  if (text.size() > max_warning / 2)
    text = fmt::format("the leader {} has no rules for {} time zones, so jobs in those zones cannot run", leader,
                       missing.size());
  if (!others.empty()) {
    auto differ = fmt::format("time zone rules differ: {}, but the leader {} has {}", fmt::join(others, ", "), leader,
                              own_version());
    if (text.size() + differ.size() > max_warning - 80)
      differ = fmt::format("time zone rules differ between {} nodes and the leader {}", others.size(), leader);
    text += (text.empty() ? "" : "; ") + differ;
  }
  if (text.empty()) return std::nullopt;
  return wire::make_condition("time_zones_differ", std::move(text), "install the same tzdata on all nodes");
}

}  // namespace coterie::engine
