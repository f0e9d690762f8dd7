// What is behind the handles of coterie.h, and where exceptions become codes. Knows the public C++ API alone, and no
// service of it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "api/core/host_calls.hpp"
#include "api/edge.hpp"
#include "coterie/coterie.h"
#include "coterie/node.hpp"

namespace coterie::c {

struct row {
  std::string name{}, value{};
  std::uint64_t number = 0, more = 0;
};

/// Refers to the strings of its argument.
std::vector<coterie_entry> entries_of(std::span<const journal_entry>);

/// A journal's page with its C form, which points into it.
struct stored_page {
  explicit stored_page(journal_page);
  stored_page(const stored_page&) = delete;

  const journal_page source;
  const std::vector<coterie_entry> entries;
  const coterie_page view;
};

/// Members with their C forms, which point into them.
struct stored_members {
  explicit stored_members(std::vector<member>);
  stored_members(const stored_members&) = delete;

  const std::vector<member> source;
  std::vector<std::vector<coterie_item>> tags;
  std::vector<coterie_member> views;
};

struct job_deleter {
  void operator()(coterie_job* job) const { coterie_job_free(job); }
};

/// What a call gives.
struct gift {
  std::uint64_t number = 0;
  std::vector<row> rows{};
  std::optional<lock_lease> lease{};
  std::unique_ptr<const stored_page> page{};
  std::unique_ptr<coterie_job, job_deleter> job{};
  std::unique_ptr<const stored_members> members{};
  std::optional<ms> age{};  ///< Only a stale read has it.
};

}  // namespace coterie::c

/// It owns itself until the program closes it. Its calls, subscriptions, feeds and running callbacks share it, because
/// a callback can outlast the close.
struct coterie_node : std::enable_shared_from_this<coterie_node> {
  coterie_node(std::shared_ptr<coterie::detail::host_calls> c, coterie::node n)
      : callbacks(std::move(c)), node(std::move(n)) {}

  std::shared_ptr<coterie_node> self;
  const std::shared_ptr<coterie::detail::host_calls> callbacks;
  coterie::node node;
  std::atomic<bool> is_closed = false;

  /// Returns a copy that lives as long as the handle. Use it only for the few distinct strings that describe a node.
  const char* keep(std::string text) {
    const std::scoped_lock lock(strings_mutex_);
    return strings_.insert(std::move(text)).first->c_str();
  }

 private:
  std::mutex strings_mutex_;
  std::set<std::string> strings_;
};
struct coterie_subscription {
  std::shared_ptr<coterie_node> node{};
  /// For a callback that makes several calls, of which one may free this.
  const std::shared_ptr<std::atomic<bool>> is_freed = std::make_shared<std::atomic<bool>>(false);
  std::variant<coterie::subscription, coterie::cache_watch> is{};
};
struct coterie_stop {
  std::stop_token token;
};
struct coterie_lease {
  coterie::lock_lease is;
  coterie_stop lost;
};

/// It owns itself until the program frees it; so do the call under way, and a callback that is due.
struct coterie_call {
  std::shared_ptr<coterie_call> self;
  std::shared_ptr<coterie_node> node;  ///< It is null if the program passed no node.
  coterie::pending_call pending;

  std::mutex mutex;
  std::condition_variable ended;
  std::optional<int> code;  ///< nothing = it is not over
  std::string why;
  coterie::c::gift gift;
  std::vector<coterie_item> items;  ///< point into the gift
  bool has_then = false;
  std::function<void()> then;

  void end(int how, std::string text, coterie::c::gift);
};

namespace coterie::c {

/// Copies as many whole UTF-8 characters as fit, and a terminating NUL.
void copy_text(std::string_view, std::span<char> to) noexcept;
/// Keeps the text for coterie_why, and gives the code.
int refuse(int code, std::string_view why) noexcept;
int code_of(std::error_code) noexcept;
/// In a handler of an exception.
int code_of_exception() noexcept;

template <class F>
int guarded(F f) noexcept {
  try {
    f();
    return COTERIE_OK;
  } catch (...) {
    return code_of_exception();
  }
}

/// These throw bad_argument for a NULL.
void need(bool is_there, const char* what);
std::string_view text_of(const char*);
std::string_view bytes_of(const void*, std::size_t size);
inline std::string or_empty(const char* text) { return text == nullptr ? "" : text; }
/// `key` and `group` may be NULL.
queue_item queue_item_of(const char* type, const char* message, std::size_t size, const char* key, const char* group,
                         std::int64_t delay);
journal_item journal_item_of(const char* type, const char* message, std::size_t size);
/// Throws bad_argument for a NULL, and closed once the program has closed the node.
node& node_of(coterie_node*);

/// Marks a callback that has its own thread, and so can outlast the close of its node. The callback cannot close the
/// node, and may use its handle even after it has freed its own subscription.
class running_callback {
 public:
  explicit running_callback(coterie_node* n) : node_(n->shared_from_this()), scope_(n->callbacks.get(), true) {}

 private:
  const std::shared_ptr<coterie_node> node_;
  const runtime::callback_scope scope_;
};

/// A new call. `begin` gets it, and what it throws is its end.
coterie_call* new_call(coterie_node*,
                       const std::function<pending_call(const std::shared_ptr<coterie_call>&)>& begin) noexcept;

/// Starts `operation`, whose result completes the call. `convert` makes a gift of its value, on the node's loop.
template <class T, class Convert>
pending_call complete_with(const std::shared_ptr<coterie_call>& call, async_call<T> operation, Convert convert) {
  const auto on_result = [call, convert](call_result<T> r) {
    if (!r) return call->end(code_of(r.code()), r.what(), {});
    gift g;
    const int code = guarded([&] { g = convert(std::move(r.value())); });
    call->end(code, code == COTERIE_OK ? "" : coterie_why(), std::move(g));
  };
  return detail::maker::begin(std::move(operation), on_result);
}

/// `make` takes the node and returns an async_call, for complete_with().
template <class Make, class Convert>
coterie_call* begin_call(coterie_node* n, Make make, Convert convert) noexcept {
  return new_call(
      n, [&](const std::shared_ptr<coterie_call>& call) { return complete_with(call, make(node_of(n)), convert); });
}

/// For calls that give a number, or nothing.
template <class Make>
coterie_call* begin_call(coterie_node* n, Make make) noexcept {
  return begin_call(n, make, [](auto value) {
    if constexpr (std::is_arithmetic_v<decltype(value)>)
      return gift{static_cast<std::uint64_t>(value)};
    else
      return gift();
  });
}

/// `make` takes the node and `is_freed`, and returns a subscription or a cache watch.
template <class Make>
int subscribe(coterie_node* n, bool has_function, coterie_subscription** to, Make make) noexcept {
  return guarded([&] {
    need(to != nullptr, "the output pointer for the subscription");
    *to = nullptr;
    need(has_function, "the callback function");
    auto s = std::make_unique<coterie_subscription>();
    auto& x = node_of(n);
    s->node = n->shared_from_this();
    s->is = make(x, s->is_freed);
    *to = s.release();
  });
}

}  // namespace coterie::c
