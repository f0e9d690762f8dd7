// What a node does with its previous data when it rejoins (docs/internals/storage.md). The link `rejoining` in the data
// directory leads to that data, and exists until the node has caught up. Meanwhile, the node founds no cluster.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "wire/conditions.hpp"

namespace coterie::runtime {

/// Creates the link, and moves the closed store to `given-up/ID`. The id is zero if damage has made it unreadable.
result<void> begin_rejoin(const std::filesystem::path& home, cluster_id former);

/// Returns where the previous data was moved to, if the node has not caught up since. It may have been deleted.
std::optional<std::filesystem::path> pending_rejoin(const std::filesystem::path& home);

/// Tells an operator how to make room on a disk that is too small for the previous data and its replacement.
std::string advice_for_full_disk(const std::filesystem::path& previous);

wire::condition rejoin_condition(const std::filesystem::path& previous);

/// Deletes the previous data if it belongs to the cluster that the node has caught up with, and then the link. Returns
/// a line for the log. This can take seconds.
std::string complete_rejoin(const std::filesystem::path& home, cluster_id joined);

}  // namespace coterie::runtime
