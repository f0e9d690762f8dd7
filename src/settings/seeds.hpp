// Reads the setting `seeds`, whichever interface has set it. It resolves no names, because they may resolve only later.
#pragma once

#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/result.hpp"

namespace coterie::settings {

struct seed_list {
  std::vector<address> addresses{};
  std::string warning{};  ///< This describes a mistake that does not prevent a start, or is empty.
};

/// Returns the seeds. Each item may hold several, separated by commas, semicolons or white space, and each seed may
/// have the prefix NAME= that `coterie init` takes.
///
/// A mistake is only a warning if address::parse() accepts every whole item. Such a list must keep starting its node,
/// which can find its cluster through another seed, in its data, or when a member connects to it.
result<seed_list> read_seeds(const std::vector<std::string>& items);

}  // namespace coterie::settings
