#include "threads/threads.hpp"

#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <string_view>

#include <fcntl.h>
#include <unistd.h>

namespace coterie::runtime {

namespace {
constexpr std::uint64_t unknown = ~std::uint64_t{0};

/// What the process's first thread blocks, a bit for each signal.
std::uint64_t blocked_by_first_thread() noexcept {
  const int fd = ::open("/proc/self/status", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return unknown;
  std::array<char, 4'096> text;
  const auto size = ::read(fd, text.data(), text.size());
  ::close(fd);
  if (size <= 0) return unknown;
  const std::string_view all(text.data(), static_cast<std::size_t>(size));
  constexpr std::string_view before = "\nSigBlk:\t";
  const auto at = all.find(before);
  if (at == all.npos) return unknown;
  std::uint64_t set = unknown;
  std::from_chars(all.data() + at + before.size(), all.data() + all.size(), set, 16);
  return set;
}

struct host_mask {
  std::uint64_t set;
  std::chrono::steady_clock::time_point stale_at;
};

/// Reading it takes as long as many a callback, and hosts change it at their start.
host_mask blocked_by_host() noexcept {
  using clock = std::chrono::steady_clock;
  constexpr auto believed = std::chrono::milliseconds(50);
  static std::atomic<clock::time_point> stale_at{clock::time_point::min()};
  static std::atomic<std::uint64_t> set{unknown};
  const auto now = clock::now();
  if (const auto until = stale_at.load(); now < until) return {set, until};
  set = blocked_by_first_thread();
  stale_at = now + believed;
  return {set, now + believed};
}
}  // namespace

signals_of_host::signals_of_host() noexcept {
  const auto host = blocked_by_host();
  stale_at_ = host.stale_at;
  sigset_t now;
  ::sigemptyset(&now);
  for (int s = 1; s <= 64; ++s)
    if ((host.set >> (s - 1) & 1) != 0) ::sigaddset(&now, s);
  ::pthread_sigmask(SIG_SETMASK, host.set == unknown ? nullptr : &now, &before_);  // It is unknown without /proc.
}

}  // namespace coterie::runtime
