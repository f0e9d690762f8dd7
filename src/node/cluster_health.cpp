#include "node/cluster_health.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kernel/leader/lead_placement.hpp"
#include "kernel/leader/vote_report.hpp"
#include "kernel/requests/outbox.hpp"
#include "node/broken_links.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_named_members = 5, max_machine_warnings = 5;
constexpr duration time_to_meet_members = 5s;  // after this node's start

std::string some_names(std::vector<std::string> all) {
  std::ranges::sort(all);
  const auto shown = std::span(all).first(std::min(all.size(), max_named_members));
  const auto rest = all.size() - shown.size();
  return fmt::format("{}{}", fmt::join(shown, ", "), rest > 0 ? fmt::format(" and {} more", rest) : "");
}
}  // namespace

void cluster_health::on_member(const swim::event& e) {
  if (e.who.state == swim::member_state::stopping)
    stopped_.insert(e.who.info.id);
  else if (e.who.state != swim::member_state::unreachable)
    stopped_.erase(e.who.info.id);
}

void cluster_health::add_to(wire::status_info& s) const {
  const auto links = faulty_links(all_.members);
  for (auto& w : link_warnings(links)) s.warnings.push_back(std::move(w));
  warn_of_missing_members(s.warnings);
  warn_of_lag(s.warnings);
  warn_of_machines(s.warnings);
  warn_of_outdated_nodes(s.warnings);
  if (!s.may_fail) return;
  // A connection that only one side can open still carries both directions.
  voter_pairs broken;
  for (const auto& l : links)
    if (!l.carries_tcp() && (l.fault != link_fault::tcp || l.is_mutual)) broken.emplace(l.from->info.id, l.to->info.id);
  const auto lives = [&](node_id id) { return all_.members.lives(id); };
  if (!broken.empty()) s.may_fail = std::min(*s.may_fail, may_fail(all_.replica->core().conf(), lives, broken));
}

void cluster_health::add_to(wire::member_list& list) const {
  std::map<node_id, std::vector<wire::broken_link>> links;
  for (const auto& l : faulty_links(all_.members)) links[l.from->info.id].push_back(described(l));
  const auto behind = laggards();
  // Without a leader, this node does not know how far the log goes.
  const bool knows_commit = all_.replica && outbox::quorum_contact(&*all_.replica, ctx_.now.steady);
  for (auto& m : list.members) {
    if (const auto own = links.find(m.id); own != links.end()) m.broken_links = std::move(own->second);
    if (!knows_commit || m.role == wire::member_role::none) continue;
    const auto commit = all_.replica->core().commit();
    if (const auto seen = behind.find(m.id); seen != behind.end())
      m.lag = commit.value - std::min(commit, seen->second.position).value;
    else if (all_.members.lives(m.id) && all_.members.find(m.id)->info.protocol_max >= level_with::link_checks)
      m.lag = 0;
  }
}

std::map<node_id, observation> cluster_health::laggards() const {
  std::map<node_id, observation> all;
  for (const auto& m : all_.members.everybody())
    for (const auto& [id, seen] : health_reported_by(m, all_.members)) {
      const bool knows = id == m.info.id || (all_.replica && all_.replica->leader() == m.info.id);
      if (!knows || !seen.has(symptom::lags)) continue;
      auto& merged = all.try_emplace(id, seen).first->second;
      merged.symptoms |= seen.symptoms;
      merged.position = std::min(merged.position, seen.position);
    }
  return all;
}

// A member without a vote that was stopped on purpose is no problem.
void cluster_health::warn_of_missing_members(std::vector<std::string>& out) const {
  std::vector<std::string> missing, stopped_voters;
  const auto add = [&](node_id id, const std::string& name, bool was_stopped) {
    if (!was_stopped && !stopped_.contains(id))
      missing.push_back(name);
    else if (all_.replica && all_.replica->core().conf().is_voter(id))
      stopped_voters.push_back(name);
  };
  if (all_.replica) {
    const bool has_met_all = ctx_.now.steady - started_ >= time_to_meet_members;
    for (const auto& [id, m] : all_.replica->machine().members()) {
      const auto* seen = all_.members.find(id);
      if (!m.removed && (seen != nullptr ? seen->state == swim::member_state::unreachable : has_met_all))
        add(id, m.name, m.stopped);
    }
  } else if (ctx_.opt->gossip_only) {
    // A restart without a data directory changes a node's id but not its name.
    for (const auto& m : all_.members.everybody())
      if (m.state == swim::member_state::unreachable && !all_.members.find_name(m.info.name))
        add(m.info.id, m.info.name, false);
  }
  if (!missing.empty())
    out.push_back(fmt::format("{} cannot be reached: check the process, the machine and the network{}",
                              some_names(std::move(missing)),
                              all_.replica ? "; use coterie remove for a member that is gone for good" : ""));
  if (!stopped_voters.empty())
    out.push_back(
        fmt::format("{} stopped but can still vote, so the cluster tolerates fewer failures: restart or replace it",
                    some_names(std::move(stopped_voters))));
}

void cluster_health::warn_of_lag(std::vector<std::string>& out) const {
  if (!all_.replica) return;
  std::vector<std::string> lagging;
  for (const auto& [id, seen] : laggards())
    if (seen.has(symptom::lags_for_long) && all_.members.lives(id)) lagging.push_back(all_.names.of(id));
  if (!lagging.empty())
    out.push_back(fmt::format(
        "replication to {} is more than 10 s behind: check its links, disk and CPU; coterie members shows the lag",
        some_names(std::move(lagging))));
}

void cluster_health::warn_of_machines(std::vector<std::string>& out) const {
  const std::string full_disk = "the disk is nearly full: new data is refused until space is freed";
  if (ctx_.low_disk) out.push_back(full_disk);
  for (auto& w : all_.own.machine_warnings()) out.push_back(std::move(w));
  std::map<std::string, std::vector<std::string>> members_by_text;
  for (const auto& m : all_.members.everybody()) {
    if (m.info.id == ctx_.self || !is_living(m.state)) continue;
    if (!has_room(m.info.id, all_.members)) members_by_text[full_disk].push_back(m.info.name);
    if (auto text = warning_reported_by(m, all_.members); !text.empty()) members_by_text[text].push_back(m.info.name);
  }
  std::vector<std::string> others;
  std::size_t shown = 0;
  for (auto& [text, names] : members_by_text)
    if (++shown <= max_machine_warnings)
      out.push_back(fmt::format("on {}, {}", some_names(std::move(names)), text));
    else
      others.insert(others.end(), names.begin(), names.end());
  if (!others.empty()) out.push_back(fmt::format("run coterie status on {} for more warnings", some_names(others)));
}

void cluster_health::warn_of_outdated_nodes(std::vector<std::string>& out) const {
  std::map<std::string, std::set<std::string>> names_by_obstacle;
  for (const auto& m : all_.members.everybody())
    if (const auto tag = m.info.tags.find(wire::outdated_tag); tag != m.info.tags.end() && is_living(m.state))
      names_by_obstacle[tag->second].insert(m.info.name);
  for (const auto& [obstacle, names] : names_by_obstacle)
    out.push_back(fmt::format("{} {} for {}", fmt::join(names, ", "),
                              names.size() == 1 ? "is outdated, and waits" : "are outdated, and wait", obstacle));
}

}  // namespace coterie::engine
