// What every part of the engine shares: who this node is, the options, the present turn, and how the node goes on.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/counters.hpp"
#include "base/histogram.hpp"
#include "base/random.hpp"
#include "kernel/current_work.hpp"
#include "kernel/options.hpp"
#include "kernel/seam.hpp"
#include "kernel/seed_addresses.hpp"

namespace coterie::engine {

/// Whether the node was told to end, and how.
enum class end_wanted : std::uint8_t { none, stop, leave };

/// A component that reads from the disk. It must live as long as the engine.
class disk_reader {
 public:
  virtual void on_read(const read_done&) = 0;

 protected:
  ~disk_reader() = default;
};

/// Lives as long as the engine; `now` and `out` are those of the step under way.
struct context {
  const options* opt = nullptr;
  node_id self;
  boot_epoch boot;
  std::uint64_t start = 0;  ///< drawn anew: tells two starts of one boot apart
  log_index recovered_end;  ///< where the log ended at this start
  log_index former_grants;  ///< the highest number of one in a cluster that it gave up
  cluster_id cluster;       ///< zero until formed
  seed_addresses seeds;
  times now;
  std::vector<action>* out = nullptr;
  rng random;
  counters stats;
  histogram commit_latency{}, lock_wait{};
  std::uint64_t last_read = 0, last_ticket = 0, last_round = 0;  ///< handed out

  std::shared_ptr<const calendar::zone_set> zones;  ///< null before they are read
  duration
      way_to_log{};  ///< a command from here is committed and heard of in about this time, disks aside (log/pace.hpp)

  std::optional<wire::condition> held_back;  ///< Why the node takes no work until an operator activates it.

  wire::conditions local_conditions{};  ///< Those of the latest event of that name.

  end_wanted end = end_wanted::none;
  bool low_disk = false;         ///< As the leader, this node refuses new data.
  bool is_data_deleted = false;  ///< Files of the open store were deleted.
  bool is_replaced = false;      ///< Another cluster has replaced this one (members/replacement.hpp).
  bool failed = false;           ///< nothing is promised any more: the disk failed, or the identity is over
  bool over = false;             ///< and nothing is done any more

  struct started_read {
    disk_reader* owner;
    call_id call;  ///< The call that was being served when the read began, or zero.
  };
  std::map<read_id, started_read> readers{};  ///< The disk reads that are in progress.
  current_work working_on{};

  /// The last turn that ended in contact with a quorum, or the node's start. Each pause of this process moves it
  /// forward, so the time since then is the time for which the node has tried in vain. Leases must not use it.
  instant had_quorum{};
  instant resumed = instant::min();  ///< The end of this process's last pause.

  /// Returns true if the node takes no part in consensus, and renews no session.
  bool abstains() const { return is_data_deleted || is_replaced; }
  /// Calls `f` with `working_on` set. If `f` does not return, `working_on` stays set for the driver.
  template <class F>
  void work_on(const current_work& what, F&& f) {
    const auto outer = std::exchange(working_on, what);
    f();
    working_on = outer;
  }
  /// Returns the id for a disk read whose result goes to this owner.
  read_id fresh_read(disk_reader& owner);
  std::uint64_t fresh_round() { return ++last_round; }  ///< numbers a question to a quorum
  void emit(action&&);
  void log(log_level, std::string text);
  void reply(call_id, wire::response, bool last = true);
  void refuse(call_id, errc, std::string message);
  void halt(node_end, std::string reason);
};

}  // namespace coterie::engine
