// Submits the lock requests of client sessions. The log cannot tell whether a node uses a lock or only caches its
// grant, so a request that would be refused because of such a grant asks that node first.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/clients/protocol.hpp"
#include "services/locks/lock_inquiries.hpp"
#include "services/locks/types.hpp"

namespace coterie::engine {

class client_locks final : public proposer {
 public:
  client_locks(context& c, outbox& o, lock_inquiries& i, const std::optional<replica>& r)
      : ctx_(c), outbox_(o), inquiries_(i), replica_(r) {}

  void acquire(call_id, const machine::client_header&, const wire::client_acquire&, instant deadline);
  /// These two return false if the result is for another component.
  void on_answer(const outbox::answered&) override;
  bool on_inquired(const lock_inquiries::finished&);
  void retry();
  bool waits() const { return !awaiting_return_.empty(); }

  /// These end the measurement of a request's wait. Only a grant is recorded in context::lock_wait.
  void on_granted(const machine::lock_holder&);
  void on_withdrawn(session_epoch session, request_seq request) { requested_at_.erase({session, request}); }
  void on_client_ended(session_epoch);
  void on_installed() { requested_at_.clear(); }

 private:
  struct attempt {
    call_id call;
    machine::client_header header;
    machine::lock_acquire command;
    instant deadline;
    instant return_deadline = never;
  };
  void proceed(attempt);

  context& ctx_;
  outbox& outbox_;
  lock_inquiries& inquiries_;
  const std::optional<replica>& replica_;
  std::map<ticket, attempt> submitted_;
  std::map<inquiry_id, attempt> inquiring_;
  std::vector<attempt> awaiting_return_;  // semaphores whose name is still cached as a lock
  std::map<std::pair<session_epoch, request_seq>, instant> requested_at_;  // at most options::max_calls
};

}  // namespace coterie::engine
