// A few numbers that tell, after a crash, how far a log must reach: kept outside of it, since a log whose end is lost
// may open clean (docs/internals/consensus.md 1.6). Knows files; knows nothing of what is marked. Private to src/store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <vector>

#include "base/result.hpp"
#include "store/directory.hpp"

namespace coterie {

/// Two slots in one file, written in turn, each with a sequence number and a checksum: a torn write costs one slot, and
/// the other holds the numbers before it.
class durable_mark {
 public:
  using numbers = std::vector<std::uint64_t>;

  /// Opens the file, of `count` numbers; creates it when `may_create`. Fails with errc::not_found when it is missing
  /// or holds no intact slot, and with errc::unavailable after an I/O error, which may be temporary.
  static result<durable_mark> open(const std::filesystem::path& file, std::size_t count, bool may_create);

  /// Those set last; zeros in a new file.
  const numbers& value() const { return value_; }
  /// As many as ever. Durable on return (one O_DSYNC write). After a failure the value is the old or the new one.
  result<void> set(numbers);

 private:
  durable_mark(std::filesystem::path file, file_descriptor fd, std::uint64_t sequence, numbers value)
      : file_(std::move(file)), fd_(std::move(fd)), sequence_(sequence), value_(std::move(value)) {}

  std::filesystem::path file_;
  file_descriptor fd_;
  std::uint64_t sequence_;
  numbers value_;
};

}  // namespace coterie
