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

/// The arguments of index_functions::rebuild.
struct index_rebuild {
  /// The journal position to store with the rebuilt index.
  std::uint64_t position = 0;
  /// A stop token that is triggered when the feed stops. The rebuild should then return or throw promptly.
  std::stop_token stop{};
  /// Call this to report the rebuild's progress, which index_feed::progress() returns.
  std::function<void(std::uint64_t done, std::uint64_t total)> progress{};
};

/// The callbacks through which a feed updates the application's index. They run one at a time on the feed's thread and
/// may make blocking calls. If one throws, the feed reports the error, backs off, calls `position` again and resumes
/// from there.
struct index_functions {
  /// Returns the id of the last journal entry in the index, or 0 if there is no index yet. Store this id atomically
  /// with the index so that the two cannot diverge.
  std::function<std::uint64_t()> position{};
  /// Adds entries to the index and stores the last entry's id as the position. An entry may be delivered more than
  /// once.
  std::function<void(std::span<const journal_entry>)> add{};
  /// Rebuilds the index from the application's own data and then stores index_rebuild::position. Until the rebuild is
  /// complete, keep the old index or store position 0, so that a partial index is never used after a crash.
  /// Alternatively, clear the index and store position 0 to have all retained entries replayed.
  ///
  /// The feed calls this if there is no index, if entries after the stored position are no longer retained, and after
  /// index_feed::rebuild().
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
  catching_up,  ///< Some journal entries have not been indexed yet.
  current,      ///< The index contains every entry that this node has received.
  retrying,     ///< The feed is retrying after an error. See index_progress::error.
  stopped,      ///< The feed or its node was stopped.
};

/// Returns the name of the state.
[[gnu::visibility("default")]] const char* to_string(index_state) noexcept;

/// The status of an index_feed, for monitoring.
struct index_progress {
  index_state state = index_state::catching_up;
  std::uint64_t position = 0;         ///< The id of the last journal entry in the index.
  std::uint64_t behind = 0;           ///< The number of entries on this node that are not indexed yet.
  std::uint64_t done = 0, total = 0;  ///< The progress that the latest rebuild reported.
  std::uint64_t failures = 0;         ///< The number of consecutive failures.
  std::string error{};                ///< The latest error message. Empty once the feed has recovered.
};

/// Applies a journal's entries to an index on a background thread until this object is destroyed. Thread-safe.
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

  /// Requests a rebuild of the index, which starts after the current callback returns. Never blocks.
  void rebuild() noexcept;
  /// Returns the feed's current status. Never blocks.
  index_progress progress() const;
  /// Blocks until the index contains every entry that was acknowledged on any node before this call. Returns false if
  /// `timeout` elapses first. Needs a quorum. Fails with errc::closed or errc::in_callback.
  [[nodiscard("false means that the wait timed out")]] bool wait_current(ms timeout);
  [[nodiscard("false means that the wait timed out")]] bool wait_current(ms timeout, std::error_code&);
  /// Stops the feed. Blocks until a running callback has returned, unless that callback is the caller.
  void stop() noexcept;

 private:
  struct impl;
  std::shared_ptr<impl> impl_;
};

}  // namespace coterie
