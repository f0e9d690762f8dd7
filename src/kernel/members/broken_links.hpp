// Combines the members' health reports into the cluster's broken links, and describes them for people.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "raft/types.hpp"
#include "swim/membership.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::engine {

enum class link_fault : std::uint8_t { blocked, large_packets, tcp, udp, packet_loss };

/// The pointers are valid until the membership's next input.
struct faulty_link {
  const swim::member *from, *to;
  link_fault fault;
  bool is_mutual = false;  ///< The opposite direction has the same fault.
  bool is_one_way = true;  ///< The opposite direction has no fault.
  /// Large frames are lost, or neither end can connect. A connection that only one end can open carries the log.
  bool stops_log = false;

  bool carries_tcp() const { return fault == link_fault::udp || fault == link_fault::packet_loss; }
  bool carries_udp() const { return fault != link_fault::udp && fault != link_fault::blocked; }
};

/// Returns the faults between living members, or only those within a configuration, ordered by name.
std::vector<faulty_link> faulty_links(const swim::membership&, const raft::configuration* within = nullptr);
wire::broken_link described(const faulty_link&);
/// Returns a few conditions, each for all links that have one fault and one end in common.
wire::conditions link_conditions(std::vector<faulty_link>);

}  // namespace coterie::engine
