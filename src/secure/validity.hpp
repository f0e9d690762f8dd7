// The validity period of one certificate, and the advice for an operator when it is about to expire. A running node and
// `coterie doctor` share these texts. It reads no files and no clock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/time.hpp"

namespace coterie::secure {

enum class certificate_role : std::uint8_t {
  node,
  node_chain,  ///< An intermediate certificate that follows the node's own in its file.
  own_ca,      ///< A CA in the chain of the node's certificate.
  other_ca,    ///< A trusted CA that may have issued the certificates of other nodes.
  api,
  api_chain,
};

struct validity {
  certificate_role role{};
  std::string file, subject;
  wall_time begins{}, ends{};

  bool covers(wall_time t) const { return begins <= t && t < ends; }
};

/// Returns a phrase such as "the CA certificate 'example' in /etc/coterie/ca.pem".
std::string describe(const validity&);

struct certificate_problem {
  std::string what, remedy;
  bool refused = false;  ///< Peers or clients already refuse to connect because of it.
};
/// Returns a problem if the certificate is not valid at `now`, or expires within 30 days.
std::optional<certificate_problem> problem_of(const validity&, wall_time now);

}  // namespace coterie::secure
