// Linearizable reads that wait: until a quorum has confirmed them, then until this node has applied as much. All that
// come together share one question. Finds what is due without going through what is not. Knows nothing of what is read,
// or of how a quorum is asked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "kernel/seam.hpp"

namespace coterie::engine {

struct ready_read {
  call_id id;
  instant deadline;
  std::optional<wire::as_of> as_of{};  ///< Only a read that may be stale has it.
};
/// Responds to a read from the state as it is now.
using read_handler = std::function<void(const ready_read&)>;

class barriers {
 public:
  struct wait {
    call_id call;
    read_handler serve;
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
