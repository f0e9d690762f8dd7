// Serves the long polls through which clients learn of grants and deliveries. A response follows from the request and
// the replicated state, so consecutive polls may go to different nodes.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/clients/protocol.hpp"
#include "services/queues/entry_texts.hpp"
#include "services/queues/queue.hpp"

namespace coterie::engine {

class client_polls final : public disk_reader {
 public:
  client_polls(context& c, outbox& o, const std::optional<replica>& r)
      : ctx_(c), outbox_(o), replica_(r), unknown_until_(c.recovered_end) {}

  void begin(call_id, const machine::client_header&, wire::client_poll);
  void on_applied(const machine::applied&);
  void on_installed();
  void on_read(const read_done&) override;
  bool cancel(call_id);
  /// Serves a bounded number of the polls that are due. To be called at the end of each turn.
  void respond();
  instant next_wake() const { return timers_.empty() ? never : timers_.begin()->first; }

 private:
  struct poll {
    machine::client_header header;
    wire::client_poll request;
    instant until;
    instant timer = never;
    entry_texts disk{};
    std::map<std::uint64_t, machine::entry_text> loaded{};
    int reads = 0;
    bool has_confirmed_stops = false;
  };
  /// The deliveries that the client does not know yet, as far as they fit into one response.
  struct selection {
    std::vector<std::pair<const machine::queue*, const machine::entry_card*>> entries;
    std::vector<const machine::job_run_record*> runs;
    std::vector<wire::delivery_id> still_known;
    std::vector<machine::queue_end> missed;  // detached deliveries that never reached the client
    std::size_t size = 0;
  };

  void wake(session_epoch);
  void set_timer(call_id, poll&, instant);
  void serve(call_id, poll&);
  void confirm_stops(const poll&);
  bool has_news(const poll&) const;
  selection select(const poll&) const;
  /// Returns false if the poll now waits for the disk.
  bool load(call_id, poll&, const selection&);
  void finish(call_id, wire::response);

  context& ctx_;
  outbox& outbox_;
  const std::optional<replica>& replica_;
  std::map<call_id, poll> polls_;
  std::set<std::pair<session_epoch, call_id>> by_session_;
  std::set<std::pair<instant, call_id>> timers_;
  std::map<read_id, call_id> reads_;
  std::map<session_epoch, log_index> changed_;  // when the state of each live session last changed
  log_index unknown_until_;                     // changed_ may lack changes up to here
};

}  // namespace coterie::engine
