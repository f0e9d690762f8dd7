// Sends the invalidations of a node's shared stream (see bus.hpp) to members that run 0.6.0 or earlier. Such a member
// numbers each cache by itself, and notices a loss only through that cache's digest in gossip. These caches have no
// digest, so this node repeats their invalidations until the member confirms them.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "base/ids.hpp"
#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "services/messages/protocol.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class older_peers {
 public:
  older_peers(context& c, links& l, const swim::membership& m) : ctx_(c), links_(l), members_(m) {}

  /// Returns true if the member is an older one that has just appeared or restarted. It may have missed invalidations.
  bool update(const swim::member&);
  void forget(node_id);
  bool empty() const { return boots_.empty(); }
  /// Returns true if the member is known to understand the shared stream.
  bool is_current(node_id) const;

  /// Returns an empty string if there is room to track this cache, and otherwise describes the limit.
  std::string refusal_of(const std::string& cache) const;
  /// Expects a confirmation from every older member, or from one of them.
  void expect(const std::string& cache, std::uint64_t seq);
  void expect(const std::string& cache, std::uint64_t seq, node_id from);
  void send(node_id to, wire::invalidation);
  void on_ack(node_id from, const wire::invalidation_ack&);
  void chore();

 private:
  struct unconfirmed {
    std::uint64_t seq = 0;  // of the cache's latest invalidation
    instant sent{};
    std::set<node_id> missing{};
  };

  context& ctx_;
  links& links_;
  const swim::membership& members_;
  std::map<node_id, boot_epoch> boots_;
  std::map<std::string, unconfirmed> caches_;
};

}  // namespace coterie::engine
