// Stops a cluster that another one has replaced, until an operator resumes it (docs/internals/membership.md 3.1).
// This file decides and remembers that. What a stopped node omits follows from context::abstains().
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/replica.hpp"
#include "swim/genesis.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class replacement {
 public:
  /// `stored` is the value that an earlier start has passed to keep_replacement(), or empty.
  replacement(context&, disk_queue&, swim::membership&, std::optional<replica>&, byte_view stored);

  /// Takes a hello from another cluster with the same name. `dialled` is empty for an accepted stream.
  void on_other_cluster(const swim::hello&, const std::optional<address>& dialled);
  void on_datum(const swim::user_datum&);
  void chore();
  /// Lets the cluster serve again beside the one that replaced it, and responds when that is durable. `id` must be the
  /// beginning of this cluster's id. Returns true if anything has changed.
  bool resume(call_id, std::string_view id);
  /// Returns nothing unless the cluster is stopped.
  std::optional<wire::condition> condition() const;

 private:
  /// The latest stop or resumption. Members gossip it, and the higher round wins.
  struct verdict {
    std::uint64_t round = 0;  ///< It is odd while the cluster is stopped.
    cluster_id successor;
    node_id member;  ///< The successor has this member's name and address.

    bool stops() const { return round % 2 == 1; }
  };

  const machine::member_record* replaced_member(const swim::hello&, const std::optional<address>& dialled) const;
  bytes encoded() const;
  std::optional<verdict> decoded(byte_view) const;
  void adopt(
      const verdict&, std::function<void()> when_durable = [] {});
  void dismiss(cluster_id);

  context& ctx_;
  disk_queue& disk_;
  swim::membership& members_;
  std::optional<replica>& replica_;
  verdict verdict_;
  std::vector<cluster_id> dismissed_;  // These clusters stop this one no more. The oldest comes first.
};

}  // namespace coterie::engine
