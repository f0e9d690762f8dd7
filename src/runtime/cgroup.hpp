// The limits that control groups, version 1 or 2, place on a process, and the memory budget that follows from them.
// The CLI uses this header too, so it depends only on the standard library.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::cgroup {

struct group {
  std::filesystem::path place, top;  ///< the process is in `place`, which is `top` or lies below it
};

/// Finds the group of a process, which is a pid or "self". `system` is the directory that contains proc and sys.
inline std::optional<group> group_of(const std::string& process, const std::string& controller,
                                     const std::filesystem::path& system = "/") {
  std::ifstream in(system / "proc" / process / "cgroup");
  const auto root = system / "sys/fs/cgroup";
  std::error_code ec;
  std::optional<group> unified;
  for (std::string line; std::getline(in, line);) {
    const auto a = line.find(':'), b = line.find(':', a + 1);
    if (b == line.npos) continue;
    const auto names = "," + line.substr(a + 1, b - a - 1) + ",";
    const auto path = line.substr(std::min(b + 2, line.size()));
    if (names == ",,") {
      unified = group{path.empty() ? root : root / path, root};
    } else if (names.find("," + controller + ",") != names.npos) {
      const auto top = root / controller;
      return group{!path.empty() && exists(top / path, ec) ? top / path : top,
                   top};  // a container sees its own as the top
    }
  }
  if (unified && !exists(unified->place, ec)) unified->place = root;
  return unified;
}

inline std::optional<std::uint64_t> number_in(const std::filesystem::path& file) {
  std::ifstream in(file);
  std::uint64_t n = 0;
  return in >> n ? std::optional(n) : std::nullopt;  // "max" means no limit
}

struct quota {
  std::uint64_t limit = 0, used = 0;
};

/// Returns the lowest limit of the group and its ancestors, with the usage of the group that sets it.
inline std::optional<quota> quota_of(const group& g, const std::string& limit, const std::string& used) {
  std::optional<quota> least;
  for (auto at = g.place;; at = at.parent_path()) {
    const auto n = number_in(at / limit);
    if (n && (!least || *n < least->limit)) least = quota{*n, number_in(at / used).value_or(0)};
    if (at == g.top || !at.has_relative_path()) return least;
  }
}

/// Returns the value of `key` in a file of "KEY VALUE" lines.
inline std::optional<std::uint64_t> number_in(const std::filesystem::path& file, std::string_view key) {
  std::ifstream in(file);
  std::uint64_t n = 0;
  for (std::string name; in >> name >> n;)
    if (name == key) return n;
  return std::nullopt;
}

inline constexpr std::array memory_limit_files{"memory.max", "memory.high", "memory.limit_in_bytes"};

/// Returns the lowest memory limit in bytes, if there is one. The kernel throttles a group above `memory.high`, so that
/// counts as a limit.
inline std::optional<std::uint64_t> memory_limit(const std::string& process,
                                                 const std::filesystem::path& system = "/") {
  constexpr std::uint64_t unlimited = 1ull << 62;  // version 1 reports nearly 2^63
  const auto g = group_of(process, "memory", system);
  if (!g) return std::nullopt;
  // In version 1, this includes ancestors that a container cannot see.
  auto least = number_in(g->place / "memory.stat", "hierarchical_memory_limit").value_or(unlimited);
  for (const char* file : memory_limit_files)
    if (const auto q = quota_of(*g, file, "memory.current")) least = std::min(least, q->limit);
  return least < unlimited ? std::optional(least) : std::nullopt;
}

/// Returns a quarter of this process's memory limit, or 0, which selects the default, if it has none.
inline std::size_t memory_budget_mib(const std::filesystem::path& system = "/") {
  const auto limit = memory_limit("self", system);
  return limit ? std::clamp<std::size_t>((*limit / 4) >> 20, 16, 1'024) : 0;
}

struct cpu_quota {
  std::filesystem::path file;  ///< The file that sets the quota.
  double cpus = 0;
  std::uint64_t periods = 0, throttled = 0;  ///< The periods in which the group ran, and those in which it was paused.
};

/// Returns the CPU quotas of the process's group and its ancestors. Each group counts only its own throttling.
inline std::vector<cpu_quota> cpu_quotas(const std::string& process, const std::filesystem::path& system = "/") {
  std::vector<cpu_quota> all;
  const auto g = group_of(process, "cpu", system);
  if (!g) return all;
  for (auto at = g->place;; at = at.parent_path()) {
    // Without a quota, version 2 has "max" and version 1 has -1.
    auto file = at / "cpu.max";
    std::int64_t allowed = 0, period = 0;
    if (!(std::ifstream(file) >> allowed >> period)) {
      std::ifstream(file = at / "cpu.cfs_quota_us") >> allowed;
      std::ifstream(at / "cpu.cfs_period_us") >> period;
    }
    if (allowed > 0 && period > 0)
      all.push_back({file, static_cast<double>(allowed) / static_cast<double>(period),
                     number_in(at / "cpu.stat", "nr_periods").value_or(0),
                     number_in(at / "cpu.stat", "nr_throttled").value_or(0)});
    if (at == g->top || !at.has_relative_path()) return all;
  }
}

/// Returns whether a group was paused in so many periods that its latency suffers.
inline bool is_heavy(std::uint64_t throttled, std::uint64_t periods) {
  return throttled > 1 && 4 * throttled >= periods;
}

inline constexpr const char* cpu_remedy = "raise or remove the limit (CPUQuota= in systemd, limits.cpu in Kubernetes)";

}  // namespace coterie::cgroup
