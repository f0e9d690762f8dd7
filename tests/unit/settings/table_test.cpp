// The table of settings: what it allows, and what messages call its rows.
#include "settings/table.hpp"

#include <limits>

#include "catch.hpp"
#include "settings/check.hpp"

using namespace coterie;
using namespace coterie::settings;

namespace {
std::string refusal(const values& all) {
  const auto r = check(all);
  return r ? "" : r.error().message;
}
}  // namespace

TEST_CASE("no two rows have one name, or one member") {
  for (const auto& a : table()) {
    CHECK(find(a.name) == &a);
    for (const auto& b : table()) CHECK((a.where == b.where) == (&a == &b));
  }
  CHECK(find("seds") == nullptr);
}

TEST_CASE("defaults and the ends of ranges are allowed") {
  CHECK(refusal({}).empty());
  CHECK(refusal({.session_ttl = ms(1'000), .max_voters = 1, .standbys = 0, .max_body = 1}).empty());
  CHECK(refusal({.session_ttl = ms(120'000), .max_voters = 7, .standbys = 8, .max_body = 1'000'000}).empty());
}

TEST_CASE("a refusal names the setting, and what it may be") {
  CHECK(refusal({.max_body = 0}) == "--max-body must be 1 to 1000000, not 0");
  CHECK(refusal({.max_voters = 4}) == "--max-voters must be 1, 3, 5 or 7, not 4");
  CHECK(refusal({.session_ttl = ms(999)}) == "--session-ttl must be 1 to 120 s, not 999 ms");
  CHECK(refusal({.gate_delay = ms(-1)}) == "--drain-delay must be 0 to 60 s, not -1 ms");
  CHECK(refusal({.call_timeout = ms(600'001)}) == "--call-timeout must be 10 ms to 10 min, not 600001 ms");
  CHECK(refusal({.message_profile = "--data"}) == "--message-profile must be jira or unset, not --data");
  CHECK_FALSE(refusal({.max_channel = std::numeric_limits<std::size_t>::max()}).empty());
}
