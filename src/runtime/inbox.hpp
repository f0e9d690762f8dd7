// Where other threads leave what they want from the loop, and where the answers of their calls are kept until the last
// one. Bounded: it knows what may be refused, what can be joined, and what has to be taken. Knows nothing of how any of
// it is done. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "kernel/seam.hpp"
#include "runtime/rate_limit.hpp"
#include "services/messages/protocol.hpp"

namespace coterie::runtime {

/// These limit what the loop has not taken yet.
struct inbox_limits {
  std::size_t max_calls = 65'536, max_call_bytes = 64u << 20;        ///< one more is refused with errc::limit
  std::size_t max_messages = 65'536, max_message_bytes = 64u << 20;  ///< published; one more is refused in the same way
  std::size_t max_keys = 1'024, max_key_bytes = 256u << 10;          ///< removed from one cache; one more clears it all
  std::size_t messages_per_second = 0;  ///< and questions; 0 = as many as go; one more is refused
};

/// While its mutex is held no memory is taken or given back, but the first time that a cache is told of: a thread of
/// the host can wait long for that (glibc joins all that was freed in small pieces, a million of them in 0.2 s), and
/// the loop would wait with it.
class inbox {
 public:
  using on_answer = std::function<void(wire::response&&, bool last)>;
  using handler = std::shared_ptr<const on_answer>;
  using item = std::variant<engine::call, engine::cancel_call, std::function<void()>>;
  struct added {
    engine::call_id id;
    bool wake = false;                 ///< the loop does not know yet that there is something
    std::optional<failure> refused{};  ///< why it is not taken: the node is over, or a limit
  };
  struct options {
    std::optional<std::chrono::milliseconds> timeout{};
    bool own = false;  ///< asked by the loop itself, which knows how often it does: taken in any case
  };

  explicit inbox(inbox_limits l = {}) : limits_(l), rate_(l.messages_per_second) {}

  /// Takes the answer's handler unless the call is refused; with an empty one nobody waits for an answer. Never refused
  /// for a limit is what ends something that was taken before, and what makes other nodes forget a key without waiting.
  added add(wire::request&& what, on_answer& answer, options o);
  /// No answer of this call is delivered from now on (one may be under way on the loop). True: wake the loop.
  bool cancel(engine::call_id);
  /// Ends a runner's call: a last answer comes behind those under way. True: wake the loop.
  bool end_runner(engine::call_id);
  bool post(std::function<void()>);

  struct entry {
    template <class Item>
    entry(Item&& i, std::size_t size) : what(std::forward<Item>(i)), bytes(size) {}
    item what;
    std::size_t bytes = 0;
    std::uint64_t number = 0;  ///< order of arrival
  };
  /// In order of arrival, until they make so much work (`work_of`). When there is more, messages get no more than half
  /// of it, and what came behind them passes. True: there is more, and nobody will wake the loop for it.
  bool take(std::size_t work, std::list<entry>& to);
  /// A small request is 1.
  static std::size_t work_of(std::size_t bytes) { return 1 + bytes / 4'096; }

  /// Whom to tell; null when nobody is interested (any more).
  handler find(engine::call_id, bool last);
  /// Returns true if this call is still open and can change something.
  bool is_write(engine::call_id) const;
  /// Messages and questions that were refused for being too many.
  std::uint64_t refused_messages() const;
  /// While `accepts` is false, add() refuses cache invalidations with errc::closed. The queued ones stay.
  void accept_invalidations(bool accepts);
  /// No call is taken from now on; gives those that were waiting.
  std::vector<handler> close(failure why);

 private:
  struct queue {
    std::list<entry> list;
    std::size_t bytes = 0;
  };
  struct caller {
    handler answer;
    bool answered = false;  // find() has returned the handler
    bool is_write = false;
  };
  /// What is queued to be removed from one cache.
  struct removals {
    std::size_t keys = 0, bytes = 0;
    bool all = false;
    std::uint64_t except = 0;  ///< The subscriber that the queued removal of all keys does not reach, or 0.
  };

  bool has_room(bool message, std::size_t size) const;
  bool join(wire::invalidate_cache&, std::optional<std::string>& unsaid);
  void on_taken(const engine::call&);
  bool push(queue&, std::list<entry>&);

  const inbox_limits limits_;
  mutable std::mutex mutex_;
  queue calls_, messages_;
  std::map<std::string, removals> removals_;  // by cache; take() drops unused entries
  std::map<std::uint64_t, caller> answers_;
  std::uint64_t last_ = 0, arrived_ = 0;
  std::optional<failure> closed_;
  bool accepts_invalidations_ = true;
  rate_limit rate_;
  std::uint64_t refused_messages_ = 0;
};

}  // namespace coterie::runtime
