// Passes the renewals of client sessions to the leader in batches. A client gets its response only after this node has
// applied everything that was committed when the leader received the renewal, so the response shows every broken lock.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

class client_renewals {
 public:
  // The ids start at a random number, so that an acknowledgement for an earlier process matches none of them.
  client_renewals(context& c, const std::optional<replica>& r) : ctx_(c), replica_(r), last_id_(c.start / 2) {}

  void renew(call_id, const machine::client_header&, duration timeout);
  /// Responds to the renewals that are complete, and returns those to send to the leader now.
  std::vector<wire::keepalive> settle();
  /// Returns false if the acknowledgement is not for a client.
  bool on_ack(const wire::keepalive_ack&);
  void on_new_leader();
  void retry();
  bool waits() const { return !pending_.empty(); }
  instant next_wake() const { return unsent_.empty() ? never : next_batch_; }

 private:
  struct renewal {
    call_id call;
    machine::client_header header;
    instant deadline;
    instant resend = never;
  };
  void finish(std::uint64_t id, wire::response);

  context& ctx_;
  const std::optional<replica>& replica_;
  std::uint64_t last_id_;
  std::map<std::uint64_t, renewal> pending_;
  std::vector<std::uint64_t> unsent_;
  std::multimap<log_index, std::uint64_t> confirmed_;  // by the index that they wait for
  instant next_batch_ = instant::min();
};

/// Returns how long a client may rely on a renewal. The margin gives its handlers time to stop.
wire::milliseconds client_validity(wire::milliseconds ttl, const options&);

}  // namespace coterie::engine
