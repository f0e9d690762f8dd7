// A wide variant holds, copies and moves what a std::variant does.
#include <memory>
#include <string>

#include "base/wide_variant_code.hpp"
#include "catch.hpp"

namespace {

struct mixed : coterie::wide_variant<int, std::string, std::shared_ptr<int>> {
  using compiled_once::compiled_once;
};

static_assert(std::is_nothrow_move_constructible_v<mixed>);
static_assert(!std::is_constructible_v<mixed, const char*> && !std::is_constructible_v<mixed, double>);

TEST_CASE("a wide variant has the alternative that it was given") {
  CHECK(std::get<int>(mixed()) == 0);
  CHECK(std::get<int>(mixed(7)) == 7);
  std::string text(100, 'x');
  CHECK(std::get<std::string>(mixed(text)) == std::string(100, 'x'));
  CHECK(text.size() == 100);
}

TEST_CASE("a wide variant copies only when it is copied, and destroys what it had") {
  const auto counted = std::make_shared<int>(1);
  {
    mixed a = counted;
    mixed b = a;
    CHECK(counted.use_count() == 3);
    mixed c = std::move(a);
    CHECK(counted.use_count() == 3);
    b = 5;
    CHECK(counted.use_count() == 2);
    b = c;
    CHECK(std::get<2>(b) == counted);
    c = std::get<2>(c);
    CHECK(counted.use_count() == 3);
  }
  CHECK(counted.use_count() == 1);
}

}  // namespace
