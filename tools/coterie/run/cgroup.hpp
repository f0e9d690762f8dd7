// The limits that control groups, version 1 or 2, place on a process, and the memory budget that follows from them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <string_view>

namespace coterie::command::cgroup {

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
      unified = group{root / path, root};
    } else if (names.find("," + controller + ",") != names.npos) {
      const auto top = root / controller;
      return group{exists(top / path, ec) ? top / path : top, top};  // a container sees its own as the top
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

/// Returns the lowest memory limit in bytes, if there is one. The kernel throttles a group above `memory.high`, so that
/// counts as a limit.
inline std::optional<std::uint64_t> memory_limit(const std::string& process,
                                                 const std::filesystem::path& system = "/") {
  constexpr std::uint64_t unlimited = 1ull << 62;  // version 1 reports nearly 2^63
  const auto g = group_of(process, "memory", system);
  if (!g) return std::nullopt;
  // In version 1, this includes ancestors that a container cannot see.
  auto least = number_in(g->place / "memory.stat", "hierarchical_memory_limit").value_or(unlimited);
  for (const char* file : {"memory.max", "memory.high", "memory.limit_in_bytes"})
    if (const auto q = quota_of(*g, file, "memory.current")) least = std::min(least, q->limit);
  return least < unlimited ? std::optional(least) : std::nullopt;
}

/// Returns a quarter of this process's memory limit, or 0, which selects the default, if it has none.
inline std::size_t memory_budget_mib(const std::filesystem::path& system = "/") {
  const auto limit = memory_limit("self", system);
  return limit ? std::clamp<std::size_t>((*limit / 4) >> 20, 16, 1'024) : 0;
}

}  // namespace coterie::command::cgroup
