// The loop's responses on their way to the API's thread. Those that carry a lease go first, and small responses
// overtake large pages; the responses to one call stay in order. The loop never waits: when the API's thread is far
// behind, streams without flow control are failed. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "base/memory_budget.hpp"
#include "services/clients/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "wire/cluster_requests.hpp"
#include "wire/request.hpp"

namespace coterie::runtime {

class api_mail {
 public:
  struct letter {
    std::uint64_t call = 0;  ///< zero: the node has halted
    wire::response what;
    bool last = true;
    std::size_t bytes = 0;
  };
  /// The state of one call, which the caller keeps between its responses.
  struct sender {
    std::uint64_t call = 0;
    bool is_urgent = false;
    bool has_sent = false, is_over = false;
  };

  explicit api_mail(std::shared_ptr<memory_budget> b) : budget_(std::move(b)) {}

  /// Workers are included because a stop request must not be overtaken by a heartbeat that extends the work's validity.
  static bool is_urgent(const wire::request& r) {
    return holds_alternative<wire::acquire_lock>(r) || holds_alternative<wire::release_lock>(r) ||
           holds_alternative<wire::work_queue>(r) || holds_alternative<wire::add_runner>(r) ||
           holds_alternative<wire::client_renew>(r);
  }

  /// Returns true if the reader must be woken. It then calls take_turn() until that returns false.
  bool add(sender& from, wire::response what, bool last) {
    if (from.is_over) return false;
    const auto size = sizeof(letter) + wire::response_size(what);
    letter l{from.call, std::move(what), last, size};
    const bool is_first = !std::exchange(from.has_sent, true);
    const std::scoped_lock lock(mutex_);
    if (from.is_urgent) {
      urgent_.push_back(std::move(l));
      has_urgent_ = true;
    } else if (is_first && last && l.bytes > bytes_a_turn) {
      pages_.push_back(std::move(l));  // its request has reserved the memory
    } else {
      from.is_over = is_pushed(l.what) && bytes_ > std::max(budget_->limit / 2, min_backlog);
      if (from.is_over)
        l = {from.call, failure{errc::unavailable, "the node cannot send events as fast as they occur: reconnect"}};
      bytes_ += l.bytes;
      budget_->used += l.bytes;
      ordinary_.push_back(std::move(l));
    }
    return !std::exchange(is_awake_, true);
  }

  bool has_urgent() const { return has_urgent_; }
  std::vector<letter> take_urgent() {
    const std::scoped_lock lock(mutex_);
    has_urgent_ = false;
    return std::exchange(urgent_, {});
  }

  /// Appends a bounded amount of the other responses, with at most one large page. Returns true if more are waiting.
  bool take_turn(std::vector<letter>& to) {
    const std::scoped_lock lock(mutex_);
    std::size_t taken = 0;
    for (; !ordinary_.empty() && taken < bytes_a_turn; ordinary_.pop_front())
      taken += to.emplace_back(std::move(ordinary_.front())).bytes;
    bytes_ -= taken;
    budget_->used -= taken;
    // While both kinds are waiting, they get an equal share of the bytes.
    owed_ = ordinary_.empty() ? 0 : owed_ - std::min(owed_, taken);
    if (!pages_.empty() && owed_ == 0) {
      owed_ = to.emplace_back(std::move(pages_.front())).bytes;
      pages_.pop_front();
    }
    is_awake_ = !ordinary_.empty() || !pages_.empty() || !urgent_.empty();
    return is_awake_;
  }

 private:
  static constexpr std::size_t bytes_a_turn = 256u << 10, min_backlog = 16u << 20;

  /// Returns true for events that arrive whether or not the client keeps up.
  static bool is_pushed(const wire::response& r) {
    return holds_alternative<wire::kv_out>(r) || holds_alternative<wire::message_out>(r) ||
           holds_alternative<wire::question_out>(r) || holds_alternative<wire::invalidation_out>(r) ||
           holds_alternative<wire::event_out>(r) || holds_alternative<wire::membership_event>(r);
  }

  const std::shared_ptr<memory_budget> budget_;
  std::mutex mutex_;
  std::vector<letter> urgent_;
  std::deque<letter> ordinary_, pages_;
  std::size_t bytes_ = 0;  // of ordinary_
  std::size_t owed_ = 0;   // to ordinary_, before the next page
  std::atomic<bool> has_urgent_{false};
  bool is_awake_ = false;
};

}  // namespace coterie::runtime
