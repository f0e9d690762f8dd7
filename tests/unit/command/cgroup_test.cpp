// The memory budget that `coterie run` derives from its control group.
#include "run/cgroup.hpp"

#include "catch.hpp"
#include "support/temporary_directory.hpp"

TEST_CASE("the memory budget is a quarter of the lowest cgroup limit") {
  const coterie::test::temporary_directory folder;
  const auto& root = folder.path();
  const auto write = [&](const char* name, const char* text) {
    std::filesystem::create_directories((root / name).parent_path());
    std::ofstream(root / name) << text << "\n";
  };
  const auto budget = [&] { return coterie::command::cgroup::memory_budget_mib(root); };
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
