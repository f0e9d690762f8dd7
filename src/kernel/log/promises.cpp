#include "kernel/log/promises.hpp"

#include <algorithm>

namespace coterie::engine {

namespace {
constexpr std::size_t max_known = 16;  // more than are ever in a configuration
}

void promises::note(const raft::acknowledged& a) {
  if (!a.who || !a.boot || !a.upto) return;
  const auto it = std::ranges::find(known_, a.who, &raft::acknowledged::who);
  news_ |= it == known_.end() || a.boot > it->boot || a.upto > it->upto;
  if (it != known_.end()) {
    it->boot = std::max(it->boot, a.boot);
    it->upto = std::max(it->upto, a.upto);
    return;
  }
  if (known_.size() >= max_known)  // somebody who has been out of it for longest
    known_.erase(std::ranges::min_element(known_, {}, &raft::acknowledged::upto));
  known_.push_back(a);
}

std::optional<log_index> promises::broken_by(node_id who, boot_epoch now, log_index log_end) const {
  const auto it = std::ranges::find(known_, who, &raft::acknowledged::who);
  if (it == known_.end() || it->boot >= now || log_end >= it->upto) return std::nullopt;
  return it->upto;
}

}  // namespace coterie::engine
