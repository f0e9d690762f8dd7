// Linearizable reads that wait: until a quorum has confirmed them, then until this node has applied as much. All that
// come together share one question. Finds what is due without going through what is not. Knows nothing of what is read,
// or of how a quorum is asked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <variant>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "engine/seam.hpp"

namespace coterie::engine {

using linearizable_read =
    std::variant<wire::list_locks, wire::list_jobs, wire::job_history, wire::job_output, wire::reset_journal,
                 wire::begin_process, wire::read_snapshot, wire::wait_visible, wire::invalidate_cache, wire::get_kv,
                 wire::watch_kv, wire::read_journal, wire::list_queues, wire::list_aside, wire::order_entry,
                 wire::page_kv, wire::list_tokens, wire::list_clients, wire::list_entries, wire::wait_entry,
                 wire::change_entries>;

class barriers {
 public:
  struct wait {
    call_id call;
    linearizable_read what;
    instant deadline;
  };
  struct question {
    times asked;
    instant again;               ///< without an answer until then its calls are asked for anew
    std::vector<call_id> calls;  ///< some may be gone
  };

  std::size_t size() const { return waits_.size(); }
  bool empty() const { return waits_.empty(); }
  /// To be asked for.
  void add(wait);
  bool cancel(call_id);

  bool anybody_to_ask() const { return !to_ask_.empty(); }
  /// For all that there are to ask for, by a number that no question had before (etcd#20418).
  void ask(std::uint64_t number, question);
  const question* find(std::uint64_t number) const;
  /// Its calls may be served when this much is applied.
  void confirm(std::uint64_t number, log_index);
  void refuse(std::uint64_t number, instant again);
  /// Those that may be served.
  std::vector<wait> take_applied(log_index applied);
  /// Those whose time is over.
  std::vector<wait> tick(instant now);

 private:
  std::map<call_id, wait> waits_;
  std::vector<call_id> to_ask_;  // here, too, some may be gone
  std::map<std::uint64_t, question> questions_;
  std::map<log_index, std::vector<call_id>> confirmed_;
  instant next_deadline_ = never;  // none is earlier
};

}  // namespace coterie::engine
