// A stable sort whose algorithm is compiled once. std::ranges::sort and stable_sort take about a second to compile for
// each type and order, so use them only for numbers, or where a request's time depends on the sort.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

namespace coterie {

/// Sorts `size` elements, which it knows only by their positions.
void sort_positions(std::size_t size, const std::function<bool(std::size_t, std::size_t)>& is_before,
                    const std::function<void(std::size_t, std::size_t)>& swap);

/// Sorts `items` by `key`, which is a function or a member. Items with equal keys keep their order.
template <class T, class Key = std::identity, class Order = std::ranges::less>
void sort_by(std::vector<T>& items, Key key = {}, Order order = {}) {
  sort_positions(
      items.size(),
      [&](std::size_t a, std::size_t b) { return order(std::invoke(key, items[a]), std::invoke(key, items[b])); },
      [&](std::size_t a, std::size_t b) { std::swap(items[a], items[b]); });
}

}  // namespace coterie
