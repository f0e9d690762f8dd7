// Checks of the machine: its clock, and what it gives to a process. A service has limits of its own, so those of the
// node count when it runs.
#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <sstream>

#include <sys/resource.h>
#include <sys/timex.h>
#include <unistd.h>

#include <fmt/format.h>

#include "doctor/doctor.hpp"
#include "runtime/cgroup.hpp"
#include "settings/record.hpp"

namespace coterie::command {

namespace fs = std::filesystem;

namespace {

finding clock_is_set() {
  timex t{};
  const int state = ::adjtimex(&t);
  if (state < 0)
    return {"clock", verdict::warning, "the kernel does not report whether the clock is synchronised",
            "make sure that an NTP client runs"};
  if (state == TIME_ERROR || (t.status & STA_UNSYNC) != 0)
    return {"clock", verdict::warning, "the clock is not synchronised",
            "start an NTP client, such as chrony; a node whose clock is far off is assigned no job runs"};
  return {"clock", verdict::ok, fmt::format("synchronised to within {:.0f} ms", static_cast<double>(t.maxerror) / 1e3),
          ""};
}

std::optional<finding> clock_steps(const looked_at& l) {
  if (l.pid == 0 || !l.clock_at_start) return std::nullopt;
  const auto step = ms(settings::clock_offset() - *l.clock_at_start);
  if (std::chrono::abs(step) < ms(500)) return finding{"clock steps", verdict::ok, "none since the node started", ""};
  return finding{"clock steps", verdict::warning,
                 fmt::format("it was set {} by {} since the node started", step.count() > 0 ? "ahead" : "back",
                             human(std::chrono::abs(step))),
                 "let NTP slew the clock, and find out which program steps it"};
}

/// "Max open files" of /proc/PID/limits: the hard limit, which the node takes; nothing = unlimited.
std::optional<std::uint64_t> hard_limit(const std::string& process, const std::string& name) {
  std::ifstream in("/proc/" + process + "/limits");
  for (std::string line; std::getline(in, line);) {
    if (!line.starts_with(name)) continue;
    std::istringstream words(line.substr(name.size()));
    std::string soft, hard;
    words >> soft >> hard;
    if (hard != "unlimited" && !hard.empty()) return std::strtoull(hard.c_str(), nullptr, 10);
  }
  return std::nullopt;
}

finding open_files(const std::string& process, const std::string& whose) {
  const auto limit = hard_limit(process, "Max open files");
  const auto value = limit ? fmt::format("at most {}{}", *limit, whose) : "no limit" + whose;
  const std::string remedy = "raise it: LimitNOFILE=65536 in the service, or ulimit -Hn";
  if (limit && *limit < 256) return {"open files", verdict::wrong, value, remedy};
  if (limit && *limit < 4'096) return {"open files", verdict::warning, value, remedy};
  return {"open files", verdict::ok, value, ""};
}

// ---- control groups ------------------------------------------------------------------------------------------------

finding memory(const std::string& process, const std::string& whose) {
  const auto of_machine =
      static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  auto limit = of_machine;
  std::string from = "the machine's";
  if (const auto of_group = cgroup::memory_limit(process); of_group && *of_group < limit) {
    limit = *of_group;
    from = "of the control group" + whose;
  }
  const auto value = fmt::format("{} MiB, {}", limit >> 20, from);
  const std::string remedy = "give it 256 MiB or more: MemoryMax= in the service, or the container's limit";
  if (limit < (64u << 20)) return {"memory", verdict::wrong, value, remedy};
  if (limit < (256u << 20)) return {"memory", verdict::warning, value, remedy};
  return {"memory", verdict::ok, value, ""};
}

finding cpu(const std::string& process, const std::string& whose) {
  const auto wanted = static_cast<double>(std::min(2L, ::sysconf(_SC_NPROCESSORS_ONLN)));
  const auto is_tight = [&](const auto& q) { return q.cpus < wanted || cgroup::is_heavy(q.throttled, q.periods); };
  const auto all = cgroup::cpu_quotas(process);
  if (all.empty()) return {"cpu", verdict::ok, "no quota" + whose, ""};
  const auto tight = std::ranges::find_if(all, is_tight);
  const auto& q = tight != all.end() ? *tight : all.front();
  const auto value = fmt::format("a quota of {:.3g} CPUs in {}{}; throttled in {} of {} periods", q.cpus,
                                 q.file.string(), whose, q.throttled, q.periods);
  if (tight == all.end()) return {"cpu", verdict::ok, value, ""};
  return {"cpu", verdict::warning, value, cgroup::cpu_remedy};
}

/// A node has some ten threads, and each run of a job one more, and a process.
finding threads(const std::string& process, const std::string& whose) {
  constexpr std::uint64_t wanted = 64;
  std::optional<cgroup::quota> least;
  std::string from = "no limit" + whose;
  if (const auto g = cgroup::group_of(process, "pids"))
    if ((least = cgroup::quota_of(*g, "pids.max", "pids.current")))
      from = fmt::format("{} of {} used in the control group{}", least->used, least->limit, whose);
  // It doesn't hold for root.
  if (const auto n = hard_limit(process, "Max processes"); n && ::geteuid() != 0 && (!least || *n < least->limit)) {
    least = cgroup::quota{*n, 0};
    from = fmt::format("at most {} of this user{}", *n, whose);
  }
  if (least && least->limit < least->used + wanted)
    return {"threads", least->limit < least->used + 16 && process == "self" ? verdict::wrong : verdict::warning, from,
            "raise it: TasksMax= or LimitNPROC= in the service, or the container's limit on pids"};
  return {"threads", verdict::ok, from, ""};
}

}  // namespace

findings check_machine(const looked_at& l) {
  findings all{clock_is_set()};
  if (auto f = clock_steps(l)) all.push_back(std::move(*f));
  const auto process = l.pid != 0 ? fmt::format("{}", l.pid) : "self";
  const std::string whose = l.pid != 0 ? ", for the node" : ", for this shell";
  for (auto f : {open_files(process, whose), threads(process, whose), memory(process, whose), cpu(process, whose)})
    all.push_back(std::move(f));
  return all;
}

}  // namespace coterie::command
