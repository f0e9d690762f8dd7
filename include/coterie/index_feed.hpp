// Keeps a node's local index, such as a search index or a table, up to date from a journal. See
// docs/services/journals.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <stop_token>
#include <string>

#include "coterie/common.hpp"
#include "coterie/journal.hpp"

namespace coterie {

/// The argument that an index_feed passes to the application's index_functions::rebuild callback.
struct index_rebuild {
  /// The position to store with the rebuilt index. Indexing resumes after it. It need not be the id of an entry.
  std::uint64_t position = 0;
  /// A stop token that is triggered when the index_feed stops. The rebuild callback should then return or throw
  /// promptly.
  std::stop_token stop{};
  /// Call this to report the rebuild's progress, which index_feed::progress() returns.
  std::function<void(std::uint64_t done, std::uint64_t total)> progress{};
};

/// The callbacks through which an index_feed applies journal entries to the application's index, such as a search
/// index. They run one at a time on the feed's thread and may make blocking calls. If a callback throws, the feed
/// logs the exception and backs off, at most until its node regains a lost quorum. It then calls `position` to find out
/// where to resume. After three consecutive failures, or if `position` or `add` has not returned for 2 minutes, the
/// node reports the health condition `index_failing`.
struct index_functions {
  /// A callback that must return the id of the last journal entry that was indexed, or 0 if there is no index yet.
  /// Store this id atomically with the index so that the two cannot diverge.
  std::function<std::uint64_t()> position{};
  /// A callback that must add the journal entries to the index and save the id of the last one. The `position` callback
  /// must then return that id. An entry may be delivered more than once. The span is never empty.
  std::function<void(std::span<const journal_entry>)> add{};
  /// A callback that must rebuild the index from scratch. It is called if there is no index yet, if the journal has
  /// deleted entries that were not indexed, if the index is from another cluster or from before a restore, or if you
  /// call index_feed::rebuild(). Implement it in one of three ways:
  /// - Build the index from the application's own data, then store index_rebuild::position as the last indexed id.
  ///   Until you finish, keep the old index or store the id 0, so that a partial index is never used after a crash.
  /// - Clear the index and store 0 as the last indexed id. The feed then replays all retained journal entries.
  /// - Install a copy of another node's index, together with that copy's position. The feed then adds the later
  ///   entries. If the copy is older than the retention or than a restore, the feed reports an error, backs off and
  ///   calls this function again.
  std::function<void(const index_rebuild&)> rebuild{};
};

/// The batching and retry settings of an index_feed.
struct index_feed_options {
  std::size_t batch = 100;   ///< The maximum number of entries per batch, from 1 to 10,000.
  ms first_pause{1'000};     ///< The backoff after an error. It doubles with each consecutive error.
  ms longest_pause{60'000};  ///< The maximum backoff after errors.
};

/// The current activity of an index_feed.
enum class index_state {
  rebuilding,   ///< The index is being rebuilt.
  catching_up,  ///< The index has not caught up since the feed started, rebuilt it, failed or fell behind.
  current,      ///< No entry that this node has received has waited for 5 s.
  retrying,     ///< The feed is retrying after an error. See index_progress::error.
  stopped,      ///< The feed or its node was stopped.
};

/// Returns the name of the state.
[[gnu::visibility("default")]] const char* to_string(index_state) noexcept;

/// The status of an index_feed, for monitoring.
struct index_progress {
  index_state state = index_state::catching_up;
  std::uint64_t position = 0;  ///< The id of the last journal entry in the index.
  std::uint64_t behind = 0;    ///< The number of entries on this node that are not indexed yet, counted each second.
  /// The progress of the latest index rebuild, as reported by the application: `done` out of `total` units of work.
  std::uint64_t done = 0, total = 0;
  std::uint64_t failures = 0;  ///< The number of consecutive failures.
  std::string error{};         ///< The latest error message. Empty once the feed has recovered.
};

/// Keeps an application's local index, such as a search index, up to date with a journal. A background thread passes
/// new journal entries to your index_functions callbacks until this object is destroyed. Thread-safe.
class [[gnu::visibility("default")]] index_feed {
 public:
  /// Starts the feed immediately, even if the node is not ready yet. Fails with errc::bad_argument if a callback is
  /// missing or an option is invalid.
  [[nodiscard("discarding the feed stops it")]] index_feed(const journal&, index_functions, index_feed_options = {});
  [[nodiscard("discarding the feed stops it")]] index_feed(const journal&, index_functions, index_feed_options,
                                                           std::error_code&);
  index_feed(index_feed &&) noexcept;
  index_feed& operator=(index_feed&&) noexcept;
  /// Stops the feed by calling stop().
  ~index_feed();

  /// Requests a rebuild of the index and returns immediately. If one of the feed's callbacks is running, the rebuild
  /// starts after that callback returns.
  void rebuild() noexcept;
  /// Returns the feed's current status. Never blocks.
  index_progress progress() const;
  /// Blocks until the index contains every journal entry that any node successfully appended before this call. Returns
  /// false if `timeout` elapses first. Needs a quorum. Can fail with errc::closed or errc::in_callback.
  [[nodiscard("false means that the wait timed out")]] bool wait_current(ms timeout);
  [[nodiscard("false means that the wait timed out")]] bool wait_current(ms timeout, std::error_code&);
  /// Stops the feed and waits for any running callback to return. If called from one of the feed's own callbacks, it
  /// does not wait.
  void stop() noexcept;

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  [[nodiscard("false means that the wait timed out")]] bool wait_current(detail::inexact_duration timeout) {
    return wait_current(timeout.rounded);
  }
  [[nodiscard("false means that the wait timed out")]] bool wait_current(detail::inexact_duration timeout,
                                                                         std::error_code & ec) {
    return wait_current(timeout.rounded, ec);
  }

 private:
  struct impl;
  std::shared_ptr<impl> impl_;
};

}  // namespace coterie
