#include "services/messages/gap_notices.hpp"

#include <algorithm>

#include "kernel/requests/outbox.hpp"

namespace coterie::engine {

namespace {
// These two count election timeouts.
constexpr int ordinary_election = 2, long_outage = 5;
// A stream that stalled when the outage began may still end after net::transport's stall timeout, and lose its frames.
constexpr duration stalled_streams_end = 7s;
// The upper bound applies if gossip never agrees, as in a large cluster whose members keep changing.
constexpr duration min_settling_time = 1s, max_settling_time = 10s;
}  // namespace

void gap_notices::chore() {
  const auto now = ctx_.now.steady;
  if (replica_) {
    const auto timeout = std::max<duration>(replica_->core().longest_election_timeout(), 500ms);
    if (now - contact_ > ordinary_election * timeout || ctx_.resumed > contact_) {
      if (!outage_) outage_ = outage{contact_, accusations_};
      // A pause does not count here, because nothing is lost if the peers were paused too.
      if (now - std::max(contact_, ctx_.had_quorum) > long_outage * timeout) outage_->is_long = true;
      outage_->ended = never;
    }
    if (!outbox::quorum_contact(&*replica_, now)) return;
  }
  contact_ = now;
  accusations_ = members_.accusations_heard();
  if (!outage_) return;
  outage_->ended = std::min(outage_->ended, now);
  if (!has_settled(*outage_)) return;
  // A suspicion suffices, because a node that refutes it may never hear that it was declared unreachable meanwhile.
  const bool is_lasting = outage_->is_long || accusations_ != outage_->accusations;
  if (!is_lasting || bus_.report_gap()) outage_.reset();
}

// A peer sends only to the members that it regards as alive. The digest of its view shows which those are.
bool gap_notices::has_settled(const outage& o) const {
  const auto now = ctx_.now.steady;
  if (now < o.began + stalled_streams_end || now < o.ended + min_settling_time) return false;
  if (now >= o.ended + max_settling_time) return true;
  for (const auto& m : members_.everybody()) {
    if (m.info.id == ctx_.self || !is_living(m.state)) continue;
    if (members_.last_datagram_from(m.info.id) < o.ended || m.view_digest != members_.view_digest()) return false;
  }
  return true;
}

}  // namespace coterie::engine
