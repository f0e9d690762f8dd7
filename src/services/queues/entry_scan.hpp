// Finds one page of a queue's entries that match a filter, in the order of their ids. It reads chunks of cards from
// disk and merges each with the cards that were in memory at the same moment, so an entry that moves is seen exactly
// once. If few cards have the wanted states, it reads their lanes instead of all cards.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "services/queues/entry_texts.hpp"
#include "services/queues/protocol.hpp"
#include "services/queues/queue.hpp"

namespace coterie::engine {

class entry_scan {
 public:
  /// How much of each entry's text the caller needs.
  enum class detail : std::uint8_t { none, key, all };
  struct query {
    std::string queue;
    wire::entry_filter filter;
    std::size_t max = 1;
    bool descending = false;
    detail wanted = detail::none;
  };
  struct match {
    machine::entry_card card;
    bool is_filed = false;  ///< The card was on disk.
    std::optional<machine::entry_text> text{};
    bool is_gone = false;             ///< The entry was deleted before its text was read.
    std::optional<bool> has_cause{};  ///< Whether its last failure contains the search text, if that was read.
    bool lacks_result = false;        ///< The card is from a lane, whose rows omit the result.
  };

  /// The page ends early at about the time `end_by`, provided that it has covered any ids by then.
  entry_scan(query, instant end_by);

  /// Returns the reads that it has started, or none if the page is complete. It must not be called while is_reading().
  std::vector<read_id> advance(context&, disk_reader&, replica&);
  void on_read(const read_done&);
  bool is_reading() const {
    return !card_reads_.empty() || texts_.is_reading() || !failure_reads_.empty() || !result_reads_.empty();
  }

  std::vector<match>& found() { return found_; }
  /// Returns the ids that the page does not cover.
  wire::entry_range rest() const { return candidates_.empty() ? unread_ : rest_from(candidates_.front().card.id); }
  wire::entry_range rest_from(std::uint64_t id) const;
  /// Returns the queue's clock from before the first match was read.
  std::uint64_t seen() const { return seen_; }

 private:
  void begin_chunk(context&, disk_reader&, replica&, const machine::queue&);
  bool read_lanes(context&, disk_reader&, const machine::queue&);
  void on_cards(const read_done&);
  void end_chunk_at(std::uint64_t id);
  void finish_chunk();
  bool searches_texts() const { return !query_.filter.search.empty() || !query_.filter.type.empty(); }
  std::size_t needed_candidates() const;
  bool lacks_text(match&);
  std::vector<read_id> fetch_texts(context&, disk_reader&);
  bool lacks_failure(match&);
  std::vector<read_id> fetch_failures(context&, disk_reader&);
  std::vector<read_id> fetch_results(context&, disk_reader&);
  void consider(match&&);

  query query_;
  instant end_by_;
  bool has_progressed_ = false;
  wire::entry_range unread_, chunk_;
  std::vector<read_id> card_reads_;
  std::optional<std::uint64_t> awaited_lane_rows_;  // It is set while the chunk is read from lanes.
  bool may_read_lanes_ = true;
  entry_texts texts_;
  std::deque<match> candidates_;                                 // their cards match
  std::map<read_id, std::size_t> failure_reads_, result_reads_;  // with their positions in candidates_
  std::vector<match> found_;
  std::size_t found_bytes_ = 0;
  std::uint64_t seen_ = 0;
};

}  // namespace coterie::engine
