// Handles other running processes that have this node's id because a data directory was copied (decision 5). Decides
// which of them must wait, and warns the operator. How peers judge a hello is in hellos.hpp.
#pragma once

#include <map>
#include <optional>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

class clones {
 public:
  clones(context& c, links& l, swim::membership& m, std::optional<replica>& r)
      : ctx_(c), links_(l), members_(m), replica_(r) {}

  /// Returns true if the hello comes from a twin: another process with this node's id, in the same cluster.
  bool is_twin(const swim::hello&) const;
  /// The stream stays unbound, and closes when its hello timeout expires.
  void on_twin(stream_id, const swim::hello&);
  /// Handles a twin's claim to be the original. Returns false if the stream does not belong to a twin.
  bool on_claim(stream_id);
  void chore();

  /// Returns true once this node knows that it is the copy. Until it restarts it talks only to its original, so that
  /// peers cannot accept it while the original is down.
  bool quarantined() const { return original_.has_value(); }
  /// Adds one condition for each living member that has a twin.
  void add_conditions(wire::conditions&) const;

 private:
  /// Returns this node's address according to its own registry, or null if it is not registered.
  const address* registered() const;
  bool has_other_members() const;
  void quarantine(const address& original);
  void suspend_leading();

  context& ctx_;
  links& links_;
  swim::membership& members_;
  std::optional<replica>& replica_;
  std::map<stream_id, address> twins_;  // their open streams
  std::optional<address> original_;
  std::optional<wire::condition> warning_;
  instant warn_until_ = instant::min(), suspended_until_ = instant::min();
};

}  // namespace coterie::engine
