// What watches of the kv store tell: each change once, in the order of revisions, and the same on every node
// (docs/services/key-value.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "services/kv/protocol.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

class kv_checker {
 public:
  explicit kv_checker(world& w) : world_(w), next_(world::max_nodes), within_(world::max_nodes) {}
  /// The node's watch of all keys begins behind this revision.
  void begins(std::size_t node, std::uint64_t revision) {
    next_[node] = revision + 1;
    within_[node] = 0;
  }
  void told(std::size_t node, const wire::kv_out&);
  /// Up to where that node's host knows the kv store.
  std::uint64_t known(std::size_t node) const { return next_[node] - 1; }
  std::uint64_t changes() const { return changes_.size(); }
  std::uint64_t last() const {
    return changes_.empty() ? 0 : changes_.rbegin()->first.first;
  }  ///< that anybody was told

 private:
  world& world_;
  std::vector<std::uint64_t> next_;
  std::vector<std::size_t> within_;  // changes of that revision that the node was told
  std::map<std::pair<std::uint64_t, std::size_t>, std::string> changes_;  // by revision, and place in it
};

}  // namespace coterie::sim
