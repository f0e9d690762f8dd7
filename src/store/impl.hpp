// What the store is made of: its tables, its log, and how far each is. Shared by the files that open, write and read
// it; private to src/store.
#pragma once

#include <array>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <rocksdb/write_batch.h>

#include "base/assert.hpp"
#include "base/big_endian.hpp"
#include "store/descriptor_wait.hpp"
#include "store/directory.hpp"
#include "store/durable_mark.hpp"
#include "store/erased_ranges.hpp"
#include "store/erased_rows.hpp"
#include "store/incoming.hpp"
#include "store/log_rows.hpp"
#include "store/range_deletions.hpp"
#include "store/rocks.hpp"
#include "store/spare_descriptors.hpp"
#include "store/store.hpp"
#include "store/table_writer.hpp"
#include "store/wal.hpp"

namespace coterie {

inline constexpr std::size_t keep_batch = 1 << 20;
inline constexpr std::uint64_t longest_log = 8;  // times max_log: more than an engine keeps of entries
// Keys of the store's own family; the values are u64, big endian.
inline constexpr const char* format_key = "format";
inline constexpr const char* generation_key = "generation";
inline constexpr const char* position_key = "position";  // the newest record of the write-ahead log in the tables
inline constexpr std::string_view cut_key = "cut/";      // and a log's name: a log_cut
inline constexpr const char* whole_key = "whole_from";   // records before this one are missed by nobody
/// The damaged `state` was dropped, and no other one has come yet.
inline constexpr const char* state_lost_key = "state_lost";

inline std::string encode(std::uint64_t v) { return to_text(big_endian(v)); }

inline std::uint64_t decode(const std::string& s) {
  std::uint64_t v = 0;
  for (const char c : s) v = v << 8 | static_cast<unsigned char>(c);
  return v;
}

inline rocksdb::Slice slice(byte_view b) { return {reinterpret_cast<const char*>(b.data()), b.size()}; }

/// The part of a column family that a space occupies: every key in it begins with `prefix` and is below `end`. Keys of
/// the state begin with its generation, which changes when a snapshot is installed.
struct region {
  std::string prefix{'\0'}, end{'\1'};
  region(disk::space in, std::uint64_t generation) {
    if (in != disk::space::state) return;
    prefix = encode(generation);
    end = encode(generation + 1);
  }
};

struct store::impl {
  struct view {
    std::shared_ptr<const rocksdb::Snapshot> snapshot;  ///< shared with the scans of it
    std::uint64_t generation = 0;
  };

  impl(data_directory d, const options& opts)
      : directory(std::move(d)),
        o(opts),
        latch(std::make_shared<failure_latch>(directory.path().string())),
        rows(no_rows()),
        flush_at(opts.max_log),
        repeat_at(longest_log * opts.max_log),
        erased(opts.max_erased_ranges) {}

  const spare_descriptors spares{};        ///< before anything is opened
  std::optional<descriptor_wait> waiting;  ///< outlives the database and its threads

  log_rows no_rows() const { return log_rows(o.max_log / 64); }
  std::filesystem::path damage_file() const { return directory.path() / "damaged"; }
  std::filesystem::path incoming() const { return directory.path() / "db" / "incoming"; }

  result<void> open_all();
  result<void> open_database(const std::string& path);
  result<void> open_contents();
  result<void> note_damage(const std::string& what);
  result<void> clear_damage();
  result<void> open_mark(bool existed);
  result<void> mark_value(std::uint64_t);

  result<void> ready() const {
    if (latch->closed()) return tl::unexpected(latch->why());
    return {};
  }
  /// Before a call writes.
  result<void> settled() {
    if (auto r = ready(); !r || !logged) return r;
    return settle();
  }
  /// Before a call looks at the tables.
  result<void> up_to_date() {
    auto r = settled();
    return r ? drain() : r;
  }
  /// Turns a status into a result; an error closes the latch.
  result<void> checked(const rocksdb::Status& s) {
    if (!s.ok()) latch->close(s);
    return ready();
  }

