// The term that a node names when it asks for a read.
#pragma once

#include <algorithm>

#include "base/ids.hpp"

namespace coterie::raft {

/// With the leader's term a request confirms that leader, who may take the sender for a voter. So a node that has left
/// that term names an earlier one. Its own would depose a leader that does not feed it, and may be of an election that
/// came to nothing.
constexpr term_number term_of_read(term_number own, term_number of_leader) {
  return std::max(own > of_leader && of_leader ? of_leader.prev() : of_leader, term_number(1));
}

}  // namespace coterie::raft
