// Writes a node's log into a file, where it remains if the test fails.
#pragma once

#include <array>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <stdexcept>
#include <string>
#include <tuple>

#include <fcntl.h>
#include <unistd.h>

namespace coterie::test {

/// A log callback that appends each line with its time. It needs no further descriptor, and has no buffer to lose.
/// An internal error aborts the test, from whichever thread, unless its text says that the test has "planted" it.
class log_file {
 public:
  explicit log_file(const std::filesystem::path& path)
      : descriptor_(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600)) {
    if (descriptor_ < 0) throw std::runtime_error("cannot create " + path.string());
  }
  log_file(const log_file& other) : descriptor_(::fcntl(other.descriptor_, F_DUPFD_CLOEXEC, 0)) {}
  log_file& operator=(const log_file&) = delete;
  ~log_file() { ::close(descriptor_); }

  /// This form serves node_settings::on_log_message().
  void operator()(auto severity, const std::string& message) const { (*this)(to_string(severity) + (" " + message)); }
  void operator()(const std::string& line) const {
    std::timespec now{};
    std::timespec_get(&now, TIME_UTC);
    std::array<char, 48> time{};
    std::snprintf(time.data(), time.size(), "%ld.%03ld ", now.tv_sec, now.tv_nsec / 1'000'000);
    const auto text = time.data() + line + '\n';
    std::ignore = ::write(descriptor_, text.data(), text.size());
    if (line.find("internal error") == line.npos || line.find("planted") != line.npos) return;
    std::fprintf(stderr, "a node has logged: %s\n", line.c_str());
    std::abort();
  }

 private:
  int descriptor_;
};

}  // namespace coterie::test
