// The request and response for backups. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/disk.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

/// The same in all pages of a snapshot but view, items and more.
struct snapshot_page {
  std::uint64_t view = 0;
  std::string cluster;
  cluster_id id;
  log_index index;   ///< the last entry whose effect is in it
  term_number term;  ///< that entry's
  wall_time taken;
  std::vector<disk::item> items;
  bool more = false;
  std::vector<node_id> voters{};  ///< It is empty in snapshots from before version 2.0.0.

  static constexpr std::size_t payload_size() { return 0; }
};

using snapshot_responses = type_list<snapshot_page>;
template <listed_in<snapshot_responses> T>
struct response_list<T> : snapshot_responses {};

/// Reads one page of the replicated state, starting at the key `from`. The first page (view 0) freezes a view, which is
/// closed after the last page or after 30 s without a request.
struct read_snapshot {
  std::uint64_t view = 0;
  bytes from;
  bool stale = false;  ///< the first page freezes this node's own state, without asking the leader

  using response_type = snapshot_page;
  static constexpr operation traits() {
    return {access_mode::privileged_read, prerequisite::formed_cluster, admitted::normally,
            "a snapshot contains all data and the tokens' hashes"};
  }
};

using snapshot_requests = type_list<read_snapshot>;
template <listed_in<snapshot_requests> T>
struct request_list<T> : snapshot_requests {};

}  // namespace coterie::wire
