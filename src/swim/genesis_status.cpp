// What genesis is waiting for, as one sentence for people. Decides nothing.
#include <algorithm>
#include <set>

#include <fmt/ranges.h>

#include "swim/genesis.hpp"

namespace coterie::swim {
namespace {

template <class T, class F>
std::string join(const std::vector<T>& items, F&& text) {
  std::string out;
  for (const T& i : items) out += (out.empty() ? "" : ", ") + text(i);
  return out;
}

}  // namespace

std::string genesis::show(const std::vector<address>& list) {
  return join(list, [](const address& a) { return a.str(); });
}

std::vector<address> genesis::waiting_for() const {
  std::vector<address> out;
  if (state_.committed && (!state_.committed->lists(self_) || !maps_to_slots(*state_.committed))) return out;
  for (const slot& s : slots_) {
    if (state_.committed ? !s.own && !s.acknowledged : !s.dropped && !s.answers()) out.push_back(s.at);
  }
  return out;
}

std::string genesis::situation() const {
  if (!fatal_.empty()) return fatal_;
  if (!state_.committed) return forming_situation();
  if (!formed_) return fmt::format("cluster {} is being written to disk", state_.id.short_str());
  const auto missing = waiting_for();
  if (missing.empty()) return fmt::format("in cluster {}", state_.id.short_str());
  return fmt::format("in cluster {}, not acknowledged yet by {}", state_.id.short_str(), show(missing));
}

std::string genesis::forming_situation() const {
  if (found_) return fmt::format("found cluster {} at {}, joining it", found_->id.short_str(), found_->where);
  if (opt_.only_joins) {
    const auto silent = silent_seeds();
    return "this node is rejoining, so it waits for a member of an existing cluster, and creates a new one only with "
           "an empty data directory" +
           (silent.empty() ? "" : "; " + silent);
  }
  if (opt_.expect != 0) return counting_situation();
  if (auto text = conflict(); !text.empty()) return text + held_record();
  if (auto text = silent_seeds(); !text.empty()) return text + held_record();
  if (auto text = dead_record(); !text.empty()) return text;
  if (opt_.bootstrap_single && slots_.size() < 2 && state_.accepted) {
    return fmt::format(
        "this node holds the accepted record {} from a longer seed list: `cluster init --discard {}` erases it",
        state_.accepted->id().short_str(), state_.accepted->id().str());
  }
  if (may_found_alone())
    return "checking whether this node's address belongs to an existing cluster before creating a new one";
  const bool seed = std::any_of(slots_.begin(), slots_.end(), [](const slot& s) { return s.own && !s.dropped; });
  if (!seed) return "all seeds are responding, and this node is not one of them: waiting for them to form a cluster";
  if (slots_.size() == 1) return "the only seed is this node itself: a cluster of one needs --bootstrap single";
  if (!attempt_) return fmt::format("all {} seeds are responding and about to form the cluster", slots_.size());
  if (attempt_->proposed) return "the seeds are agreeing on the new cluster, waiting for a majority to store it";
  std::vector<address> silent;
  for (const slot& s : slots_) {
    if (!s.dropped && s.answers() && !attempt_->promises.contains(occupant(s))) silent.push_back(s.at);
  }
  return "the seeds are agreeing on the new cluster" + (silent.empty() ? "" : ", waiting for " + show(silent));
}

std::string genesis::silent_seeds() const {
  const auto missing = waiting_for();
  if (missing.empty()) return {};
  const auto wanted = std::count_if(slots_.begin(), slots_.end(), [](const slot& s) { return !s.dropped; });
  std::string text = fmt::format("{} of {} seeds are responding, waiting for {}",
                                 wanted - static_cast<std::ptrdiff_t>(missing.size()), wanted, show(missing));
  for (const slot& s : slots_) {
    if (!s.answers() && !s.refusal.empty()) text += fmt::format("; {} {}", s.at.str(), s.refusal);
  }
  return text;
}

/// Explains why the expected founders have not formed a cluster.
std::string genesis::counting_situation() const {
  // Each list may omit its own node, so only their union is worth copying, and only if it can name all founders.
  std::set<std::string> listed;
  for (const address& a : list_) listed.insert(a.str());
  for (const slot& s : slots_) {
    if (!s.answer) continue;
    for (const address& a : s.answer->seeds) listed.insert(a.str());
  }
  std::map<node_id, std::string> nodes;
  for (const slot& s : slots_) {
    if (s.answer && !is_configured_alike(*s.answer)) {
      const auto example =
          listed.size() < opt_.expect ? "" : fmt::format(", such as --seeds {}", fmt::join(listed, ","));
      const auto fix = s.answer->digest == digest_
                           ? fmt::format("start it with --bootstrap-expect {}", opt_.expect)
                           : fmt::format(
                                 "its seed list differs, so start all founding nodes with --bootstrap-expect {} and "
                                 "one list that includes each of them{}",
                                 opt_.expect, example);
      return fmt::format(
          "{} at {} cannot be a founding node: {}, or keep it out of the seeds until the cluster has formed",
          s.answer->name, s.at.str(), fix);
    }
    if (s.answers()) nodes.try_emplace(occupant(s), s.own ? opt_.name : s.answer->name);
  }
  std::multiset<std::string> names;
  for (const auto& [id, name] : nodes) names.insert(name);
  const auto seen =
      fmt::format("--bootstrap-expect is {}, and the seeds ({}) lead to {} node{}{}{}", opt_.expect, show(list_),
                  nodes.size(), nodes.size() == 1 ? "" : "s", nodes.empty() ? "" : ": ", fmt::join(names, ", "));
  if (nodes.size() > opt_.expect) {
    return fmt::format(
        "{}; no cluster forms from a subset, so stop the extra nodes and remove them from DNS until it has formed, or "
        "restart all nodes with --bootstrap-expect {}",
        seen, nodes.size());
  }
  if (auto text = twins(); !text.empty()) return text;
  if (auto text = silent_seeds(); !text.empty())
    return fmt::format("{}; {}; start a node at each address, or correct the DNS records", seen, text);
  if (nodes.size() < opt_.expect) {
    return fmt::format("{}; {} to --seeds on every node, or to the DNS records of a seed", seen,
                       nodes.contains(self_)
                           ? "start the other nodes, and add their addresses"
                           : fmt::format("if this node is a founder, add its address {}", opt_.advertise.str()));
  }
  if (!nodes.contains(self_)) return seen + "; this node is not one of them, and waits for them to form a cluster";
  if (auto text = dead_record(); !text.empty()) return text;
  return seen + "; waiting until each of them reports the same nodes: if this lasts, run coterie status on the others";
}

/// Founders that could not live in one cluster, and what each needs.
std::string genesis::twins() const {
  std::map<std::string_view, const slot*> names;
  std::map<address, const slot*> places;
  std::set<node_id> ids;
  for (const slot& s : slots_) {
    if (s.dropped || !s.answers() || !ids.insert(occupant(s)).second) continue;
    const auto [named, first] = names.try_emplace(s.own ? opt_.name : s.answer->name, &s);
    if (!first) {
      return fmt::format("refused: seeds {} and {} are both called '{}': start each node with a --name of its own",
                         named->second->at.str(), s.at.str(), named->first);
    }
    const address& at = s.own ? opt_.advertise : s.answer->advertise;
    const auto [placed, alone] = places.try_emplace(at ? at : s.at, &s);
    if (!alone) {
      return fmt::format("refused: seeds {} and {} both advertise {}: start each node with an --advertise of its own",
                         placed->second->at.str(), s.at.str(), placed->first.str());
    }
  }
  return {};
}

/// Describes the first seed whose name can lead to several nodes. Each of them could take that slot for its own.
std::string genesis::ambiguous_seed() const {
  for (const slot& s : slots_) {
    if (s.dropped || s.ambiguous.empty()) continue;
    return fmt::format(
        "refused: seed {} resolves to several addresses ({}), so it could form several clusters: set "
        "--bootstrap-expect to the number of founding nodes, or list each of them in --seeds by its own address",
        s.at.str(), join(s.ambiguous, [](const std::string& a) { return a; }));
  }
  return {};
}

/// Answers that exclude each other: one slot several nodes, two slots one process, two nodes alike, lists that differ.
std::string genesis::conflict() const {
  if (auto text = ambiguous_seed(); !text.empty()) return text;
  std::map<node_id, address> seen;
  for (const slot& s : slots_) {
    if (!s.answers()) continue;
    const node_id id = occupant(s);
    const auto [it, fresh] = seen.try_emplace(id, s.at);
    if (!fresh) {
      return fmt::format("refused: seeds {} and {} are one process (node {}): list each node once", it->second.str(),
                         s.at.str(), id.str());
    }
  }
  if (auto text = twins(); !text.empty()) return text;
  for (const slot& s : slots_) {
    if (s.dropped || !s.answer || is_configured_alike(*s.answer)) continue;
    if (s.answer->expect != 0) {
      return fmt::format(
          "seed {} has --bootstrap-expect {}, but this node does not: set it on all founding nodes or none", s.at.str(),
          s.answer->expect);
    }
    return fmt::format("seed lists differ: here [{}], at {} [{}]: make them equal, and include every founding node",
                       show(list_), s.at.str(), show(s.answer->seeds));
  }
  return {};
}

/// Beside what is waited for: what has to be finished then.
std::string genesis::held_record() const {
  return state_.accepted ? fmt::format("; the accepted record {} is held here", state_.accepted->id().str()) : "";
}

/// An accepted record must be finished before anything else; say so when those who could are gone.
std::string genesis::dead_record() const {
  const auto& r = state_.accepted ? state_.accepted : blocked_;
  if (!r) return {};
  if (!same_list(*r)) {
    return fmt::format(
        "record {} was accepted for another seed list or --bootstrap-expect: restore those settings, or erase it with "
        "`cluster init --discard {}`",
        r->id().short_str(), r->id().str());
  }
  std::vector<node_id> dead;
  for (const seed_slot& s : r->seeds) {
    if (s.id && s.id != self_ && !slot_of(s.id)) dead.push_back(s.id);
  }
  const auto listed = static_cast<std::size_t>(
      std::count_if(r->seeds.begin(), r->seeds.end(), [](const seed_slot& s) { return static_cast<bool>(s.id); }));
  if (listed >= dead.size() + quorum()) return {};
  return fmt::format(
      "record {} was accepted, but too many of the nodes it lists are gone ({}): bring them back, or "
      "erase it with `cluster init --discard {}`",
      r->id().short_str(), join(dead, [](node_id id) { return id.str(); }), r->id().str());
}

}  // namespace coterie::swim
