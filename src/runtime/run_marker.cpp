#include "runtime/run_marker.hpp"

#include <cstdint>
#include <string>

#include <fcntl.h>
#include <unistd.h>

namespace coterie::runtime {

namespace {
constexpr auto marker_name = ".running";
}  // namespace

// The file names its start, because neither an older version that runs in between nor `rm DIRECTORY/*` removes it.
run_marker::run_marker(const std::filesystem::path& data_directory, node_id self, boot_epoch boot)
    : directory_(::open(data_directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {
  const file_descriptor fd(::openat(directory_.get(), marker_name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!fd) return;
  const auto line_of = [&](std::uint64_t epoch) { return self.str() + " " + std::to_string(epoch) + "\n"; };
  std::string before(64, '\0');
  follows_crash_ = ::read(fd.get(), before.data(), before.size()) > 0 && before.starts_with(line_of(boot.value - 1));
  const auto text = line_of(boot.value);
  if (::pwrite(fd.get(), text.data(), text.size(), 0) > 0 && ::fsync(fd.get()) == 0) ::fsync(directory_.get());
}

run_marker::~run_marker() {
  if (::unlinkat(directory_.get(), marker_name, 0) == 0) ::fsync(directory_.get());
}

}  // namespace coterie::runtime
