// A minimal application: it starts a single-node cluster, takes a lock and appends a durable journal entry. To run
// several nodes, list their addresses in `seeds`.
#include <coterie/coterie.hpp>

#include <iostream>
#include <mutex>

int main() {
  const auto home = std::filesystem::temp_directory_path() / "coterie-embed-min";
  std::filesystem::remove_all(home);
  coterie::node_settings settings;
  settings.set("bind", "127.0.0.1:0").set("data", home).set("bootstrap", "single");
  auto node = coterie::node::start(settings);
  if (!node.wait_ready(std::chrono::seconds(20))) return 1;

  auto turn = node.locks().get("shop.import");
  const std::scoped_lock only_one(turn);  // Excludes all other threads in the cluster.

  auto orders = node.open_journal("shop.orders");
  orders.append({.type = "created", .message = R"({"id": 17})"});  // It is durable on a quorum when this returns.
  const auto done = orders.process(100, [](auto entries) {
    for (const auto& e : entries) std::cout << e.id << ' ' << e.type << ' ' << e.message << '\n';
    return coterie::processed::all();
  });
  return done == 1 ? 0 : 1;
}
