// A plugin that embeds the library, and is unloaded again.
#include <coterie/coterie.hpp>

extern "C" [[gnu::visibility("default")]] bool serve(const char* home) {
  constexpr std::chrono::seconds timeout(60);
  auto node = coterie::node::start({.bind = "127.0.0.1:0",
                                    .local_home = home,
                                    .session_ttl = timeout,
                                    .bootstrap_single = true,
                                    .call_timeout = timeout});
  return node.wait_ready(timeout) && node.open_journal("orders").enqueue("t", "x") > 0;
}
