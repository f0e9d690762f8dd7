// Journals as this node reads them: its places in them, one `process` at a time for each, and reads. Cursors are local
// and durable; they are synced before `process` is answered (docs/services/journals.md, "At least once per node").
// docs/internals/storage.md, "Reading journals", explains which reads are served from memory.
//
// A place is "orders", the node's own, or "orders/search", that of a named consumer: as its cursor is stored, which the
// first release reads and keeps.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/recovery.hpp"
#include "kernel/log/replica.hpp"
#include "services/journals/cursor_gaps.hpp"
#include "services/journals/protocol.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

class index_history;

class journal_calls final : public disk_reader {
 public:
  using cursor_map = std::map<std::string, cursor, std::less<>>;
  journal_calls(context& c, disk_queue& d, std::optional<replica>&, const index_history&, cursor_map cursors);

  /// Fails with bad_name. An empty consumer is the node itself.
  static result<std::string> place_of(const std::string& journal, const std::string& consumer);

  /// Returns the journal and the consumer of a place.
  static std::pair<std::string_view, std::string_view> parts_of(std::string_view place);

  /// With what the state is known to be as of.
  void peek(call_id, const wire::peek_journal&, const wire::as_of&, replica&);
  void count(call_id, const wire::count_journal&, const wire::as_of&, const replica&);
  /// The state ends before what this node has processed, or the caller has read: it is one from before a crash, or the
  /// cluster was restored from an older one. Which of them a linearizable read tells.
  bool is_ahead(const std::string& journal, const std::string& consumer, const machine::machine&) const;
  static bool is_ahead(const wire::read_journal&, const machine::machine&);
  void read(call_id, wire::read_journal, replica&);
  void begin(call_id, const wire::begin_process&, replica&);
  void end(call_id, const wire::end_process&, replica&);
  /// After a read barrier: the cursor goes to the head.
  void reset(call_id, const wire::reset_journal&, const replica&);
  void skip_gap(call_id, const wire::skip_gap&, const machine::machine&);
  void watch(call_id, const wire::watch_journal&, const replica&);
  void list(call_id, const wire::list_consumers&, const replica&);
  void remove(call_id, const wire::remove_consumer&);
  /// The places in whose line the next one is to come: next().
  std::vector<std::string> give_way(call_id);
  void next(const std::string& place, replica&);
  /// Who waits for his turn to process is refused; whose turn it is may say how far he came.
  void begin_stop();
  /// Answers the oldest read that waits for the commit index to be logged. Returns false if there is none.
  bool answer_from_memory();
  /// No batch is being processed.
  bool idle() const;
  const cursor_map& cursors() const { return cursors_; }

  void on_read(const read_done&) override;
  void on_grew(const std::string& journal, std::uint64_t last, replica&);

 private:
  struct reading {  // reads up to `max` entries that begin with the id `from`, block by block
    call_id call;
    std::string journal;
    std::string place{};  ///< whose `process` it is for; empty = for none
    std::uint64_t from = 0;
    std::size_t max = 0;
    std::optional<wire::as_of> as_of{};
    std::optional<wire::read_journal> asked{};
    std::uint64_t trimmed = 0;  ///< the last entry that was gone when it began
    std::vector<machine::journal_entry> found{};
    std::size_t blocks = 0, bytes = 0;
  };
  struct position {
    std::uint64_t id = 0, ordinal = 0;
  };
  struct turn {  // the one `process` under way at a place
    call_id call;
    std::uint64_t token = 0;
    std::vector<position> batch{};
    bool is_gap = false;
  };
  struct queue {
    std::optional<turn> now;
    std::deque<std::pair<call_id, wire::begin_process>> waiting;
  };
  struct watcher {
    std::string place;
    bool for_config = false;
  };

  /// Returns false if the call has failed at a gap, so that the turn is free again.
  bool start(const std::string& place, call_id, const wire::begin_process&, replica&);
  void read_entries(reading, replica&);
  /// Returns false, and leaves the reading unchanged, if it needs the disk.
  bool read_from_memory(reading&, const machine::journal_record&, replica&);
  static bool exceeds_max_bytes(const reading&, const std::vector<machine::journal_entry>&);
  void read_on(reading);
  /// Whether a block of what is read was taken in.
  static bool take(reading&, const disk::item&);
  void answer(reading, replica&);
  void answer_read(reading, replica&);
  void reply_page(call_id, const wire::read_journal&, wire::entries);
  void erase_cursor(const std::string& place, call_id, std::uint64_t token = 0);
  void save(const std::string& place, cursor, call_id, std::uint64_t token = 0);
  cursor at(std::string_view place) const;
  std::uint64_t left(std::string_view place, const machine::journal_record*) const;
  /// Refuses the call of a new consumer when there are too many.
  bool has_room(call_id, const std::string& place);
  /// Refuses the call if a batch or a gap of the cursor is being processed.
  bool is_unused(call_id, const std::string& place);
  std::optional<cursor_gap> gap_at(const std::string& place, const machine::machine&) const;
  /// Moves the cursor past the part of its gap that ends at `upto`, as save() does. Returns false if there is none.
  bool pass_gap(const std::string& place, std::uint64_t upto, const machine::machine&, call_id = {},
                std::uint64_t token = 0);
  void notify(call_id, const watcher&, std::uint64_t last);

  /// `token` identifies the batch that the write completes, or is 0.
  void on_saved(call_id, const std::string& place, std::uint64_t token);

  context& ctx_;
  disk_queue& disk_;
  std::optional<replica>& replica_;
  const index_history& history_;
  cursor_map cursors_;     // by place, as those below
  std::size_t named_ = 0;  // how many of cursors_ are named
  std::map<std::string, queue> queues_;
  std::map<read_id, reading> reads_;
  std::deque<reading> from_memory_;
  std::map<call_id, watcher> watchers_;
  std::map<call_id, wire::read_journal> readers_;  // that wait for an entry
  std::uint64_t next_token_ = 0;
};

}  // namespace coterie::engine