  /// Whether tables were found damaged before, and none has replaced them since.
  bool suspect() const { return std::filesystem::exists(directory.path() / suspect_file); }
  result<void> examine_tables();
  result<void> find_lost_state();
  result<void> give_up_state();
  void forget_lost_state();
  result<void> trust_tables();
  result<void> open_log();
  /// Whether there is any; one that this version does not know is refused.
  result<bool> check_format();
  result<std::optional<std::string>> own_text(const std::string& key, rocksdb::ReadTier = rocksdb::kReadAllTier);
  result<std::optional<std::uint64_t>> own_value(const std::string& key, rocksdb::ReadTier = rocksdb::kReadAllTier);

  /// Returns `pending`, with room for one more record whose key and value have this size.
  rocksdb::WriteBatch& with_room(std::size_t);
  void put_own(std::string_view key, std::string_view value);
  /// Adds all batches of the next write. `derived`: the cut of a log is noted in the tables, since the log may lose
  /// those rows only when the tables are as durable as the state that replaces them.
  void add(std::span<const disk::batch* const>, std::uint64_t of_generation, bool derived = false);
  void add(const disk::op&, const region&);
  void add(const joined_deletions&, std::uint64_t of_generation, bool derived);
  /// Deletes a range of the state row by row, if it is small. The tables must be up to date.
  bool delete_rows(const std::string& from, const std::string& to);
  /// Writes what `pending` has collected to the log; the tables get it by settle().
  result<void> commit(bool sync);
  /// The same, and the tables at once.
  result<void> commit_through(bool sync);
  /// Brings what was written last into the tables, and drops the part of the log that they have kept since.
  result<void> settle();
  result<void> sync();
  /// They have everything up to this record as soon as `writer` is drained.
  result<void> fill_tables(std::uint64_t position);
  void insert(rocksdb::WriteBatch&) noexcept;
  result<void> drain();
  result<void> flush_tables(bool wait);
  /// Brings what is in memory into the tables, so that the log can drop its part.
  result<void> begin_flush();
  std::uint64_t low_space_threshold() const;
  result<void> drop_log();
  /// To be called with the batch after which no lost record is needed any more.
  void forget_gap();
  result<void> repeat_rows(log_rows::names of);
  result<log_rows::table> read_rows(const log_rows::names* only = nullptr);
  result<void> drop_generations(std::uint64_t from, std::uint64_t to);
  /// All but the present one.
  result<void> drop_other_generations();
  /// Whether any key of a state is in these generations; `to` not included.
  result<bool> any_generation(std::uint64_t from, std::uint64_t to);
  view freeze() const;
  result<page> read(const query&, const view&);

  data_directory directory;
  options o;
  std::shared_ptr<failure_latch> latch;
  rocks database;
  /// Drained before the tables are looked at.
  table_writer writer{[this](rocksdb::WriteBatch& b) { insert(b); }, {}};
  std::optional<write_ahead_log> log;
  log_rows rows;                         ///< the rows of `log`: like `pending`, and where they stand
  std::optional<log_rows::table> found;  ///< rows that the start read, until load() takes them or more is written
  std::uint64_t flush_at;                ///< the log's size at which a flush begins
  std::uint64_t repeat_at;               ///< the log's size at which old rows are written again
  std::optional<log_rows::need>
      repeated;           ///< old rows were written again from this record on; the tables are not flushed yet
  bool flushing = false;  ///< a flush that begin_flush() started has not completed yet
  bool logged = false;    ///< `pending` is in the log, and not yet in the tables
  bool unsynced = false;  ///< something is in the log that may still be lost
  std::optional<durable_mark> mark;         ///< the newest record that had been synced
  std::string damage;                       ///< empty = none
  std::optional<write_ahead_log::gap> gap;  ///< the last one, where others can help
  log_rows::table before_gap;               ///< until load() takes them
  std::string state_damage;                 ///< damage in `state`, which a snapshot has to replace; empty = none
  bool state_lost = false;                  ///< the damaged state was dropped

  std::uint64_t generation = 1;  ///< the present state's generation; an unfinished install writes under the next one
  std::optional<incoming_tables> installing{};
  std::map<std::uint64_t, view> views;
  erased_ranges erased;  ///< ranges erased from the present state
  erased_rows erased_singly;
  erased_rows erased_small_ranges;  ///< `erased` compacts no range below 1 MiB, however many there are.
  unflushed_deletions unflushed_ranges;
  rocksdb::WriteBatch pending;  ///< empty between calls; kept for its memory
  std::uint64_t syncs = 0;
};

}  // namespace coterie
