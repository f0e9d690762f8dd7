// The write-ahead log: numbered records in segment files that were filled before, by old records or with zeros, so that
// a sync has no metadata to write (docs/internals/decisions/0007-a-log-file-of-our-own.md). Knows files and bytes;
// nothing of RocksDB nor of what a record says. The format is in wal.cpp. Private to src/store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "store/directory.hpp"

namespace coterie {

/// Used by one thread at a time. After the first error of a write or a sync nothing more may be asked of it.
class write_ahead_log {
 public:
  struct options {
    std::size_t segment = 16 << 20;  ///< bytes of a segment file; one with a larger record is larger
    std::size_t keep = 6;            ///< so many files, in use or spare, are used again instead of removed
  };
  /// Records that had been synced and are not there any more.
  struct gap {
    std::uint64_t first = 0, last = 0;
    bool essential = true;  ///< one of them may have been
    std::string what{};     ///< for people
  };
  /// What a start does with what it finds: the records that are there, in order, and between them what is missing.
  struct finder {
    std::function<result<void>(std::uint64_t number, std::string_view payload)> record;
    std::function<result<void>(const gap&)> lost;
  };

  /// What others tell of it: records up to these had been durable.
  struct reached {
    std::uint64_t tables = 0;  ///< they have what it says, so that it is not needed
    std::uint64_t noted = 0;   ///< the synced mark
  };

  /// Opens or makes the directory. What is not whole at the end is cut off, unless it had been synced.
  static result<write_ahead_log> open(std::filesystem::path directory, const reached&, const options&, const finder&);

  /// The number of the next record. Numbers are consecutive.
  std::uint64_t next() const { return next_; }
  /// The newest record that no crash can take.
  std::uint64_t durable() const { return durable_; }
  /// The payload is both texts, one after the other. `essential`: no other node has its content, so a start must be
  /// able to tell that the record is missing.
  result<void> append(std::string_view payload, std::string_view rest = {}, bool essential = true);
  /// Everything appended is durable on return.
  result<void> sync();
  /// Reads all records that were not dropped, again; none from before a gap that the opening found.
  result<void> read(const std::function<void(std::uint64_t number, std::string_view payload)>&) const;
  /// Records up to `number` are not needed any more: segments that hold nothing else go.
  result<void> drop(std::uint64_t number);
  /// Makes a spare segment if there is none, which takes as long as filling a file. Without a spare, the next segment
  /// is a file that grows.
  result<void> prepare();
  /// Return whether the segment that is being written, or any segment, is no longer at its path.
  bool lacks_last_segment() const { return file_ && is_replaced(segments_.back().file, file_); }
  bool lacks_any_segment() const;
  /// Bytes of the records that were not dropped, by whole segments.
  std::uint64_t size() const;

 private:
  struct segment {
    std::uint64_t first = 0;  ///< number of its first record
    std::uint64_t used = 0;   ///< bytes
    std::filesystem::path file{};
  };
  struct scan;

  write_ahead_log(std::filesystem::path directory, const options& o) : directory_(std::move(directory)), opt_(o) {}
  result<void> recover(const reached&, const finder&);
  result<void> begin_segment();
  void grow_ahead();
  result<void> open_last(std::string_view unsure);
  result<void> write(std::string_view, std::uint64_t at);

  std::filesystem::path directory_;
  options opt_;
  std::deque<segment> segments_;  ///< the last is written to, when file_ is open
  std::vector<std::filesystem::path> spares_;
  file_descriptor file_;
  std::uint64_t length_ = 0;                              ///< a record that ends behind it makes the file grow ahead
  std::uint64_t salt_ = 0;                                ///< the last segment's salt
  std::uint64_t next_ = 1, durable_ = 0, essential_ = 0;  ///< the newest of each kind
  std::uint64_t whole_from_ = 0;                          ///< there is no gap from this record on
  std::string buffer_;
};

}  // namespace coterie
