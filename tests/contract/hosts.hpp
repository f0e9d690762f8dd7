// Clusters of hosts on loopback, of any size: the first node makes the cluster, the others join it.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "catch.hpp"
#include "unit/api/nodes.hpp"

namespace coterie::test {

struct hosts {
  temporary_directory home;
  std::vector<node> list;

  explicit hosts(std::size_t size, const node_setup& o = {}) {
    while (list.size() < size) {
      const std::string name{static_cast<char>('a' + list.size())};
      list.push_back(
          start_node(name, home, list.empty() ? std::vector<std::string>{} : std::vector{list.front().address()}, o));
      REQUIRE(list.back().wait_ready(patience));
    }
    for (auto& n : list) REQUIRE(eventually([&] { return living(n); }, size));
  }
  node& operator[](std::size_t i) { return list[i]; }
  std::size_t size() const { return list.size(); }
  static std::size_t living(const node& n) {
    std::size_t alive = 0;
    for (const auto& m : n.members()) alive += m.typed_state() == member_state::alive;
    return alive;
  }
};

/// What a call throws: its code, and what it says.
struct thrown {
  std::error_code code{};
  std::string text{};
  template <class F>
  explicit thrown(F f) {
    try {
      f();
    } catch (const error& e) {
      code = e.code();
      text = e.what();
    }
  }
  bool says(const std::string& part) const { return text.find(part) != text.npos; }
};

}  // namespace coterie::test
