// The addresses that the seeds currently lead to. It neither resolves names nor dials.
#pragma once

#include <map>
#include <vector>

#include "base/address.hpp"

namespace coterie::engine {

class seed_addresses {
 public:
  explicit seed_addresses(const std::vector<address>& seeds = {}) : seeds_(seeds), all_(seeds) {}

  /// Records the addresses of a seed name that can lead to several nodes. With none, the seed stands for itself.
  void on_resolved(const address& seed, std::vector<address> several);

  /// Returns the seeds, in which each name that can lead to several nodes is replaced by its addresses.
  const std::vector<address>& all() const { return all_; }
  bool contains(const address&) const;
  /// Returns whether the address is a seed's, or may turn out to be one because a name has not resolved yet.
  bool may_contain(const address&) const;

 private:
  std::vector<address> seeds_, all_;
  std::map<address, std::vector<address>> resolved_;
};

}  // namespace coterie::engine
