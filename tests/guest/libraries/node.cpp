// The part of an application that embeds a node, with the configuration in its environment. Each function returns a
// problem, or null.
#include <cstdio>
#include <string>

#include <coterie/coterie.h>

namespace {

coterie_node* node = nullptr;

bool succeeds(coterie_call* call) {
  const bool is_ok = coterie_call_wait(call) == COTERIE_OK;
  coterie_call_free(call);
  return is_ok;
}

}  // namespace

/// Writes more than RocksDB keeps in memory, so that the node compresses a table.
extern "C" const char* start_node() {
  coterie_options* const options = coterie_options_new();
  const bool is_started = coterie_options_set(options, "session-ttl", "60s") == COTERIE_OK &&
                          coterie_options_set(options, "call-timeout", "60s") == COTERIE_OK &&
                          coterie_options_read_environment(options) == COTERIE_OK &&
                          coterie_node_start(options, &node) == COTERIE_OK;
  coterie_options_free(options);
  if (!is_started) return coterie_why();
  coterie_call* const ready = coterie_node_wait_ready(node, 60'000);
  const bool is_ready = coterie_call_wait(ready) == COTERIE_OK && coterie_call_number(ready) == 1;
  coterie_call_free(ready);
  if (!is_ready) return "the node is not ready";
  const std::string value(500'000, 'x');
  for (int i = 0; i < 40; ++i)
    if (!succeeds(coterie_kv_put(node, std::to_string(i).c_str(), value.data(), value.size(), 0))) return coterie_why();
  return nullptr;
}

/// Lets the test inspect the node until the standard input ends.
extern "C" const char* stop_node() {
  std::puts("ready");
  std::fflush(stdout);
  while (std::getchar() != EOF) continue;
  return succeeds(coterie_kv_get(node, "0")) && coterie_node_close(node) == COTERIE_OK ? nullptr : coterie_why();
}
