// What came of applying a command, for the node that cares: it compares sessions with its own. Data only.
#pragma once

#include <cstdint>
#include <vector>

#include "base/envelope.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

template <class T>
struct happening_list {};
using happening = envelope<descriptor<happening_list>>;

struct applied {
  answer result;
  bool duplicate = false;  ///< (session, seq) was used before: result is the stored answer, nothing happened
  std::vector<happening> happened;
};

struct session_opened {
  session_record session;
};

struct session_ended {
  session_epoch epoch;
  node_id node;
  bool expired = false;
};

/// A node with a session takes work from now on, or does not any more.
struct activity_changed {
  node_id node;
};

enum class member_change : std::uint8_t { added, moved, left, removed, failed, back };
const char* to_string(member_change);
struct member_changed {
  member_record member;
  member_change what{};
  std::uint64_t view = 0;
};

/// From now on that node signs with this key, and no other.
struct key_bound {
  node_id id;
  public_key key{};
};

struct level_raised {
  feature_level level = first_level;
};

using kernel_happenings =
    type_list<session_opened, session_ended, activity_changed, member_changed, key_bound, level_raised>;
template <listed_in<kernel_happenings> T>
struct happening_list<T> : kernel_happenings {};

}  // namespace coterie::machine
