// A mark: what it holds after good and torn writes.
#include "store/durable_mark.hpp"

#include <fstream>

#include "catch.hpp"
#include "support/temporary_directory.hpp"

using coterie::durable_mark;
using coterie::errc;
using coterie::test::temporary_directory;

namespace {

using numbers = durable_mark::numbers;

/// Overwrites part of a slot, as a torn write would.
void tear(const std::filesystem::path& file, int slot) {
  std::fstream f(file, std::ios::in | std::ios::out | std::ios::binary);
  f.seekp(slot * 4'096 + 12);
  f << "torn";
}

}  // namespace

TEST_CASE("the mark is what was set last, also after reopening", "[durable_mark]") {
  const temporary_directory t;
  const auto file = t.path() / "synced";
  {
    auto m = durable_mark::open(file, 1, true);
    REQUIRE(m);
    CHECK(m->value() == numbers{0});
    for (const std::uint64_t v : {5u, 7u, 6u}) {  // it may fall, when the log does
      REQUIRE(m->set({v}));
      CHECK(m->value() == numbers{v});
      const auto again = durable_mark::open(file, 1, false);
      REQUIRE(again);
      CHECK(again->value() == numbers{v});
    }
  }
  const auto m = durable_mark::open(file, 1, true);
  REQUIRE(m);
  CHECK(m->value() == numbers{6});
}

TEST_CASE("a torn write leaves the value before it", "[durable_mark]") {
  const temporary_directory t;
  const auto file = t.path() / "synced";
  auto m = durable_mark::open(file, 1, true);
  REQUIRE(m);
  REQUIRE(m->set({1}));  // the third write, so in slot 0
  REQUIRE(m->set({2}));
  SECTION("the newest slot") {
    tear(file, 1);
    CHECK(durable_mark::open(file, 1, false)->value() == numbers{1});
    auto next = durable_mark::open(file, 1, false);
    REQUIRE(next->set({9}));
    CHECK(durable_mark::open(file, 1, false)->value() == numbers{9});
  }
  SECTION("the older slot") {
    tear(file, 0);
    CHECK(durable_mark::open(file, 1, false)->value() == numbers{2});
  }
  SECTION("both: it is not made up") {
    tear(file, 0);
    tear(file, 1);
    const auto r = durable_mark::open(file, 1, false);
    REQUIRE_FALSE(r);
    CHECK(r.error().code == errc::not_found);
  }
}

TEST_CASE("a missing mark is told, unless it may be created", "[durable_mark]") {
  const temporary_directory t;
  const auto r = durable_mark::open(t.path() / "synced", 1, false);
  REQUIRE_FALSE(r);
  CHECK(r.error().code == errc::not_found);
  CHECK_FALSE(std::filesystem::exists(t.path() / "synced"));
  std::ofstream(t.path() / "synced").flush();  // the power went while it was made
  CHECK(durable_mark::open(t.path() / "synced", 1, true));
  CHECK(durable_mark::open(t.path() / "synced", 1, false));
}
