// `--rejoin` where nothing has ended: before the node votes or serves, it asks its seeds for another cluster of its
// name, and gives its own up if there is one (docs/internals/membership.md 3). Knows neither streams nor what is done
// with the data.
#pragma once

#include "kernel/context.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/recovery.hpp"
#include "swim/genesis.hpp"

namespace coterie::engine {

class crossing {
 public:
  crossing(context&, disk_queue&, const recovered_state&);

  /// Until then the node has no log.
  bool asks() const { return asks_; }
  /// One of its seeds is in another cluster.
  void on_other(const swim::hello&);
  void chore();

 private:
  context& ctx_;
  disk_queue& disk_;
  cluster_id own_;
  bool asks_ = false;
  std::string refused_{};  // why it does not ask, though it was told to; for the log
  instant until_;
};

}  // namespace coterie::engine
