// What a node derives from its control group: the memory budget, and the warnings about CPU and memory.
#include "runtime/cgroup.hpp"

#include <fmt/format.h>

#include "runtime/memory_watch.hpp"
#include "runtime/throttle_watch.hpp"
#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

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
  CHECK_THAT(watch.warning().at(0).summary, Catch::Matchers::ContainsSubstring(pod + limit));
  CHECK(warns_after(throttle_watch::intervals_to_clear - 1, 0));
  CHECK_FALSE(warns_after(1, 0));
  CHECK(warns_after(throttle_watch::intervals_to_warn, 50));
  write(pod + limit, none);
  CHECK_FALSE(warns_after(1, 0));
}

TEST_CASE_METHOD(fake_system, "memory usage is that of the group with the lowest limit, without its page cache") {
  const auto sample = [&] {
    const auto memory = coterie::runtime::sample_memory(root);
    return fmt::format("{} of {}", memory.used >> 20, memory.limit >> 20);
  };
  CHECK(sample() == "0 of 0");
  write("proc/meminfo", "MemTotal:        1048576 kB\nMemFree: 1 kB");
  write("proc/self/status", "Name:\tmy program\nVmRSS:\t  99999 kB\nRssAnon:\t  10240 kB");
  CHECK(sample() == "10 of 1024");

  SECTION("version 2") {
    write("proc/self/cgroup", "0::/pod/app");
    write("sys/fs/cgroup/pod/app/memory.max", "2147483648");
    write("sys/fs/cgroup/pod/app/memory.stat", "anon 20971520");
    CHECK(sample() == "10 of 1024");
    write("sys/fs/cgroup/pod/memory.max", "268435456");
    CHECK(sample() == "10 of 256");
    write("sys/fs/cgroup/pod/memory.stat", "anon 104857600\nfile 157286400\nshmem 1048576");
    CHECK(sample() == "101 of 256");
  }
  SECTION("version 1") {
    write("proc/self/cgroup", "4:memory:/app");
    write("sys/fs/cgroup/memory/app/memory.limit_in_bytes", "268435456");
    write("sys/fs/cgroup/memory/app/memory.stat",
          "shmem 1048576\ntotal_cache 157286400\ntotal_rss 104857600\ntotal_shmem 1048576");
    CHECK(sample() == "101 of 256");
  }
}

TEST_CASE("the memory condition begins above 85% of the limit, and ends at 80%") {
  coterie::runtime::memory_watch watch;
  const auto warns_at = [&](std::uint64_t used_mib, std::uint64_t limit_mib = 100) {
    watch.add_sample({limit_mib << 20, used_mib << 20});
    return !watch.warning().empty();
  };
  CHECK_FALSE(warns_at(85));
  REQUIRE(warns_at(86));
  const auto first = watch.warning();
  CHECK(first.front().is("memory_usage"));
  CHECK_THAT(first.front().summary, Catch::Matchers::ContainsSubstring("100 MiB"));
  CHECK(warns_at(81));
  CHECK(watch.warning() == first);  // A changing text would be logged and gossiped again.
  CHECK_FALSE(warns_at(80));
  CHECK_FALSE(warns_at(84));
  CHECK_FALSE(warns_at(84, 0));
}
