#include "runtime/run_marker.hpp"

#include <array>
#include <cstdlib>
#include <string>

#include <fcntl.h>
#include <unistd.h>

namespace coterie::runtime {

namespace {
constexpr auto marker_name = ".running";
}  // namespace

// The file holds the boot epoch, because an older version that runs in between does not remove it.
run_marker::run_marker(const std::filesystem::path& data_directory, boot_epoch boot)
    : directory_(::open(data_directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {
  const file_descriptor fd(::openat(directory_.get(), marker_name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!fd) return;
  std::array<char, 24> before{};
  follows_crash_ = ::read(fd.get(), before.data(), before.size() - 1) > 0 &&
                   std::strtoull(before.data(), nullptr, 10) + 1 == boot.value;
  const auto text = std::to_string(boot.value) + "\n";
  if (::pwrite(fd.get(), text.data(), text.size(), 0) > 0 && ::fsync(fd.get()) == 0) ::fsync(directory_.get());
}

run_marker::~run_marker() {
  if (::unlinkat(directory_.get(), marker_name, 0) == 0) ::fsync(directory_.get());
}

}  // namespace coterie::runtime
