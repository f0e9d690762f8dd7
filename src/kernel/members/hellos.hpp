// From a stranger's hello to a peer: who may talk with this node, and whose word counts for gossip. Knows neither the
// registry's rules (joining.hpp) nor what peers say afterwards.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/clones.hpp"
#include "kernel/members/crossing.hpp"
#include "kernel/members/levels.hpp"
#include "kernel/members/other_clusters.hpp"
#include "kernel/members/replacement.hpp"
#include "kernel/members/upgrade_guard.hpp"
#include "swim/genesis.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class hellos {
 public:
  struct parts {
    links& to;
    swim::membership& members;
    std::optional<swim::genesis>& genesis;
    std::optional<coterie::engine::replica>& replica;
    const coterie::engine::levels& levels;
    upgrade_guard& guard;
    coterie::engine::crossing& crossing;
    coterie::engine::other_clusters& others;
    coterie::engine::replacement& replacement;
    coterie::engine::clones& clones;
  };
  hellos(context& c, const parts& p)
      : ctx_(c),
        links_(p.to),
        members_(p.members),
        genesis_(p.genesis),
        replica_(p.replica),
        levels_(p.levels),
        guard_(p.guard),
        crossing_(p.crossing),
        others_(p.others),
        replacement_(p.replacement),
        clones_(p.clones) {}

  /// The first thing said on each stream.
  void greet(stream_id);
  /// The cluster is formed: all hear it, and those count from now on that were in no scope before.
  void on_formed();
  void on_hello(stream_id, const swim::hello&);
  /// From a stranger this node hears only messages that lead to one cluster, or tell that the two are not one.
  bool hears(node_id from, const wire::peer_message&) const;
  /// Returns false unless this responds to a test of whether the member's earlier start is still running.
  bool take(const swim::stream_ack&);
  void on_member(const swim::event&);
  void chore();
  /// A stream to that address led back here.
  bool is_self(const address& a) const { return selves_.contains(a); }

 private:
  swim::hello own() const;
  void send_hello(stream_id);
  std::optional<swim::seed_slot> member_at(const address&) const;
  void tell_all();
  bool has_place() const;
  bool is_founder_new(const swim::hello&) const;
  void on_other_cluster(stream_id, const swim::hello&);
  bool is_for(const std::vector<std::string>& certified, const swim::hello&) const;
  bool speaks_for_itself(stream_id, const swim::hello&);
  std::optional<wire::join_answer> too_old(const swim::hello&) const;
  void ignore_old_node(stream_id, const swim::hello&);
  void refuse(stream_id, const char* counter, wire::join_answer);
  void introduce(const swim::hello&);
  std::optional<wire::join_answer> judge(const swim::hello&);
  bool may_displace_original(stream_id, const swim::hello&) const;
  void probe_original(const swim::hello&);
  bool can_vouch_for(stream_id, const swim::hello&) const;

  context& ctx_;
  links& links_;
  swim::membership& members_;
  std::optional<swim::genesis>& genesis_;
  std::optional<replica>& replica_;
  const levels& levels_;
  upgrade_guard& guard_;
  crossing& crossing_;
  other_clusters& others_;
  replacement& replacement_;
  clones& clones_;
  std::map<node_id, swim::hello> early_{};  // who showed a cluster before this node had one
  std::set<node_id> placed_{};              // with a stream once, and a place in this cluster
  std::set<address> selves_{};              // seeds by which this node met itself
  // What all were told: that its cluster is unused, and that it has a place there.
  std::pair<bool, bool> told_{false, true};
  std::map<node_id, swim::hello> out_of_scope_;  // with a stream, of another scope: what they last said of themselves
  // By id and startup number: whether an earlier start of that node has responded since that hello.
  std::map<std::pair<node_id, std::uint64_t>, bool> has_original_;
  std::string last_refusal_;
  std::set<address> ignored_;  // the old nodes that a warning has named
  bool demanded_ = false;      // proofs, when it was looked last
};

}  // namespace coterie::engine
