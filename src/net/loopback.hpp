// Finds out whether a node's own address is a loopback address although its seeds are on other machines. A running node
// and `coterie doctor` share this rule. The caller resolves the names.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"

namespace coterie::net {

struct own_addresses {
  address bind, advertise;  ///< As they are configured.
  std::string bound;        ///< The numeric address that the node listens on.
};

struct loopback_problem {
  std::string what, remedy;
  bool certain = false;  ///< If false, other machines may resolve the advertised name to a usable address.
};

/// Returns the numeric addresses of a host, or none if they are not known.
using resolve_function = std::function<std::vector<std::string>(const std::string& host)>;

/// Returns a problem if the node listens on or advertises only loopback addresses, and a seed has none. It resolves the
/// seeds only in the first case.
std::optional<loopback_problem> find_loopback(const own_addresses&, const std::vector<address>& seeds,
                                              const resolve_function&);

}  // namespace coterie::net
