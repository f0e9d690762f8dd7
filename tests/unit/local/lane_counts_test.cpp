// Where the lanes' counts of references lie, and how long.
#include "local/lane_counts.hpp"

#include <cstdint>
#include <map>
#include <vector>

#include "catch.hpp"

namespace {

using coterie::local::lane_counts;

TEST_CASE("each count has a line of memory to itself, and nearly all have neighbours of their own lane") {
  constexpr std::size_t lanes = 4, rows = 640;
  const auto counts = std::make_shared<lane_counts>(lanes);
  std::vector<lane_counts::count*> taken;
  std::map<std::uintptr_t, std::size_t> lane_of_line;
  while (taken.size() < rows) taken.push_back(counts->take());
  for (auto* row : taken)
    for (std::size_t lane = 0; lane < lanes; ++lane)
      lane_of_line[reinterpret_cast<std::uintptr_t>(&row->in(lane)) / 64] = lane;
  CHECK(lane_of_line.size() == lanes * rows);
  std::size_t borders = 0;
  for (const auto& [line, lane] : lane_of_line)
    borders += !lane_of_line.contains(line + 1) || lane_of_line.at(line + 1) != lane;
  CHECK(borders <= lanes * rows / 64);
  for (auto* row : taken) lane_counts::give_back(row);
}

TEST_CASE("a row of counts is used again when its last reference is gone, which may outlive the cache") {
  auto counts = std::make_shared<lane_counts>(2);
  const std::weak_ptr<lane_counts> memory = counts;
  auto v = std::make_shared<const int>(5);
  const std::weak_ptr<const int> alive = v;
  auto* row = counts->take();
  for (const std::size_t lane : {0, 1}) row->in(lane).set(v);
  v.reset();
  auto kept = row->in(1).shared();
  std::weak_ptr<const void> watched = kept;
  lane_counts::give_back(row);
  const auto next = [&] {
    auto* r = counts->take();
    CHECK((!r->in(0).shared() && !r->in(1).shared()));
    lane_counts::give_back(r);
    return r;
  };
  CHECK(next() != row);
  if (GENERATE(false, true)) counts.reset();
  CHECK(*static_cast<const int*>(kept.get()) == 5);
  kept.reset();
  CHECK(alive.expired());
  CHECK_FALSE(memory.expired());
  watched.reset();
  CHECK((counts ? next() == row : memory.expired()));
}

}  // namespace
