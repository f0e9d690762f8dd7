// What must always hold, looked at after every step from outside: the checkers know the whole cluster, the engines know
// nothing of them.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "services/journals/types.hpp"
#include "services/messages/protocol.hpp"
#include "sim/committed_log.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

/// Election safety, log matching, leader append-only, leader completeness, state machine safety, and what never falls
/// (Raft paper, figure 3); configurations that follow each other share a majority (4.3 there); one cluster id
/// (docs/internals/membership.md).
class consensus_checker {
 public:
  explicit consensus_checker(world& w) : world_(w), seen_(world::max_nodes) {}
  void after_step(std::size_t node);
  void on_start(std::size_t node) { seen_[node] = {}; }
  /// The highest index that any node knew to be committed.
  std::uint64_t committed() const { return committed_.empty() ? 0 : committed_.rbegin()->first; }
  std::uint64_t leaders() const { return leaders_.size(); }
  std::uint64_t configurations() const { return configurations_.size(); }  ///< committed
  /// A linearizable read is answered on this node: it has applied all that was committed when the read began
  /// (thesis 6.4).
  void read_served(std::size_t node, std::uint64_t committed_before);
  /// A node told, just now, as of which entry its own state is and how old that may be: nothing is missing from it that
  /// anybody knew to be committed longer ago (docs/internals/consensus.md 1.8).
  void own_state_told(std::size_t node, const wire::as_of&);
  /// Some clock left the assumed bound: what nodes say of ages is not to be believed.
  void clocks_lie() { ages_ = false; }

 private:
  struct node_memory {
    std::uint64_t commit = 0, applied = 0, term = 0, last = 0, last_term = 0;
    raft::role role = raft::role::follower;
  };
  /// An entry is known by index and term (log matching): its content, and the term before it.
  struct known_entry {
    std::uint64_t term, content, previous_term;
  };
  void fail(std::size_t node, const std::string& what);
  void check_log(std::size_t node, const raft::core&, node_memory&);
  void check_leader(std::size_t node, const raft::core&, const node_memory&);
  void check_committed(std::size_t node, const raft::core&, const node_memory&);
  world& world_;
  std::map<std::uint64_t, node_id> leaders_;                   // by term
  std::map<std::uint64_t, std::vector<known_entry>> entries_;  // by index
  struct committed_entry {
    std::uint64_t term, content;
    std::uint64_t in_term;  // of the node that first knew: the leader
  };
  std::map<std::uint64_t, committed_entry> committed_;        // by index
  std::vector<std::pair<virtual_time, std::uint64_t>> grew_;  // when the highest index became known as committed
  bool ages_ = true;
  std::map<std::uint64_t, raft::configuration> configurations_;  // committed ones, by index
  std::map<std::uint64_t, std::uint64_t> digests_;               // applied index -> machine digest
  std::vector<node_memory> seen_;
  cluster_id id_;
};

/// What a node tells another is on its disk first: votes, terms and acknowledged entries (Raft paper, figure 2:
/// "updated on stable storage before responding").
class durability_checker {
 public:
  explicit durability_checker(world& w) : world_(w) {}
  void sent(std::size_t from, byte_view frame);

 private:
  void look(std::size_t from, const raft::message&);
  world& world_;
};

/// A node that was damaged and healed has all that it had promised: its term, what it applied, and every entry behind
/// the state that it got, unless that is of another history (docs/internals/consensus.md 1.6).
class heal_checker {
 public:
  explicit heal_checker(world& w) : world_(w), had_(world::max_nodes) {}
  void damaged(std::size_t node, const raft::recovered& before) { had_[node] = before; }
  void forget(std::size_t node) { had_[node].reset(); }
  void after_step(std::size_t node);

 private:
  world& world_;
  std::vector<std::optional<raft::recovered>> had_;
};

/// Evidence is monotone: what a node believes of another never goes back in (incarnation, state)
/// (docs/internals/membership.md); and a node with another seed list is not mixed with before it is in the cluster.
/// Looked at now and then.
class membership_checker {
 public:
  explicit membership_checker(world& w) : world_(w), looked_(world::max_nodes), believed_(world::max_nodes) {}
  void after_step(std::size_t node);
  void on_start(std::size_t node) { believed_[node].clear(); }

 private:
  void check_scope(std::size_t node);
  world& world_;
  std::vector<std::uint64_t> looked_;
  std::vector<std::map<node_id, std::pair<incarnation, swim::member_state>>> believed_;
};

/// Lock exclusion in real time, rising tokens, and what they are for: a resource that refuses older tokens never has to
/// (docs/services/locks.md).
class lock_checker {
 public:
  explicit lock_checker(world& w) : world_(w) {}
  /// Some clock left the assumed bound: holds may overlap then, tokens still rise and guard.
  void clocks_lie() { exclusion_ = false; }
  /// A caller was told that it holds; it believes so until `until` (real time) unless told otherwise.
  void granted(std::size_t node, std::uint64_t hold, const std::string& lock, std::uint64_t fence, virtual_time until);
  void extended(std::uint64_t hold, virtual_time until);
  void ended(std::uint64_t hold);  ///< the caller stopped believing
  /// The caller writes to the guarded resource, if it still believes.
  void writes(std::uint64_t hold);
  std::uint64_t grants() const { return grants_; }
  const std::map<std::string, std::uint64_t>& fences() const { return last_fence_; }  ///< the last one of each lock

