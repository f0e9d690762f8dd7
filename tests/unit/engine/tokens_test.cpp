// How nodes announce the expiry of API tokens.
#include "catch.hpp"
#include "node/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;
using std::chrono::days;

struct expiry_world : active_nodes {
  using active_nodes::active_nodes;

  void add(std::string id, std::chrono::milliseconds ttl) {
    const auto ends = ttl == 0ms ? wall_time() : now().wall + ttl;
    expect<wire::done>(ask(0, wire::add_token{{std::move(id), std::string(64, 'a'), machine::role::read, {}, ends}}));
  }
  /// Returns the summaries of the conditions about tokens, when the clock is this far ahead.
  std::string announced(std::chrono::milliseconds ahead) {
    set_wall(0, ahead);
    std::string all;
    for (const auto& c : expect<wire::status_info>(ask(0, wire::get_status{})).conditions) {
      if (!c.is("token_expiry") && !c.is("quota_usage")) continue;
      CHECK((c.level == wire::severity::notice) == c.is("token_expiry"));
      all += c.summary;
    }
    return all;
  }
  std::vector<wire::token_expiry> metrics() { return expect<wire::services_info>(ask(0, wire::get_services{})).tokens; }
};

}  // namespace

TEST_CASE("a token is announced for a third of its lifetime around its expiry, and for at most 30 days") {
  const auto [ttl, period] = GENERATE(
      table<std::chrono::minutes, std::chrono::minutes>({{1h, 20min}, {days(9), days(3)}, {days(365), days(30)}}));
  expiry_world w(1);
  w.add("shop", ttl);
  w.add("forever", 0ms);
  CHECK(w.announced(ttl - period - 1min).empty());
  CHECK(std::chrono::round<std::chrono::minutes>(w.metrics().at(0).ends - w.metrics().at(0).added) == ttl);
  CHECK_THAT(w.announced(ttl - period + 1min), ContainsSubstring("token shop (") && ContainsSubstring("will expire"));
  CHECK_THAT(w.announced(ttl + period - 1min), ContainsSubstring("token shop (") && ContainsSubstring("expired"));
  CHECK(w.metrics().size() == 1);
  CHECK(w.announced(ttl + period + 1min).empty());
  CHECK(w.metrics().empty());
}

TEST_CASE("expired tokens do not count towards the warning about the limit") {
  engine::options few;
  few.limits.tokens = 2;
  expiry_world w(1, few);
  for (const auto* id : {"a", "b"}) w.add(id, 1h);
  CHECK_THAT(w.announced(0h), ContainsSubstring("limit of 2 API tokens"));
  CHECK(w.announced(2h).empty());
}
