#include "runtime/memory_watch.hpp"

#include <algorithm>
#include <fstream>
#include <limits>
#include <string>
#include <string_view>

#include <fmt/format.h>

namespace coterie::runtime {

namespace {

/// Returns the size in bytes from a line such as "MemTotal: 4096 kB", or 0 if there is no such line.
std::uint64_t size_in_proc_file(const std::filesystem::path& file, std::string_view key) {
  std::ifstream in(file);
  for (std::string name; in >> name; in.ignore(std::numeric_limits<std::streamsize>::max(), '\n'))
    if (std::uint64_t kib = 0; name == key && in >> kib) return kib << 10;
  return 0;
}

/// Returns the directory of the outermost group that has this limit.
std::filesystem::path group_with_limit(const cgroup::group& g, std::uint64_t limit) {
  auto found = g.place;
  for (auto at = g.place;; at = at.parent_path()) {
    for (const char* file : cgroup::memory_limit_files)
      if (cgroup::number_in(at / file) == limit) found = at;
    if (at == g.top || !at.has_relative_path()) return found;
  }
}

/// Only cgroup version 1 has `total_rss`.
std::uint64_t unreclaimable_bytes(const std::filesystem::path& group) {
  const auto stat = [&](std::string_view key) { return cgroup::number_in(group / "memory.stat", key).value_or(0); };
  const auto rss = stat("total_rss");
  return rss > 0 ? rss + stat("total_shmem") : stat("anon") + stat("shmem");
}

}  // namespace

cgroup::quota sample_memory(const std::filesystem::path& system) {
  const auto own = size_in_proc_file(system / "proc/self/status", "RssAnon:");
  const auto of_machine = size_in_proc_file(system / "proc/meminfo", "MemTotal:");
  const auto limit = cgroup::memory_limit("self", system);
  const auto group = cgroup::group_of("self", "memory", system);
  if (!limit || !group || (of_machine > 0 && *limit >= of_machine)) return {of_machine, own};
  return {*limit, std::max(own, unreclaimable_bytes(group_with_limit(*group, *limit)))};
}

void memory_watch::add_sample(const cgroup::quota& memory) {
  const auto percent = warning_.empty() ? percent_to_warn : percent_to_clear;
  warning_.clear();
  if (memory.limit == 0 || memory.used <= memory.limit / 100 * percent) return;
  warning_.push_back(wire::make_condition(
      "memory_usage",
      fmt::format("memory usage is near the limit of {} MiB, at which the node may be killed", memory.limit >> 20),
      "raise the limit (MemoryMax= in systemd, limits.memory in Kubernetes), add memory, or remove data"));
}

}  // namespace coterie::runtime
