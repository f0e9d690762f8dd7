// Who said what: signatures of statements, and the keys that the registry of the log has bound to nodes. Knows nothing
// of what statements do.
#pragma once

#include <cstddef>
#include <map>
#include <memory>

#include "base/notary.hpp"
#include "swim/types.hpp"

namespace coterie::swim {

class proofs {
 public:
  /// Without a notary nothing is signed.
  explicit proofs(std::shared_ptr<const notary> n) : notary_(std::move(n)) {}
  bool signs() const { return notary_ != nullptr; }

  /// As the node that the statement is about.
  void sign(statement&) const;
  /// As its accuser.
  void accuse(statement&) const;
  /// Whether the node that it is about has said this of itself, by that key. An accused node said that it was alive, or
  /// that it stops.
  bool says_itself(const statement&, const public_key&) const;
  bool accuses(const statement&, const public_key&) const;

  void bind(node_id id, const public_key& k) { bound_[id] = k; }
  const public_key* bound(node_id) const;
  /// Forgets those for which `needless` is true.
  template <class F>
  void trim(F&& needless) {
    std::erase_if(bound_, [&](const auto& b) { return needless(b.first); });
  }
  std::size_t size() const { return bound_.size(); }

 private:
  std::shared_ptr<const notary> notary_;
  std::map<node_id, public_key> bound_;
};

}  // namespace coterie::swim
