// What a node derives from its control group: the memory budget, and the warning of CPU throttling.
#include "runtime/cgroup.hpp"

#include <fmt/format.h>

#include "runtime/throttle_watch.hpp"
#include "support/catch.hpp"
#include "unit/runtime/places.hpp"

namespace {

struct fake_system {
  const coterie::test::temporary_directory folder;
  const std::filesystem::path root = folder.path();
  void write(const std::string& name, const std::string& text) const {
    std::filesystem::create_directories((root / name).parent_path());
    std::ofstream(root / name) << text << "\n";
  }
};

}  // namespace

TEST_CASE_METHOD(fake_system, "the memory budget is a quarter of the lowest cgroup limit") {
  const auto budget = [&] { return coterie::cgroup::memory_budget_mib(root); };
  CHECK(budget() == 0);

  write("proc/self/cgroup", "0::/pod/app");
  write("sys/fs/cgroup/pod/app/memory.max", "max");
  CHECK(budget() == 0);
  write("sys/fs/cgroup/pod/memory.max", "536870912");
  CHECK(budget() == 128);
  write("sys/fs/cgroup/pod/app/memory.high", "max");
  CHECK(budget() == 128);
  write("sys/fs/cgroup/pod/app/memory.high", "402653184");
  CHECK(budget() == 96);

  write("proc/self/cgroup", "4:memory:/docker/1\n0::/");
  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
  write("sys/fs/cgroup/memory/memory.stat", "cache 4096\nhierarchical_memory_limit 9223372036854771712");
  CHECK(budget() == 0);
  write("sys/fs/cgroup/memory/memory.stat", "cache 4096\nhierarchical_memory_limit 1073741824\ntotal_cache 4096");
  CHECK(budget() == 256);
  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "268435456");
  CHECK(budget() == 64);
}

TEST_CASE_METHOD(fake_system, "only lasting CPU throttling causes a warning, which names the quota's file") {
  using coterie::runtime::throttle_watch;
  const bool unified = GENERATE(true, false);
  const std::string pod = unified ? "sys/fs/cgroup/pod" : "sys/fs/cgroup/cpu/pod";
  const std::string limit = unified ? "/cpu.max" : "/cpu.cfs_quota_us", none = unified ? "max 100000" : "-1";
  write("proc/self/cgroup", unified ? "0::/pod/app" : "2:cpu,cpuacct:/pod/app\n0::/");
  write(pod + "/app" + limit, none);
  write(pod + limit, unified ? "50000 100000" : "50000");
  if (!unified)
    for (const auto& group : {pod, pod + "/app"}) write(group + "/cpu.cfs_period_us", "100000");
  REQUIRE(coterie::cgroup::cpu_quotas("self", root).size() == 1);
  CHECK(coterie::cgroup::cpu_quotas("self", root).front().cpus == 0.5);

  throttle_watch watch;
  int periods = 1'000, throttled = 1'000;  // before the node started
  const auto warns_after = [&](int intervals, int throttled_of_50) {
    for (int i = 0; i < intervals; ++i) {
      write(pod + "/cpu.stat",
            fmt::format("nr_periods {}\nnr_throttled {}", periods += 50, throttled += throttled_of_50));
      watch.add_sample(coterie::cgroup::cpu_quotas("self", root));
    }
    return !watch.warning().empty();
  };
  CHECK_FALSE(warns_after(20, 5));
  CHECK_FALSE(warns_after(throttle_watch::intervals_to_warn - 1, 50));
  CHECK_FALSE(warns_after(1, 0));
  CHECK_FALSE(warns_after(throttle_watch::intervals_to_warn - 1, 20));
  CHECK(warns_after(1, 20));
  CHECK_THAT(watch.warning(), Catch::Matchers::ContainsSubstring(pod + limit));
  CHECK(warns_after(throttle_watch::intervals_to_clear - 1, 0));
  CHECK_FALSE(warns_after(1, 0));
  CHECK(warns_after(throttle_watch::intervals_to_warn, 50));
  write(pod + limit, none);
  CHECK_FALSE(warns_after(1, 0));
}
