#include "base/sort.hpp"

#include <algorithm>
#include <numeric>

namespace coterie {

void sort_positions(std::size_t size, const std::function<bool(std::size_t, std::size_t)>& is_before,
                    const std::function<void(std::size_t, std::size_t)>& swap) {
  if (size < 2) return;
  std::vector<std::size_t> sources(size);
  std::iota(sources.begin(), sources.end(), std::size_t{0});
  std::ranges::stable_sort(sources, std::cref(is_before));
  // Each cycle of the permutation takes one swap less than it has elements.
  for (std::size_t start = 0; start < size; ++start) {
    auto at = start;
    for (; sources[at] != start; at = std::exchange(sources[at], at)) swap(at, sources[at]);
    sources[at] = at;
  }
}

}  // namespace coterie
