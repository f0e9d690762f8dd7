// The order of the versions that nodes report.
#include "managed/versions.hpp"
#include "catch.hpp"

namespace coterie::command {
namespace {

TEST_CASE("versions are ordered by their numbers") {
  for (const auto* earlier : {"0.1.0", "0.5.0", "0.5.99", "0", ""}) CHECK(is_version_before(earlier, 0, 6));
  for (const auto* later : {"0.6.0", "0.10.0", "0.50.1", "1.0.0", "10.4.0"}) CHECK(!is_version_before(later, 0, 6));
}

}  // namespace
}  // namespace coterie::command
