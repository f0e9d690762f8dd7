// What every command of the replicated log declares about itself, in a member function traits().
#pragma once

#include "base/level.hpp"
#include "base/wide_variant.hpp"

namespace coterie::machine {

struct command_traits {
  /// The command may be in the log from this level on. An earlier version would apply it differently, or not at all.
  feature_level level = first_level;
  /// It fills the disk, so it is refused while the disk is nearly full.
  bool grows_data = false;
};

constexpr feature_level level_if(bool is_used, feature_level level) { return is_used ? level : first_level; }

}  // namespace coterie::machine
