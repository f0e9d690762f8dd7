// Which certificate a node goes by, and what it warns of.
#include "runtime/credentials.hpp"

#include "support/authority.hpp"
#include "support/catch.hpp"

using namespace coterie;
using namespace coterie::runtime;
using Catch::Matchers::ContainsSubstring;
using std::chrono::hours;

namespace {

const test::authority ours;
const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());

secure::certified valid(hours from, hours to) {
  return {ours.node({.names = {"a"}, .valid_for = to, .begins_in = from}), false};
}
std::string kept(const secure::certified& present, const secure::certified& found) {
  driver_options o;
  o.certificates.certificate = "/etc/a.pem";
  return why_kept(present, found, o, now);
}

}  // namespace

TEST_CASE("a node keeps a certificate that is valid until the next one is") {
  const auto present = valid(-hours(9), hours(99)), next = valid(hours(1), hours(999)),
             old = valid(-hours(9), -hours(1));
  CHECK_THAT(kept(present, next), ContainsSubstring("/etc/a.pem is not valid before 20"));
  CHECK_THAT(kept(present, old), ContainsSubstring("/etc/a.pem expired on 20"));
  CHECK(kept(present, valid(-hours(1), hours(999))) == "");
  CHECK(kept(old, next) == "");
  CHECK(kept(next, next) == "");
  CHECK(kept({}, next) == "");
  CHECK(kept(present, {}) == "");
}

TEST_CASE("people hear of a certificate that others refuse") {
  const auto warnings = [&](secure::certified c) {
    return warnings_of({nullptr, std::move(c)}, driver_options{}, now);
  };
  REQUIRE(warnings(valid(hours(1), hours(24 * 99))).size() == 1);
  CHECK_THAT(warnings(valid(hours(1), hours(24 * 99))).front(), ContainsSubstring("is not valid before 20"));
  CHECK_THAT(warnings(valid(-hours(9), hours(24 * 9))).front(), ContainsSubstring("of this node expires on 20"));
  CHECK(warnings(valid(-hours(9), hours(24 * 99))).empty());
}
