// Makes a running store wait when it cannot open a file for lack of descriptors. Such an open has changed nothing on
// the disk, so it is safe to repeat, unlike a write or a sync. Knows nothing of the files. Private to src/store.
#pragma once

#include <cerrno>
#include <filesystem>
#include <functional>
#include <stop_token>

#include "store/spare_descriptors.hpp"

namespace coterie {

/// While this object lives, retry() waits for files in its directory. Opens are assigned to it by their paths, because
/// they happen on the store's threads and on RocksDB's.
class descriptor_wait {
 public:
  /// `on_wait` is called by each open that begins to wait, on its thread, and must not block. A stop request ends all
  /// waiting.
  descriptor_wait(std::filesystem::path directory, std::stop_token stop, std::function<void()> on_wait);
  ~descriptor_wait();
  descriptor_wait(const descriptor_wait&) = delete;

  /// Works like spare_descriptors::use(), but also waits for a descriptor if the store that owns `path` allows it.
  /// `open` must have no effect when `lacks` is true of its result.
  template <class Open, class Lacks>
  static auto retry(const std::filesystem::path& path, Open open, Lacks lacks) {
    for (bool is_first = true;; is_first = false) {
      auto result = spare_descriptors::use(open, lacks);
      if (!lacks(result) || !pause(path, is_first)) return result;
    }
  }
  /// This form is for calls that return what open(2) does.
  template <class Open>
  static int retry(const std::filesystem::path& path, Open open) {
    return retry(path, open, [](int fd) { return fd < 0 && is_lack_of_descriptors(errno); });
  }

 private:
  /// Sleeps briefly and returns true, or returns false if the open must not wait. Preserves errno.
  static bool pause(const std::filesystem::path& path, bool is_first);

  const std::filesystem::path directory_;
  const std::stop_token stop_;
  const std::function<void()> on_wait_;
};

}  // namespace coterie
