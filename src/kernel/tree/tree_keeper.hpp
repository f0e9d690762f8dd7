// Keeps this node's place in the relay tree: the tree is made of the living members of the registry, and looked at
// again whenever these or the configuration change.
#pragma once

#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/tree/relay.hpp"
#include "kernel/tree/relay_tree.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class tree_keeper {
 public:
  tree_keeper(context& c, const swim::membership& m, relay& r) : ctx_(c), members_(m), relay_(r) {}

  /// Members or the configuration changed.
  void on_change() { changed_ = true; }
  void settle(replica&, bool is_disk_hung);
  relay_tree tree(const replica&) const;

 private:
  relay_members living(const replica&, std::vector<relay_parent>* strangers = nullptr) const;
  context& ctx_;
  const swim::membership& members_;
  relay& relay_;
  bool changed_ = true;
  instant next_ = instant::min();
};

}  // namespace coterie::engine
