// Keeps an index of the host up to date from a journal: a search index, a table, whatever each node has for itself.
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

/// What index_functions::rebuild is to do.
struct index_rebuild {
  std::uint64_t position = 0;                                               ///< to be stored with the new index
  std::stop_token stop{};                                                   ///< the feed ends: return soon, or throw
  std::function<void(std::uint64_t done, std::uint64_t total)> progress{};  ///< shown by index_feed::progress
};

/// The host's index, as the feed needs it. One call at a time, on a thread of the feed, which may wait for the node.
/// What they throw is no end: the feed says so, pauses, asks for the position again and goes on from there.
struct index_functions {
  /// The last id that is in the index. It is stored with the index and changes with it, so that they can't differ. 0 =
  /// there is no index yet.
  std::function<std::uint64_t()> position{};
  /// Takes entries in, and stores the id of the last one as the position. Some may come a second time.
  std::function<void(std::span<const journal_entry>)> add{};
  /// Makes the index anew from the host's own data, and stores the position that it is given when all is in; until then
  /// 0 is stored, or the old index stays in place, so that after a crash half an index is none. Or empties the index
  /// and stores 0: then it gets all entries that the journal has. Called without an index, when entries behind the
  /// position are gone, and when the host wants it.
  std::function<void(const index_rebuild&)> rebuild{};
};

/// How a feed works.
struct index_feed_options {
  std::size_t batch = 100;   ///< entries at once, 1 to 10 000
  ms first_pause{1'000};     ///< after an error; each further one in a row doubles it ...
  ms longest_pause{60'000};  ///< ... up to this
};

/// What a feed does.
enum class index_state {
  rebuilding,
  catching_up,  ///< entries are behind
  current,      ///< all that this node knows is in the index
  retrying,     ///< something failed: see index_progress::error
  stopped,      ///< by stop(), or with the node
};

/// The name of a state.
[[gnu::visibility("default")]] const char* to_string(index_state) noexcept;

/// For people and pages.
struct index_progress {
  index_state state = index_state::catching_up;
  std::uint64_t position = 0;         ///< the last id that is in the index
  std::uint64_t behind = 0;           ///< entries after it, as this node knows
  std::uint64_t done = 0, total = 0;  ///< as the last rebuild said
  std::uint64_t failures = 0;         ///< in a row
  std::string error{};                ///< the last failure's message; empty = none since
};

/// Feeds an index for as long as it lives. Thread-safe.
class [[gnu::visibility("default")]] index_feed {
 public:
  /// Begins at once, also before the node is ready. Throws bad_argument when a function is missing or an option makes
  /// no sense.
  [[nodiscard("the feed ends with this object: keep it")]] index_feed(const journal&, index_functions,
                                                                      index_feed_options = {});
  [[nodiscard("the feed ends with this object: keep it")]] index_feed(const journal&, index_functions,
                                                                      index_feed_options, std::error_code&);
  index_feed(index_feed &&) noexcept;
  index_feed& operator=(index_feed&&) noexcept;
  /// stop().
  ~index_feed();

  /// Makes the index anew as soon as the function that runs is done. Never waits.
  void rebuild() noexcept;
  /// Never waits.
  index_progress progress() const;
  /// After it, everything that was acknowledged before the call, on any node, is in the index; false when that took
  /// longer than `timeout`. Waits for a majority. Throws closed, in_callback.
  [[nodiscard("false: entries may be missing yet")]] bool wait_current(ms timeout);
  [[nodiscard("false: entries may be missing yet")]] bool wait_current(ms timeout, std::error_code&);
  /// No function is called any more; one that runs is waited for, unless this is called inside it.
  void stop() noexcept;

 private:
  struct impl;
  std::shared_ptr<impl> impl_;
};

}  // namespace coterie
