#include "store/failure_latch.hpp"

#include <filesystem>
#include <fstream>

#include <fmt/format.h>

#include "store/directory.hpp"

namespace coterie {

namespace {
thread_local bool is_latch_bypassed = false;
}  // namespace

failure_latch::bypass::bypass() { is_latch_bypassed = true; }
failure_latch::bypass::~bypass() { is_latch_bypassed = false; }

void failure_latch::close(const rocksdb::Status& s) {
  if (is_latch_bypassed) return;
  // No harm if it can't be written: then the same is found again.
  if (s.IsCorruption()) std::ofstream(std::filesystem::path(directory_) / suspect_file) << s.ToString() << '\n';
  close(s.ToString());
}

void failure_latch::close(const std::string& reason) {
  const std::lock_guard lock(mutex_);
  if (closed()) return;
  reason_ = reason;
  closed_.store(true, std::memory_order_release);
}

void failure_latch::close_for_lack_of_memory() noexcept {
  const std::lock_guard lock(mutex_);
  if (closed()) return;
  lacked_memory_.store(true, std::memory_order_release);
  closed_.store(true, std::memory_order_release);
}

bool failure_latch::look_for_deletion() {
  if (is_missing(std::filesystem::path(directory_) / "db" / "CURRENT")) note_deletion();
  return has_deletion();
}

failure failure_latch::why() const {
  if (lacked_memory()) return {errc::closed, "the store is out of memory: raise the memory limit, and try again"};
  const std::lock_guard lock(mutex_);
  return {errc::closed,
          fmt::format("the disk under {} failed ({}): check it for errors and free space, then start the node again",
                      directory_, reason_)};
}

}  // namespace coterie
