#include "gateway/route_index.hpp"

#include <unordered_map>

#include "base/ascii.hpp"
#include "gateway/shapes.hpp"

namespace coterie::gateway {

std::span<const indexed_route> routes_near(std::string_view path) {
  constexpr auto first_segment = [](std::string_view p) { return p.substr(0, p.find('/')); };
  // Like the table of routes, the index is never destroyed.
  static const auto* const index = [&] {
    auto* all = new std::unordered_map<std::string_view, std::vector<indexed_route>>;
    for (const auto& r : routes()) {
      auto& names = (*all)[first_segment(r.path)].emplace_back(indexed_route{&r, {"timeout_ms"}}).parameters;
      if (r.has_name()) names.emplace_back("name");
      for (const auto option : parts_of(r.options, ' '))
        if (option == lowered(option)) names.push_back(option);  // The others are headers.
    }
    return all;
  }();
  const auto found = index->find(first_segment(path));
  if (found == index->end()) return {};
  return found->second;
}

}  // namespace coterie::gateway
