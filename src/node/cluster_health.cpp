#include "node/cluster_health.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/shell_word.hpp"
#include "base/sort.hpp"
#include "kernel/leader/leader_gossip.hpp"
#include "kernel/leader/parts.hpp"
#include "kernel/members/broken_links.hpp"
#include "kernel/members/key_names.hpp"
#include "kernel/members/leader_findings.hpp"
#include "kernel/members/non_voters.hpp"
#include "node/quotas.hpp"
#include "services/jobs/job_conditions.hpp"
#include "services/queues/queue_conditions.hpp"
#include "services/tokens/token_expiry.hpp"

namespace coterie::engine {

namespace {
constexpr duration settling_time = 5s;  // An election, or a starting node's first contacts, take less.
constexpr duration restart_time = 20s;
constexpr duration transient_warning_time = 10min;
constexpr std::size_t max_texts_per_code = 5;

using name_list = std::vector<std::string>;

/// Adds a condition whose summary has the names in place of "{}", unless there are none.
void add_for(name_list names, wire::conditions& all, wire::condition_code code, std::string_view summary,
             std::string remedy) {
  if (names.empty()) return;
  sort_by(names);
  auto text = fmt::format(fmt::runtime(summary), wire::some_names(names));
  all.push_back(wire::make_condition(code, std::move(text), std::move(remedy), std::move(names)));
}

std::string staleness_text(std::optional<duration> age) {
  return age ? fmt::format("{} s old", std::chrono::ceil<std::chrono::seconds>(*age).count()) : "arbitrarily stale";
}

std::string recover_command(const options& o, std::string_view new_directory) {
  return fmt::format("coterie cluster recover --from {} --data {} --name {} --bind {}", shell_word(o.data_directory),
                     shell_word(new_directory), shell_word(o.name), shell_word(o.advertise.str()));
}
}  // namespace

cluster_health::cluster_health(kernel& k, const own_conditions& own, const plugins& p, const activities& a,
                               const comparisons& c, const local_jobs& l, const journal_lags& lags)
    : k_(k), own_(own), plugins_(p), activities_(a), comparisons_(c), local_jobs_(l), lags_(lags) {
  k.leader->monitor.find_conditions = [this] { return of_members(); };
}

void cluster_health::on_member(const swim::event& e) {
  if (e.who.state == swim::member_state::stopping)
    stopped_.try_emplace(e.who.info.id, k_.ctx.now.steady);
  else if (e.who.state != swim::member_state::unreachable)
    stopped_.erase(e.who.info.id);
}

void cluster_health::watch() {
  if (k_.replica)
    applications_.watch(k_.replica->machine(), k_.ctx.now.steady);
  else
    started_ = k_.ctx.now.steady;
}

void cluster_health::chore() {
  if (k_.opt.gossip_only) has_reached_seed_ = has_reached_seed();
  only_copy_.watch(only_copy_.is_possible() ? laggards() : std::map<node_id, observation>());
}

bool cluster_health::has_reached_seed() const {
  return has_reached_seed_ || std::ranges::any_of(k_.ctx.seeds.all(), [this](const address& seed) {
           const auto id = k_.links.answered_at(seed);
           return id && id != k_.ctx.self;
         });
}

bool cluster_health::has_stopped(node_id id) const {
  const auto* known = k_.replica ? k_.replica->machine().member(id) : nullptr;
  const auto* seen = k_.members.find(id);
  return stopped_.contains(id) || (seen != nullptr && k_.members.has_stopped(*seen)) ||
         (known != nullptr && known->stopped);
}

bool cluster_health::has_quorum() const {
  return k_.replica && outbox::quorum_contact(&*k_.replica, k_.ctx.now.steady);
}

bool cluster_health::has_met_members() const { return k_.ctx.now.steady - started_ >= settling_time; }

// ---- the views -----------------------------------------------------------------------------------------------------

wire::conditions cluster_health::conditions() const {
  auto all = of_members();
  k_.clones.add_conditions(all);
  if (k_.opt.encryption == encryption::none && !k_.opt.advertise.is_loopback())
    all.push_back(wire::make_condition("unencrypted",
                                       "this node communicates without encryption (--insecure), so anyone who can "
                                       "reach its port can join the cluster and read its data",
                                       "give all nodes a cluster key, and remove that option"));
  if (k_.replica) {
    if (const auto& found = k_.zones.warning()) all.push_back(*found);
    applications_.add_condition(k_.ctx.now.steady, all);
    add_quota_conditions(k_.replica->machine(), k_.ctx.now.wall, all);
    add_queue_conditions(*k_.replica, all);
    add_job_conditions(k_.replica->machine(), k_.members, k_.ctx.now.wall, all);
    lags_.add_instance_conditions(all);
    add_token_conditions(k_.replica->machine(), k_.ctx.now.wall, all);
  }
  add_hung_handlers(k_.replica ? &k_.replica->machine() : nullptr, local_jobs_.state(), k_.ctx.now.wall, all);
  return all;
}

void cluster_health::add_to(wire::status_info& s) const {
  auto all = conditions();
  if (k_.replica && k_.replica->leader())
    s.may_fail =
        status_may_fail(k_.leader->monitor.replicas(all), spare_voters_reported_by(k_.replica->leader(), k_.members));
  if (k_.replica && !has_quorum())
    s.without_quorum_ms = static_cast<std::uint64_t>((k_.ctx.now.steady - k_.ctx.had_quorum) / 1ms);
  s.only_copy_since = only_copy_.since().value_or(wall_time());
  auto& other_plugins = s.counters["setup.other_components"];
  auto& other_homes = s.counters["setup.other_shared_home"];
  for (auto& c : all) {
    if (c.is("plugins_differ")) other_plugins = c.count;
    if (c.is("shared_home_differs")) other_homes = c.count;
    wire::add_condition(s, std::move(c));
  }
}

void cluster_health::add_to(wire::member_list& list) const {
  std::map<node_id, std::vector<wire::broken_link>> links;
  for (const auto& l : faulty_links(k_.members)) links[l.from->info.id].push_back(described(l));
  std::map<std::string, std::set<std::string>> codes;
  for (const auto& c : of_members())
    for (const auto& name : c.subjects)
      if (c.level != wire::severity::notice) codes[name].insert(c.code);
  const auto behind = laggards();
  for (auto& m : list.members) {
    if (const auto own = links.find(m.id); own != links.end()) m.broken_links = std::move(own->second);
    if (const auto own = codes.find(m.name); own != codes.end() && m.state != wire::member_standing::left)
      m.conditions.assign(own->second.begin(), own->second.end());
    // Without a leader, this node does not know how far the log goes.
    if (!has_quorum() || m.role == wire::member_role::none) continue;
    const auto commit = k_.replica->core().commit();
    if (const auto seen = behind.find(m.id); seen != behind.end())
      m.lag = commit.value - std::min(commit, seen->second.position).value;
    else if (k_.members.lives(m.id))
      m.lag = 0;
  }
}

// ---- the conditions of members -------------------------------------------------------------------------------------

wire::conditions cluster_health::of_members() const {
  auto all = link_conditions(faulty_links(k_.members));
  if (k_.genesis && !k_.replica && !k_.healer)
    all.push_back(wire::make_condition("forming", k_.genesis->situation(),
                                       "if this lasts, run coterie doctor on each seed", {k_.opt.name}));
  if (k_.opt.gossip_only && !has_reached_seed()) add_unreached_seeds(all);
  if (k_.replica) {
    add_quorum(all);
    add_sole_voter(all);
    only_copy_.add_condition(all);
    add_findings_of_leader(all);
    add_no_active_node(all);
    comparisons_.add_condition(all);
  }
  add_missing_members(all);
  add_reported(all);
  add_gossiped_state(all);
  plugins_.add_conditions(all);
  add_missing_keys(k_.members, all);
  return all;
}

// The node stays ready, because a deployment may start the other seeds only when the first one is.
void cluster_health::add_unreached_seeds(wire::conditions& all) const {
  name_list others;
  for (const auto& seed : k_.ctx.seeds.all())
    if (seed != k_.opt.advertise && k_.links.answered_at(seed) != k_.ctx.self) others.push_back(seed.str());
  if (others.empty()) return;
  all.push_back(wire::make_condition(
      "forming", fmt::format("this node has not reached any of its seeds ({})", wire::some_names(others)),
      "start one of them, check the network, or list running members in --seeds", {k_.opt.name}));
}

/// Returns the voters that are gone, and whose names belong to live nodes with new ids.
name_list cluster_health::replaced_voters() const {
  name_list names;
  for (const auto id : k_.replica->core().conf().voters) {
    const auto name = k_.names.of(id);
    const auto is_successor = [&](const swim::member& m) { return m.info.name == name && is_living(m.state); };
    if (!k_.members.lives(id) && id != k_.ctx.self && std::ranges::any_of(k_.members.everybody(), is_successor))
      names.push_back(name);
  }
  return names;
}

void cluster_health::add_quorum(wire::conditions& all) const {
  if (has_quorum() || k_.ctx.abstains()) return;
  const auto& voters = k_.replica->core().conf().voters;
  const auto lives = [&](node_id id) { return id == k_.ctx.self || k_.members.lives(id); };
  const bool has_live_majority = 2 * std::ranges::count_if(voters, lives) > std::ssize(voters);
  if (!has_met_members() || (has_live_majority && k_.ctx.now.steady - k_.ctx.had_quorum < settling_time))
    return all.push_back(wire::make_condition("awaiting_leader", "no leader is known at the moment, so writes wait",
                                              "wait a few seconds", {k_.opt.name}));
  const char* remedy = has_live_majority
                           ? "enough voters are alive, so check this node's links to them, and their disks"
                           : "if other nodes have a quorum, repair this node's network; otherwise, start "
                             "or reconnect the other voters";
  if (const auto replaced = replaced_voters(); !replaced.empty() && 2 * replaced.size() >= voters.size()) {
    const bool is_survivor = k_.replica->core().conf().is_voter(k_.ctx.self) || voters.size() == 1;
    remedy = "see majority_lost";
    add_for(replaced, all, "majority_lost",
            "{} came back with empty data directories, so the remaining voters can never form a majority",
            "unless the old directories still exist, stop all nodes, and run " +
                (is_survivor ? fmt::format("`{}`", recover_command(k_.opt, "NEW_DIR"))
                             : "coterie cluster recover on a voter that has its data"));
  } else if (add_sole_voter_down(all)) {
    remedy = "see sole_voter_down";
  }
  all.push_back(wire::make_condition(
      "no_quorum",
      "no contact with a majority of the voters: locks, writes and cluster jobs are blocked, and this node's data may "
      "be " +
          staleness_text(k_.reads.age()),
      remedy, {k_.opt.name}));
}

// This node's configuration may be stale, so the text says only what the node knows. A joint configuration does not
// show which node will have the vote (tests/model/pair.cpp).
bool cluster_health::add_sole_voter_down(wire::conditions& all) const {
  const auto& conf = k_.replica->core().conf();
  if (conf.voters.size() != 1 || conf.outgoing.size() > 1) return false;
  name_list down;
  for (const auto id : conf.members())
    if (conf.is_voter(id) && id != k_.ctx.self && !k_.members.lives(id)) down.push_back(k_.names.of(id));
  if (down.empty()) return false;
  const auto names = wire::some_names(down);
  const auto summary = conf.joint() ? "{} is down or cut off, and the only vote was moving when this node last had "
                                      "contact, so both nodes may be needed"
                                    : "{} is down or cut off, and was the only voter when this node last had contact";
  const auto& directory = k_.opt.data_directory;
  const auto recovered = directory.substr(0, directory.find_last_not_of('/') + 1) + "-recovered";
  add_for(
      std::move(down), all, "sole_voter_down", summary,
      fmt::format("start or reconnect {0}, which loses nothing. If that is impossible, make sure that all other "
                  "nodes are off, stop this node, and run `{1}` as its user, who must be able to create or write "
                  "the new directory. This loses all writes that {0} acknowledged after entry {2}, the last one "
                  "that this node received. Then start {0} and all other nodes with an empty "
                  "data directory and this node as their seed. With their old data, they would run a second cluster "
                  "until they reach this node",
                  names, recover_command(k_.opt, recovered), k_.replica->core().last_index()));
  return true;
}

// A managed node takes turns with its partner while this notice is present, so an election does not remove it.
void cluster_health::add_sole_voter(wire::conditions& all) const {
  const auto& conf = k_.replica->core().conf();
  if (conf.voters.size() != 1 || std::ranges::any_of(all, [](const auto& c) { return c.is("no_quorum"); })) return;
  const auto voter = conf.voters.front();
  const auto may_vote = [&](const auto& m) {
    return m.first != voter && !m.second.removed && !is_non_voter(m.first, k_.members);
  };
  if (vote_transfer_of(voter, k_.members) == vote_transfer::off ||
      std::ranges::none_of(k_.replica->machine().members(), may_vote))
    return;
  if (conf.joint())
    add_for({k_.names.of(voter)}, all, "sole_voter", "the only vote is moving to {}", "keep both nodes running");
  else
    add_for({k_.names.of(voter)}, all, "sole_voter", "{} is the only voter, and transfers its vote when it stops",
            "if all nodes stop, start the last voter first");
}

/// Returns true for a transient member without a vote that the cluster has recorded as failed for a long time.
bool cluster_health::is_dispensable(node_id id) const {
  const auto* m = k_.replica ? k_.replica->machine().member(id) : nullptr;
  return m != nullptr && m->away != wall_time() && k_.replica->lived() - m->away >= transient_warning_time &&
         has_flag(id, wire::transient_tag, k_.members) && !k_.replica->core().conf().is_voter(id);
}

// A member without a vote that was stopped on purpose is no problem.
void cluster_health::add_missing_members(wire::conditions& all) const {
  name_list missing, transient, stopped, restarting;
  const auto add = [&](node_id id, const std::string& name) {
    if (!has_stopped(id)) return (is_dispensable(id) ? transient : missing).push_back(name);
    if (!k_.replica || !k_.replica->core().conf().is_voter(id)) return;
    const auto announced = stopped_.find(id);
    const auto since = announced != stopped_.end() ? announced->second : started_;
    (k_.ctx.now.steady - since < restart_time ? restarting : stopped).push_back(name);
  };
  if (k_.replica) {
    const auto replaced = has_quorum() ? name_list() : replaced_voters();
    for (const auto& [id, m] : k_.replica->machine().members()) {
      const auto* seen = k_.members.find(id);
      const bool is_gone = seen != nullptr ? seen->state == swim::member_state::unreachable : has_met_members();
      if (!m.removed && is_gone && std::ranges::count(replaced, m.name) == 0) add(id, m.name);
    }
  } else if (k_.opt.gossip_only) {
    // A restart without a data directory changes a node's id but not its name.
    for (const auto& m : k_.members.everybody())
      if (m.state == swim::member_state::unreachable && !k_.members.find_name(m.info.name)) add(m.info.id, m.info.name);
  }
  // A removal needs a quorum. Without one, the members that seem to be missing may be the healthy ones.
  add_for(
      std::move(missing), all, "member_unreachable", "{} cannot be reached",
      fmt::format("check the process, the machine and the network{}",
                  has_quorum() || k_.opt.gossip_only ? "; use coterie remove for a member that is gone for good" : ""));
  add_for(std::move(transient), all, "transient_unreachable", "{} cannot be reached, but is transient and has no vote",
          "it will be reaped unless it returns");
  constexpr std::string_view still_votes =
      "the voters still include {}, which stopped, so the cluster tolerates fewer failures";
  add_for(std::move(stopped), all, "voter_stopped", still_votes, "restart or replace it");
  add_for(std::move(restarting), all, "voter_restarting", still_votes, "stop no other voter until it is back");
}

// A member that is starting or restarting may be about to become active. A node that has only just started may not have
// met the active members, and one without a quorum may be cut off from them.
void cluster_health::add_no_active_node(wire::conditions& all) const {
  const auto is_restarting = [&](const auto& stop) { return k_.ctx.now.steady - stop.second < restart_time; };
  if (!has_met_members() || std::ranges::any_of(stopped_, is_restarting)) return;
  const auto is_unseen = [&](const auto& m) { return !m.second.removed && !k_.members.lives(m.first); };
  if (!has_quorum() && std::ranges::any_of(k_.replica->machine().members(), is_unseen)) return;
  name_list passive;
  for (const auto& m : k_.members.everybody()) {
    if (!is_living(m.state)) continue;
    if (activities_.of(m.info.id) != wire::member_activity::passive) return;
    passive.push_back(m.info.name);
  }
  add_for(std::move(passive), all, "no_active_node",
          "every running node ({}) is passive, so no locks are granted, and no jobs or queue entries run",
          "run coterie activate on at least one node");
}

/// Groups the equal conditions that members report about themselves.
void cluster_health::add_reported(wire::conditions& all) const {
  using text = std::pair<std::string, std::string>;
  std::map<std::pair<std::string, wire::severity>, std::map<text, std::set<std::string>>> groups;
  for (const auto& m : k_.members.everybody())
    for (const auto& c : m.info.id == k_.ctx.self ? own_.list() : conditions_reported_by(m, k_.members))
      // Without a quorum, that nobody can commit is no news, and the advice would be wrong.
      if (has_quorum() || !c.is("cannot_commit")) groups[{c.code, c.level}][{c.summary, c.remedy}].insert(m.info.name);
  for (const auto& [kind, texts] : groups) {
    const auto add = [&, &kind = kind](const std::set<std::string>& who, const text& what) {
      const name_list names(who.begin(), who.end());
      all.push_back({kind.first, kind.second, "node", names, names.size(),
                     fmt::format("on {}, {}", wire::some_names(names), what.first), what.second});
    };
    std::set<std::string> without_text;
    std::size_t shown = 0;
    for (const auto& [what, who] : texts)
      if (!what.first.empty() && (who.contains(k_.opt.name) || ++shown <= max_texts_per_code))
        add(who, what);
      else
        without_text.insert(who.begin(), who.end());
    if (!without_text.empty())
      add(without_text, {fmt::format("the condition {} holds", kind.first), "run coterie status there for details"});
  }
}

std::map<node_id, observation> cluster_health::laggards() const {
  std::map<node_id, observation> all;
  for (const auto& m : k_.members.everybody())
    for (const auto& [id, seen] : health_reported_by(m, k_.members)) {
      const bool knows = id == m.info.id || (k_.replica && k_.replica->leader() == m.info.id);
      if (!knows || !seen.has(symptom::lags)) continue;
      auto& merged = all.try_emplace(id, seen).first->second;
      merged.symptoms |= seen.symptoms;
      merged.position = std::min(merged.position, seen.position);
    }
  return all;
}

/// Adds the conditions that follow from gossip which also serves other purposes.
void cluster_health::add_gossiped_state(wire::conditions& all) const {
  name_list full, suspect, lagging;
  std::map<std::string, name_list> outdated_by_obstacle;
  const auto behind = k_.replica ? laggards() : std::map<node_id, observation>();
  for (const auto& m : k_.members.everybody()) {
    if (!is_living(m.state)) continue;
    if (m.info.id == k_.ctx.self ? k_.ctx.low_disk : has_full_disk(m.info.id, k_.members)) full.push_back(m.info.name);
    if (m.state == swim::member_state::suspect) suspect.push_back(m.info.name);
    if (const auto tag = m.info.tags.find(wire::outdated_tag); tag != m.info.tags.end())
      outdated_by_obstacle[tag->second].push_back(m.info.name);
    // A member that has just returned needs a moment to catch up.
    const auto seen = behind.find(m.info.id);
    if (seen != behind.end() && seen->second.has(symptom::lags_for_long) &&
        std::chrono::abs(k_.ctx.now.wall - m.since) >= settling_time)
      lagging.push_back(m.info.name);
  }
  add_for(std::move(full), all, "disk_full", "on {}, the disk is nearly full, and the node may stop if it fills up",
          "free space, or enlarge the disk");
  add_for(std::move(suspect), all, "member_suspect", "{} missed a probe and may be down",
          "wait while other members check it");
  add_for(std::move(lagging), all, "replication_lag", "replication to {} is more than 10 s behind",
          "check its links, disk and CPU; coterie members shows the lag");
  for (auto& [obstacle, names] : outdated_by_obstacle) {
    sort_by(names);
    const auto* verbs = names.size() == 1 ? "is outdated, and waits" : "are outdated, and wait";
    all.push_back(wire::make_condition("node_outdated",
                                       fmt::format("{} {} for {}", wire::some_names(names), verbs, obstacle),
                                       "let the deploy finish", names));
  }
}

void cluster_health::add_findings_of_leader(wire::conditions& all) const {
  const auto& core = k_.replica->core();
  const auto add = [&](wire::condition_code code) {
    if (auto found = finding_of(core.leader(), code, k_.members)) all.push_back(std::move(*found));
  };
  add("clock_skew");
  add("address_unreachable");
  name_list unwilling;
  for (const auto id : core.conf().voters)
    if (is_non_voter(id, k_.members)) unwilling.push_back(k_.names.of(id));
  add_for(std::move(unwilling), all, "non_voter_votes", "{} is a non-voter but still has a vote",
          "start a member that may vote");
}

}  // namespace coterie::engine
