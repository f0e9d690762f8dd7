// Clusters that have this one's name and are not this one: who showed them, where and since when. They stay apart, and
// people are told (docs/internals/membership.md 3). Knows neither streams nor how a node joins or moves.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/disk_queue.hpp"
#include "swim/genesis.hpp"
#include "wire/request.hpp"

namespace coterie::engine {

class other_clusters {
 public:
  /// `kept`: what the disk has of them. `lone`: nobody else ever had a place in this cluster. Then the node stands
  /// back, by context::held_back, while its own seeds are in another one that is used.
  other_clusters(context&, disk_queue&, byte_view kept, bool lone);

  /// Somebody at this address (as it was dialled, or as it tells) is in another cluster.
  void on_other(const swim::hello&, const address&, const std::optional<swim::genesis>& own);
  /// Somebody there is in this one.
  void on_ours(const address&);
  void look(bool lone);
  /// An operator wants it to work all the same.
  void put_up_with_them();

  std::vector<wire::other_cluster> list() const;
  void add_conditions(wire::conditions&) const;

 private:
  struct seen {
    wire::other_cluster what;
    wall_time heard;
    bool used = true, accepted = false;
    bool is_origin = false, is_copy = false;  // This cluster was recovered from it, or it from this one.
  };
  wire::condition describe(const seen&) const;
  void keep();
  void stand_back(bool lone);

  context& ctx_;
  disk_queue& disk_;
  std::vector<seen> all_;  // one for each address
  wall_time kept_;         // when this start last wrote them
};

}  // namespace coterie::engine
