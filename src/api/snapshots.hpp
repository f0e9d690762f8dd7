// Saves snapshots of an embedded node to files. It must not know the format of those files.
#pragma once

#include <filesystem>
#include <memory>

#include "api/core/node_core.hpp"
#include "coterie/backup.hpp"

namespace coterie::detail {

result<snapshot_info> save_snapshot(node_core&, const std::filesystem::path&, snapshot_consistency);
/// The call writes the file on a thread of node_core::snapshots(), because the event loop must not wait for a disk.
async_call<snapshot_info> async_save_snapshot(const std::shared_ptr<node_core>&, const std::filesystem::path&,
                                              snapshot_consistency);

}  // namespace coterie::detail