 private:
  struct hold {
    std::size_t node;
    std::string lock;
    std::uint64_t fence;
    virtual_time until;
  };
  world& world_;
  std::map<std::uint64_t, hold> holds_;
  std::map<std::string, std::uint64_t> last_fence_, written_;
  std::uint64_t grants_ = 0;
  bool exclusion_ = true;
};

/// The replicated state has a feature level only when every member supports it, those included that are away
/// (docs/how-to/upgrade.md).
class level_checker {
 public:
  level_checker(world& w, const committed_log& l) : world_(w), log_(l) {}
  void after_step();

 private:
  world& world_;
  const committed_log& log_;
  feature_level level_ = first_level;
};

/// Every node processes every acknowledged entry, in one order, ids rising (docs/services/journals.md), and so does a
/// consumer on each, by a cursor of its own. A node is its identity on disk: a wiped one starts over.
class journal_checker {
 public:
  static constexpr std::array consumers{"", "index"};  ///< the first is the node itself
  explicit journal_checker(world& w) : world_(w) {}
  void acknowledged(const std::string& journal, std::uint64_t id, const std::string& message);
  /// A batch was handed to the processor of this node, which will answer `cursor` (0 = nothing moves).
  void processing(std::size_t node, const std::string& journal, const std::string& consumer,
                  const std::vector<machine::journal_entry>& batch);
  void processed(std::size_t node, const std::string& journal, const std::string& consumer, std::uint64_t cursor);
  /// Somebody looked, processing nothing.
  void seen(const std::string& journal, const std::vector<machine::journal_entry>& list) {
    for (const auto& e : list) learn(journal, e.id, e.message);
  }
  void forget(std::size_t node) {
    std::erase_if(seen_, [&](const auto& x) { return std::get<0>(x.first) == node; });
  }
  /// What an acknowledged entry still misses; empty = every node has it.
  std::string missing(const std::vector<std::size_t>& nodes) const;
  std::uint64_t entries() const;
  /// By journal and id.
  const std::map<std::string, std::map<std::uint64_t, std::string>>& acknowledged() const { return acked_; }

 private:
  struct progress {
    std::uint64_t cursor = 0;
    std::set<std::uint64_t> ids;
    /// How many entries were acknowledged when `ids` was last found to have them all. Both only grow.
    mutable std::size_t complete_at = 0;
  };
  void learn(const std::string& journal, std::uint64_t id, const std::string& message);
  world& world_;
  std::map<std::string, std::map<std::uint64_t, std::string>> acked_, known_;
  std::map<std::string, std::map<std::string, std::uint64_t>> ids_;             // each message is appended once
  std::map<std::tuple<std::size_t, std::string, std::string>, progress> seen_;  // by node, journal and consumer
};

/// Caches follow their source: once everything is quiet no node keeps a value older than an acknowledged invalidation
/// (docs/services/caches.md).
class cache_checker {
 public:
  explicit cache_checker(world& w) : world_(w), held_(world::max_nodes), ids_(world::max_nodes) {}
  std::uint64_t changed(const std::string& key) { return ++source_[key]; }  ///< the version to be acknowledged
  void acknowledged(std::size_t node, const std::string& key, std::uint64_t version);
  /// The node has lost its disk.
  void forget(std::size_t node) { discarded_.insert(ids_[node]); }
  void loaded(std::size_t node, const std::string& key) { held_[node][key] = source_[key]; }
  void invalidated(std::size_t node, const std::optional<std::string>& key);
  bool is_older(std::size_t node, const std::string& key, std::uint64_t version) const {
    const auto held = held_[node].find(key);
    return held != held_[node].end() && held->second < version;
  }
  void on_start(std::size_t node);
  void after_step(std::size_t node);
  /// What is too old; empty = nothing.
  std::string stale() const;

 private:
  world& world_;
  using versions = std::map<std::string, std::uint64_t>;  // by key
  versions source_;
  std::map<node_id, versions> acked_;  // by the node that accepted the invalidation
  std::vector<versions> held_;
  std::vector<node_id> ids_;   // at each node's last start
  std::set<node_id> unknown_;  // These nodes have never joined, and no peer has ever heard of them.
  std::set<node_id> discarded_;
};

/// Messages of one sender and channel come at most once and in order, and never to the sender
/// (docs/services/pub-sub.md).
class message_checker {
 public:
  explicit message_checker(world& w) : world_(w), heard_(world::max_nodes) {}
  void heard(std::size_t node, const wire::message_out&);
  void on_start(std::size_t node) { heard_[node].clear(); }
  /// The next sender of that name is somebody else, who counts from 1 again, boots too: once, after what is on its way.
  void forget(const std::string& sender) { ++others_[sender]; }
  std::uint64_t count() const { return count_; }

 private:
  world& world_;
  struct series {
    std::uint64_t last = 0;
    int begun = 0;  // how often a sender of that name began anew
  };
  std::vector<std::map<std::tuple<std::string, std::uint64_t, std::string>, series>> heard_;
  std::map<std::string, int> others_;
  std::uint64_t count_ = 0;
};

}  // namespace coterie::sim
