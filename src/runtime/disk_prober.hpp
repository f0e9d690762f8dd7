// Performs the engine's disk probes on a thread of their own, so that they delay neither the loop nor the log. It must
// not know when a probe is due, or what its result means.
#pragma once

#include <filesystem>
#include <functional>

#include "kernel/seam.hpp"
#include "threads/worker_thread.hpp"

namespace coterie::runtime {

/// A probe creates a file without a name in the directory, writes one block and syncs it. It never creates a directory.
class disk_prober {
 public:
  /// `done` receives each result on the probe's thread, and must not block. The destructor waits for a running probe.
  disk_prober(const std::filesystem::path& directory, std::function<void(engine::disk_probed)> done);

  /// Never blocks.
  void submit(engine::probe_disk probe) { thread_.submit(probe); }

 private:
  worker_thread<engine::probe_disk> thread_;
};

}  // namespace coterie::runtime
