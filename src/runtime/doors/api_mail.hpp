// The answers of the loop on their way to the API's thread. The loop never waits: when that thread is far behind,
// streams that have no end of their own are failed. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <utility>
#include <vector>

#include "base/overloaded.hpp"
#include "wire/request.hpp"

namespace coterie::runtime {

class api_mail {
 public:
  struct letter {
    std::uint64_t call = 0;  ///< zero: the node has halted
    wire::response what;
    bool last = true;
  };

  /// True: the reader has to be woken. `is_over` belongs to the call, and is set when it is failed here.
  bool add(std::uint64_t call, const wire::response& what, bool last, bool& is_over) {
    if (is_over) return false;
    const auto size = size_in_stream(what);
    letter l{call, what, last};
    const std::scoped_lock lock(mutex_);
    is_over = size > 0 && bytes_ > most_bytes;
    if (is_over) l = {call, failure{errc::unavailable, "this node has more to tell than it can send: begin again"}};
    bytes_ += size;
    letters_.push_back(std::move(l));
    return letters_.size() == 1;
  }

  /// `to` is empty.
  void take(std::vector<letter>& to) {
    const std::scoped_lock lock(mutex_);
    to.swap(letters_);
    bytes_ = 0;
  }

 private:
  static constexpr std::size_t most_bytes = 64u << 20;

  /// Zero for what comes once, or only as often as it was asked for.
  static std::size_t size_in_stream(const wire::response& r) {
    constexpr auto each = sizeof(letter);
    return std::visit(overloaded{
                          [](const wire::kv_out& x) { return each + (x.value ? x.value->size() : 0); },
                          [](const wire::message_out& x) { return each + x.body.size(); },
                          [](const wire::question_out& x) { return each + x.body.size(); },
                          [](const wire::invalidation_out& x) {
                            return each + (x.key ? x.key->size() : 0) +
                                   (x.copy && x.copy->value ? x.copy->value->size() : 0);
                          },
                          [](const wire::event_out&) { return 2 * each; },
                          [](const auto&) { return std::size_t{0}; },
                      },
                      r);
  }

  std::mutex mutex_;
  std::vector<letter> letters_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::runtime
