// One node's disk: an ordered sequence of atomic batches over four key spaces (base/disk.hpp), frozen views, and the
// installation of a snapshot. Only load() reads the space `log`. The store keeps bytes and must not know what a key or
// a value means. RocksDB is behind one pointer. docs/internals/storage.md has the directory.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "base/disk.hpp"
#include "base/result.hpp"

namespace coterie {

/// Used by one thread at a time, but for scans. Calls block for as long as the disk takes. The first error of the disk
/// is final: from then on every call fails with errc::closed and does not reach the disk
/// (docs/internals/consensus.md 1.6).
class store {
 public:
  /// Limits of memory, files and space; sizes in bytes.
  struct options {
    std::uint64_t reserve = 16 << 20;  ///< kept back for the log of a node whose disk is full; 0 = none
    /// Free space below which low_space() is true; default: min(10 % of the file system, 1 GiB), but no less than the
    /// reserve, or than what this store will write by itself.
    std::optional<std::uint64_t> low_space_threshold;
    std::size_t write_buffer = 16 << 20;   ///< one big space's buffer; all together are held to four of these
    std::size_t block_cache = 32 << 20;    ///< shared by all spaces
    std::uint64_t max_log = 64 << 20;      ///< the write-ahead log's limit; reaching it flushes what the log covers
    std::size_t log_segment = 16 << 20;    ///< the size of each write-ahead log file, and of one spare
    std::uint64_t much_erased = 64 << 20;  ///< so much is worth to be given back; a sixteenth when space is scarce
    /// The store flushes after this many writes with one range deletion each, and sooner if they have several.
    std::uint64_t max_unflushed_ranges = 250;
    std::size_t small_range = 1 << 20;  ///< A derived write deletes a range with fewer bytes row by row.
    /// A derived write stops reading its ranges after this time, because the log's writes wait for it.
    std::chrono::milliseconds max_range_reading{100};
    std::size_t max_erased_ranges = 1'000;  ///< The store remembers this many ranges whose space it may free.
    int max_open_files = 256;
    std::size_t max_views = 10'240;  ///< open_view fails with errc::limit above it
  };

  /// What to read. The fields are those of engine::read.
  struct query {
    disk::space in = disk::space::state;
    bytes from, to;  ///< from <= key < to; an empty `to` = to the end of the space
    std::size_t max_items = 1'000;
    std::size_t max_bytes = 1 << 20;  ///< bytes of keys and values; one item is returned however large it is
    bool reverse = false;             ///< from the end of the range
    std::uint64_t view = 0;           ///< a view from open_view; 0 = the present state
    bool may_fail = false;            ///< An error fails only this read, and not the store.
  };
  /// The items in the asked order; `more`: a limit cut the range, go on after the last key.
  struct page {
    std::vector<disk::item> items;
    bool more = false;
  };
  /// A range as of when it was asked for: it sees every write before it and none after. May be read by another thread
  /// while the store goes on. None may be left when the store begins an install or ends.
  class scan {
   public:
    scan(scan&&) noexcept;
    ~scan();
    result<page> read() const;

   private:
    friend class store;
    struct parts;
    explicit scan(std::unique_ptr<parts>);
    std::unique_ptr<parts> parts_;
  };

  /// Opens or creates the directory (mode 0700, as all that it creates above it) and locks it. Failures: errc::exists
  /// when another process has it; errc::bad_argument when the directory can't be used; errc::unavailable when what is
  /// in it is damaged, written by a newer version, or can't be read. Messages say what happened and what to do.
  static result<std::unique_ptr<store>> open(const std::filesystem::path& directory, const options&);
  static result<std::unique_ptr<store>> open(const std::filesystem::path& directory) {
    return open(directory, options());
  }
  ~store();
  store(const store&) = delete;
  store& operator=(const store&) = delete;

  /// From now on, the store waits if it cannot open a file that it needs for lack of descriptors. Each such open first
  /// calls `on_wait`, on any thread. After a stop request, the lack counts as an error of the disk. Call it only once.
  void wait_for_descriptors(std::stop_token stop, std::function<void()> on_wait);

