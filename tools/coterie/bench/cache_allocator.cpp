// Caches are measured with the allocator that hosts have, for it decides what lies side by side. Knows no cache.
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>

#include <dlfcn.h>
#include <unistd.h>

#include <fmt/format.h>

#include "bench/cache_systems.hpp"

namespace coterie::command {

namespace {

std::string library_of(const char* symbol) {
  Dl_info found{};
  if (::dladdr(::dlsym(RTLD_DEFAULT, symbol), &found) == 0) return "an unknown library";
  return std::filesystem::path(found.dli_fname).filename();
}

}  // namespace

std::string allocator_library() { return library_of("malloc"); }

void allocate_as_hosts_do() {
  if (!allocator_library().starts_with("libjemalloc")) return;
  // These provide malloc and operator new. The tarball's libstdc++ has a name of its own.
  const std::string usual = "libc.so.6 " + library_of("__cxa_throw");
  const char* given = std::getenv("LD_PRELOAD");
  const std::string chosen = given != nullptr ? given : "";
  if (chosen.ends_with(usual)) return;
  ::setenv("LD_PRELOAD", (chosen + " " + usual).c_str(), 1);
  std::vector<std::string> words;
  std::ifstream line("/proc/self/cmdline");
  for (std::string word; std::getline(line, word, '\0');) words.push_back(word);
  std::vector<char*> arguments;
  for (auto& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  ::execv("/proc/self/exe", arguments.data());
  throw command_error(
      failed, fmt::format("cannot restart the benchmark with the system's memory allocator: {}", std::strerror(errno)));
}

}  // namespace coterie::command
