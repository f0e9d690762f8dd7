// A plugin that embeds the library, and is unloaded again.
#include <coterie/coterie.hpp>

extern "C" [[gnu::visibility("default")]] bool serve(const char* home) {
  constexpr std::chrono::seconds timeout(60);
  coterie::node_settings settings;
  settings.set("bind", "127.0.0.1:0").set("data", home).set("bootstrap", "single");
  auto node = coterie::node::start(settings.set("session-ttl", timeout).set("call-timeout", timeout));
  return node.wait_ready(timeout) && node.open_journal("orders").append({"t", "x"}) > 0;
}
