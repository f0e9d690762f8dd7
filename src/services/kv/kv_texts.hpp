// Completes answers whose values are too long to be in the replicated state's memory: by recent ones, or from the disk.
// Knows nothing of who may see which value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/names.hpp"
#include "services/kv/protocol.hpp"
#include "services/kv/recent_texts.hpp"
#include "wire/request.hpp"

namespace coterie::engine {

/// An answer in the making. Its values come in the order of their keys.
class kv_answer {
 public:
  /// `key_time`: as of that the values are shown, and their time that is left counts from `now`.
  kv_answer(const names& n, wall_time key_time, wall_time now, const wire::page& part, bool keys_only = false);
  /// False: the part is full, and says that there is more.
  bool add(const std::string& key, const machine::kv_value&);
  /// Returns the size that the response will have, including the values that are still on disk.
  std::size_t size() const { return bytes_ + list.values.size() * wire::item_overhead; }

  wire::kv_list list;

 private:
  friend class kv_texts;
  const names& names_;
  wall_time key_time_, now_;
  std::size_t most_, bytes_ = 0;
  bool keys_only_;
  /// Places in the list that lack their value. The rows of one run follow each other on the disk.
  std::vector<std::vector<std::size_t>> runs_;
  bool run_is_over_ = true;
};

class kv_texts {
 public:
  kv_texts(context& c, disk_reader& owner, std::optional<replica>& r)
      : ctx_(c), owner_(owner), replica_(r), recent_(c.opt->recent_value_bytes) {}

  /// Whether the disk can be asked for more now.
  bool has_room() const;
  /// Answers the call, at once or when the disk has. `view` is the one that its values are of; 0 = the applied state.
  void reply(call_id, kv_answer&&, std::uint64_t view = 0);
  bool on_read(const read_done&);
  void on_changed(const machine::kv_changed&);

 private:
  struct open_answer {
    wire::kv_list list;
    std::size_t bytes = 0, reads = 0;
    bool keeps = false;  ///< what is read is likely to be asked for again
  };
  struct run {
    call_id call;
    std::vector<std::size_t> places;
  };
  bool fill_from_memory(kv_answer&);
  void finish(call_id, open_answer&&);

  context& ctx_;
  disk_reader& owner_;
  std::optional<replica>& replica_;
  recent_texts recent_;
  std::map<call_id, open_answer> answers_;
  std::map<read_id, run> reads_;
  std::size_t bytes_ = 0;    // of answers_
  std::uint64_t saved_ = 0;  // the disk was told all values up to this revision
};

}  // namespace coterie::engine
