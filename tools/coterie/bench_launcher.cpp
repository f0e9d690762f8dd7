// The benchmarks take long to compile, so they are a program of their own, which `coterie bench` starts. That program
// is the CLI with the directory `bench` in place of this file.
#include <cerrno>
#include <cstring>
#include <filesystem>

#include <unistd.h>

#include <fmt/format.h>

#include "commands.hpp"

namespace coterie::command {
namespace {

[[noreturn]] void start_benchmarks(const common& c) {
  const auto folder = std::filesystem::read_symlink("/proc/self/exe").parent_path();
  const auto built = folder / "coterie-bench";
  const auto program = exists(built) ? built : (folder / COTERIE_BENCH_INSTALLED).lexically_normal();
  auto words = c.arguments;
  words.insert(words.begin(), program);
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (auto& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  ::execv(program.c_str(), arguments.data());
  throw command_error(failed,
                      fmt::format("cannot start the benchmarks, {}: {}; install the full coterie package, or in a "
                                  "source tree run ninja -C build tools/coterie/coterie-bench",
                                  program.string(), std::strerror(errno)));
}

}  // namespace

int bench(const common& c, const bench_options&) { start_benchmarks(c); }
int bench_membership(const common& c, const bench_membership_options&) { start_benchmarks(c); }
int bench_cache(const common& c, const bench_cache_options&) { start_benchmarks(c); }

}  // namespace coterie::command
