// A look into a std::map of things that are numbered as they come, and mostly end in that order.
#pragma once

namespace coterie {

/// As map.find(key), and without a search for the first key.
template <class Map>
auto find_oldest_first(Map& map, const typename Map::key_type& key) {
  return !map.empty() && map.begin()->first == key ? map.begin() : map.find(key);
}

}  // namespace coterie
