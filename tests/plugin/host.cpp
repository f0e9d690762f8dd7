// Loads and unloads a plugin that uses every service of this program's node. Any code of the plugin that the node still
// calls or destroys afterwards crashes the program.
//
// usage: plugin_host PLUGIN
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>

#include <dlfcn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <coterie/coterie.hpp>

#include "plugin/host_objects.hpp"
#include "support/eventually.hpp"
#include "support/log_file.hpp"
#include "support/temporary_directory.hpp"

namespace {

using namespace std::chrono_literals;

void require(bool holds, const std::string& problem) {
  if (!holds) throw std::runtime_error(problem);
}

std::string read_file(const std::filesystem::path& path) {
  std::ifstream in(path);
  return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

/// Founds a cluster, or joins that of `seed`.
coterie::node start(const std::filesystem::path& data, const std::string& seed = {}) {
  coterie::node_settings settings;
  settings.set("data", data).set("name", data.filename()).set("bind", "127.0.0.1:0");
  settings.on_log_message(coterie::test::log_file(data.string() + ".log"));
  if (seed.empty())
    settings.set("bootstrap", "single");
  else
    settings.set("seeds", {seed});
  auto node = coterie::node::start(settings.set("call-timeout", 60s).set("session-ttl", 60s));
  require(node.wait_ready(60s), "the node is not ready");
  return node;
}

/// Reads and destroys the values that an unloaded plugin has loaded or stored.
void empty_caches(host_objects& own) {
  require(own.cache.keys().size() == 7 && *own.cache.get(6) == "replaced", "the cache lost the plugin's values");
  require(own.local.keys().size() == 3 && *own.local.get(3) == "put", "the local cache lost the plugin's values");
  require(own.reference.peek() != nullptr, "the reference lost its value");
  own.cache.remove_all();
  own.local.remove_all();
  own.reference.reset();
}

void require_working(coterie::config<int>& config, coterie::node& peer, const std::string& name, int generation) {
  require(*config.get() == generation, name + " lost the value that the plugin set");
  coterie::config<int>(peer, name).set(-generation);
  coterie::test::eventually([&] { return *config.get(); }, -generation);
}

void reload(const std::filesystem::path& plugin, const std::filesystem::path& data) {
  const auto is_mapped = [&] { return read_file("/proc/self/maps").find(plugin.string()) != std::string::npos; };
  auto node = start(data / "host");
  auto peer = start(data / "peer", node.address());
  const auto load = [](const auto&...) { return std::string("loaded"); };
  std::optional<coterie::config<int>> second;
  host_objects own{node.caches().get<int, std::string>("host.cache", load, host_cache_settings),
                   node.caches().local<int, std::string>("host.local", load, host_cache_settings),
                   node.caches().reference<std::string>("host.reference", load, host_cache_settings),
                   coterie::config<int>(node, "host.first"),
                   [&]() -> coterie::config<int>& { return second.emplace(node, "plugin.first"); }};
  const auto own_caches = node.caches().names();
  for (int generation = 1; generation <= 10; ++generation) {
    void* library = ::dlopen(plugin.c_str(), RTLD_NOW);
    require(library != nullptr && is_mapped(), "the plugin cannot be loaded");
    const auto use = reinterpret_cast<void (*)(coterie::node&, coterie::node&, host_objects&, int)>(
        ::dlsym(library, "use_every_service"));
    require(use != nullptr, "the plugin has no entry point");
    use(node, peer, own, generation);
    require(::dlclose(library) == 0 && !is_mapped(), "dlclose did not unmap the plugin");
    require(node.caches().names() == own_caches, "the plugin left a cache");
    empty_caches(own);
    require_working(own.config, peer, "host.first", generation);
    require_working(second.value(), peer, "plugin.first", generation);
    second.reset();
    node.kv().put("plugin/key", "from the host");
    peer.messages().publish("plugin.news", "from the host");
    node.caches().flush_all();
  }
}

[[noreturn]] void destroy_node_in_completion(const std::filesystem::path& data) {
  auto owner = std::make_shared<coterie::node>(start(data));
  std::promise<void> is_last_owner;
  auto call = owner->async_members();
  std::move(call).start([owner, last = is_last_owner.get_future()](const auto&) { last.wait(); });
  owner.reset();
  is_last_owner.set_value();
  for (;;) ::pause();
}

/// The process must not have started a thread yet.
void misuse_is_explained(const std::filesystem::path& data, const std::filesystem::path& log) {
  const auto child = ::fork();
  require(child >= 0, "fork failed");
  if (child == 0) {
    const rlimit no_core{0, 0};
    ::setrlimit(RLIMIT_CORE, &no_core);
    ::alarm(120);
    if (std::freopen(log.c_str(), "w", stderr) == nullptr || std::setvbuf(stderr, nullptr, _IONBF, 0) != 0) ::_exit(1);
    destroy_node_in_completion(data);
  }
  int status = 0;
  require(::waitpid(child, &status, 0) == child, "waitpid failed");
  const auto output = read_file(log);
  require(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT &&
              output.find("destroyed in one of its own callbacks") != std::string::npos,
          "destroying a node in a completion handler printed: " + output);
}

}  // namespace

int main(int argc, char** argv) try {
  require(argc == 2, "usage: plugin_host PLUGIN");
  const coterie::test::temporary_directory directory;
  std::fprintf(stderr, "logs: %s\n", directory.path().c_str());  // A crash could not print this later.
  misuse_is_explained(directory.path() / "misused", directory.path() / "log");
  reload(std::filesystem::canonical(argv[1]), directory.path());
  std::puts("the plugin was loaded and unloaded 10 times");
  return EXIT_SUCCESS;
} catch (const std::exception& e) {
  std::fprintf(stderr, "failed: %s\n", e.what());
  return EXIT_FAILURE;
}
