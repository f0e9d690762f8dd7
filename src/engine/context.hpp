// What every part of the engine shares: who this node is, the options, the present turn, and how the node goes on. Data
// only.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/counters.hpp"
#include "base/histogram.hpp"
#include "base/random.hpp"
#include "engine/options.hpp"
#include "engine/seam.hpp"

namespace coterie::engine {

/// Whether the node was told to end, and how.
enum class end_wanted : std::uint8_t { none, stop, leave };

/// Lives as long as the engine; `now` and `out` are those of the step under way.
struct context {
  const options* opt = nullptr;
  node_id self;
  boot_epoch boot;
  std::uint64_t start = 0;  ///< drawn anew: tells two starts of one boot apart
  log_index recovered_end;  ///< where the log ended at this start
  log_index former_grants;  ///< the highest number of one in a cluster that it gave up
  cluster_id cluster;       ///< zero until formed
  times now;
  std::vector<action>* out = nullptr;
  rng random;
  counters stats;
  histogram commit_latency{}, lock_wait{};
  std::uint64_t last_read = 0, last_ticket = 0, last_round = 0;  ///< handed out

  std::shared_ptr<const calendar::zone_set> zones;  ///< null before they are read
  duration
      way_to_log{};  ///< a command from here is committed and heard of in about this time, disks aside (log/pace.hpp)

  std::string held_back;  ///< why it takes no work unless an operator wants it to; empty = no such reason

  end_wanted end = end_wanted::none;
  bool low_disk = false;  ///< data is refused until there is room again
  bool failed = false;    ///< nothing is promised any more: the disk failed, or the identity is over
  bool over = false;      ///< and nothing is done any more

  read_id fresh_read() { return read_id(++last_read); }
  std::uint64_t fresh_round() { return ++last_round; }  ///< numbers a question to a quorum
  template <class A>
  void emit(A&& a) {
    out->emplace_back(std::forward<A>(a));
  }
  void log(log_level level, std::string text) { emit(log_line{level, std::move(text)}); }
  void reply(call_id id, wire::response r, bool last = true) { emit(answer{id, std::move(r), last}); }
  void refuse(call_id id, errc code, std::string message) { reply(id, failure{code, std::move(message)}); }
  void halt(node_end how, std::string reason) {
    if (!std::exchange(over, true)) emit(halted{how, std::move(reason)});
  }
};

}  // namespace coterie::engine
