// Which committed entries each member of the Raft configuration is known to have on its disk. The leader tells it to
// the others with its appends. So whoever comes back with less is noticed, whoever leads by then
// (docs/internals/decisions/0005-peers-notice-copied-disks.md).
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "raft/types.hpp"

namespace coterie::engine {

class promises {
 public:
  explicit promises(std::vector<raft::acknowledged> stored) : known_(std::move(stored)) {}

  /// What a member once had it has in all later starts.
  void note(const raft::acknowledged&);
  /// What that node had in an earlier start, when its log ends before that now.
  std::optional<log_index> broken_by(node_id, boot_epoch now, log_index log_end) const;
  const std::vector<raft::acknowledged>& all() const { return known_; }
  bool has_news() const { return news_; }  ///< since they were stored
  void on_stored() { news_ = false; }

 private:
  std::vector<raft::acknowledged> known_;
  bool news_ = false;
};

}  // namespace coterie::engine
