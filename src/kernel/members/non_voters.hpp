// How a member declares that it must not vote. The declaration is a tag, so it arrives together with the news that the
// member is alive. The rules that follow from it are in leader/voters.hpp.
#pragma once

#include "machine/types.hpp"
#include "swim/membership.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::engine {

using wire::non_voter_tag;

/// Returns whether the member's tag is "true", or false for a member that gossip does not know.
inline bool has_flag(node_id id, const char* name, const swim::membership& members) {
  const auto* m = members.find(id);
  if (m == nullptr) return false;
  const auto tag = m->info.tags.find(name);
  return tag != m->info.tags.end() && tag->second == "true";
}

inline bool is_non_voter(node_id id, const swim::membership& members) { return has_flag(id, non_voter_tag, members); }

/// Returns true if `other` is a member that could keep the cluster going after `leaver` has left.
inline bool may_stay_for(node_id leaver, const machine::member_record& other, const swim::membership& members) {
  return other.id != leaver && !other.removed && (is_non_voter(leaver, members) || !is_non_voter(other.id, members));
}

}  // namespace coterie::engine