  // ---- what the engine asks for ------------------------------------------------------------------------------------
  /// Applies the batches in order as one atomic step; with `sync`, it and everything before it is durable on return.
  result<void> write(std::span<const disk::batch* const>, bool sync);
  result<void> write(const disk::batch&, bool sync);
  /// The same for batches that can be computed again from earlier writes. They are not logged. A crash may lose the
  /// newest of them, synced or not, but none from before the last install_commit. Only these batches may remove the
  /// beginning of a log in `log`. A write returns when it is in the write-ahead log, and the next call brings it into
  /// the tables. This call does so at once, for callers that have something to tell before. Long batches go in on
  /// another thread, and only calls that read wait for them. A batch that deletes a range of the state is such a call.
  result<void> write_derived(std::span<const disk::batch* const>);

  /// Sees every write before it, or the view. An unknown view: errc::not_found.
  result<page> range(const query&);
  /// The same, to be read later.
  result<scan> begin_scan(query);
  /// Freezes all spaces as of now under a number that is not 0 and not open (else errc::bad_argument).
  result<void> open_view(std::uint64_t view);
  /// An unknown number is ignored.
  result<void> close_view(std::uint64_t view);

  /// Drops what an unfinished install left (a restart does so, too) and starts a new one.
  result<void> install_begin();
  /// Collects items of the new state, beside the present one. Without install_begin: errc::bad_argument.
  result<void> install_chunk(std::span<const disk::item>);
  /// In one atomic, durable step the state becomes the chunks and `what` is applied. Open views keep what they saw.
  result<void> install_commit(const disk::batch& what);

  /// Everything that a node reads at its start: of the state only the keys in [state_begin, state_end), where an empty
  /// end = all. The opening after tables were found damaged reads all of them. If only tables of `state` are damaged,
  /// image::state_damage says so until another state is installed or all of it is erased; until then nothing else may
  /// be done to `state`. Damage to other tables fails the opening with errc::unavailable.
  result<disk::image> load(const bytes& state_begin, const bytes& state_end);

  // ---- what the runtime watches ------------------------------------------------------------------------------------
  /// The first error of the disk, when there was one. Also noticed by RocksDB's own threads. Thread-safe.
  std::optional<failure> failed() const;
  /// Makes all later calls fail, which is necessary after one has thrown std::bad_alloc. Thread-safe.
  void fail_for_lack_of_memory() noexcept;
  /// Returns true if the store has failed for that reason, and not because of its disk. Thread-safe.
  bool lacked_memory() const noexcept;

  /// Returns whether files of the open store were found deleted or moved. From then on, writes change only what is in
  /// memory and are not durable, not even the one that found it out. Reads continue, so that the data can be saved.
  bool has_deleted_files() const;
  /// Checks the tables and all log segments; each sync checks only the current segment. Call it about once a second.
  void look_for_deleted_files();

  /// Notes, durably and outside of the write-ahead log, how much of that is durable. A start that finds less tells it
  /// by damage(). One O_DSYNC write if there is news; call it once a second.
  result<void> mark_synced();
  /// Set when an opening of this directory ever missed writes that had been durable, or the synced mark. The node must
  /// not vote any more. Kept across restarts.
  std::optional<std::string> damage() const;
  /// The damage has been judged harmless, or the state was replaced.
  result<void> forget_damage();

  /// Bytes that can still be written on this file system. Thread-safe.
  std::uint64_t free_bytes() const;
  /// Whether free space is below the threshold: then no more data should be proposed. When space runs out, this gives
  /// the reserve back to the file system, and takes it again when there is space. So call it about once a second, and
  /// after some MiB were written.
  bool low_space();
  /// Bytes a second that may be written under keys all over the state, so that merging keeps up; 0 = any. Who writes
  /// more for long has all writes held up.
  std::size_t pace() const;
  /// Gives back to the file system what much that was erased has there, step by step. Call it about once a second.
  result<void> free_erased();
  /// Allocates a file for the next writes, so that they are quicker. It may take tens of milliseconds, so call it when
  /// nobody waits.
  result<void> prepare();
  /// Synced writes so far.
  std::uint64_t syncs() const;

 private:
  struct impl;
  explicit store(std::unique_ptr<impl>);
  std::unique_ptr<impl> impl_;
};

}  // namespace coterie
