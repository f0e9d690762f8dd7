// What a leader does for the votes: it watches who is fit for one, has the configuration of the log follow that
// (voters.hpp), and tells all members how many voters may fail. What it saw of members is kept by every node.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/leader/lead_placement.hpp"
#include "kernel/leader/succession.hpp"
#include "kernel/leader/vote_report.hpp"
#include "kernel/leader/voters.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/names.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

class electorate {
 public:
  electorate(context& c, links& l, swim::membership& m, std::optional<replica>& r, const names& n,
             const lead_placement& p, succession& s)
      : ctx_(c), links_(l), members_(m), replica_(r), names_(n), placement_(p), succession_(s) {}

  void on_member(const swim::event&);
  void on_forgotten(node_id id) { gone_since_.erase(id); }
  /// This node leads from now on.
  void on_lead();
  /// Leader only: the next configuration, if another one is due.
  void reconcile();
  /// Until that time, this node transfers its vote to a fit member whenever it is the only voter.
  void offer_vote_until(instant);
  bool offers_vote() const;
  /// Leader only: members that were gone for so long that they lose their place.
  std::vector<machine::command_body> forgettable(wall_time lived) const;
  void chore();

  /// Since anybody heard it last, as far as this node knows; zero while it lives.
  duration silent_for(node_id) const;

 private:
  struct replication {
    log_index match;
    instant stored;   ///< when the member last stored an entry, or lacked none
    instant kept_up;  ///< when it was last caught up
  };

  /// A member may take the only vote once it has answered this heartbeat round and stored the log up to this entry.
  struct readiness_check {
    std::uint64_t round = 0;
    log_index last_entry;
    instant expires;
  };

  std::vector<voter_candidate> candidates();
  bool majority_stores(const std::vector<node_id>& voters) const;
  void renew_readiness_check();
  /// Tries the addresses of those that may get a vote.
  void look_for(const raft::configuration&);
  void try_address(const address&, node_id claimant);
  /// Nobody is at its address.
  bool hidden(node_id) const;
  std::optional<wire::condition> unreached() const;

  context& ctx_;
  links& links_;
  swim::membership& members_;
  std::optional<replica>& replica_;
  const names& names_;
  const lead_placement& placement_;
  succession& succession_;
  std::map<node_id, instant> living_since_, gone_since_;  // by gossip
  std::map<node_id, replication> replication_;            // of each voter and standby
  std::map<node_id, instant> tried_;                      // without an answer at their address, since then
  instant led_since_ = instant::min(), next_spread_ = instant::min(), next_told_ = instant::min();
  instant offers_vote_until_ = instant::min();
  std::vector<node_id> successors_;           // as of the latest reconcile()
  std::optional<readiness_check> readiness_;  // It is set while this leader offers its vote or has successors.
  vote_report told_;
  bool tells_ = false;
};

/// A follower that answers and has nearly all of the log, as its leader sees it.
bool keeps_up(const raft::progress_view&, log_index last);
/// Returns true if the follower may replace the only voter. It must have answered that heartbeat round, and have stored
/// the log up to that entry.
bool may_take_sole_vote(const raft::progress_view&, std::uint64_t round, log_index last_entry, const replica&,
                        const swim::membership&);

}  // namespace coterie::engine
