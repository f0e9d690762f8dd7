// sort_by() gives the order of std::ranges::stable_sort.
#include "base/sort.hpp"

#include <algorithm>
#include <memory>

#include "catch.hpp"

namespace {

struct numbered {
  int key, position;
  bool operator==(const numbered&) const = default;
};

TEST_CASE("sort_by is stable for every order of seven items") {
  std::vector keys{0, 1, 1, 2, 3, 3, 4};
  do {
    std::vector<numbered> items;
    for (const int key : keys) items.push_back({key, static_cast<int>(items.size())});
    auto ascending = items, descending = items;
    coterie::sort_by(ascending, &numbered::key);
    coterie::sort_by(descending, &numbered::key, std::greater());
    std::ranges::stable_sort(items, {}, &numbered::key);
    REQUIRE(ascending == items);
    std::ranges::stable_sort(items, std::greater(), &numbered::key);
    REQUIRE(descending == items);
  } while (std::ranges::next_permutation(keys).found);
}

TEST_CASE("sort_by takes any number of items that cannot be copied") {
  const int size = GENERATE(0, 1, 2, 1000);
  std::vector<std::unique_ptr<int>> items;
  for (int i = 0; i < size; ++i) items.push_back(std::make_unique<int>((i * 7 + 1) % size));
  coterie::sort_by(items, [](const auto& item) { return *item; });
  REQUIRE(std::ssize(items) == size);
  for (int i = 0; i < size; ++i) REQUIRE(*items[i] == i);
}

}  // namespace
