// An application that starts a new node when its node has failed. It stores each line of its standard input as a
// value, and takes its settings from the environment, such as COTERIE_NODE_DATA.
#include <coterie/coterie.hpp>

#include <iostream>
#include <string>
#include <thread>

using namespace std::chrono_literals;

namespace {

bool has_ended(const coterie::node& node) {
  using enum coterie::node_state;
  const auto state = node.state();
  return state == failed || state == stopped || state == left;
}

/// Returns true at the end of the input, and false if the node has ended.
bool serve(coterie::node& node) {
  while (!node.wait_ready(1s))
    if (has_ended(node)) return false;
  // Waits for input first, so that the line stays unread if the node has ended in the meantime.
  for (std::string line; std::cin.peek() != std::char_traits<char>::eof();) {
    if (has_ended(node)) return false;
    std::getline(std::cin, line);
    try {
      node.kv().put("last-line", line);
      std::cout << "stored " << line << std::endl;
    } catch (const coterie::error& e) {
      // The write is not repeated: it may have been applied, and it may be what has stopped the node.
      std::cout << "not confirmed: " << e.what() << std::endl;
    }
  }
  return true;
}

}  // namespace

int main() {
  coterie::node_settings settings;
  settings.read_environment();
  for (int starts = 0; starts < 5; ++starts) {
    std::this_thread::sleep_for(starts * 1s);
    auto node = coterie::node::start(settings);
    if (serve(node)) return 0;
    std::cerr << "the node has ended: " << node.end_reason() << '\n';
    if (node.state() != coterie::node_state::failed) return 0;
  }  // Destroying the node frees its data directory and its port.
  return 1;
}
