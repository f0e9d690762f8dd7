// API tokens in the state machine: their lifetimes, and how expired ones make room.
#include "services/tokens/tokens.hpp"
#include "catch.hpp"
#include "services/clients/clients.hpp"
#include "unit/machine/world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

struct token_world : world {
  client admin = open(1);

  explicit token_world(feature_level level) : world({.tokens = 3}) { duty(raise_level{level}); }

  token_record token(std::string id, milliseconds ttl, char secret = 'a') const {
    return {std::move(id), std::string(64, secret), role::write, {}, ttl == 0ms ? wall_time() : now + ttl};
  }
  errc add(const token_record& t) { return ask(admin, token_add{t}).code; }
  const token_record& stored(const std::string& id) const { return tokens_in(m).all().at(id); }
  std::string ids() const {
    std::string all;
    for (const auto& t : disk.all<token_record>()) all += t.id;
    return all;
  }
};

}  // namespace

TEST_CASE("tokens: a new token takes the name of an expired one, whose sessions are revoked") {
  token_world w(level_with::token_lifetimes);
  const auto old = w.token("a", 1h);
  REQUIRE(w.add(old) == errc{});
  const auto opened = w.ask(
      w.admin,
      open_client{
          .credential = {1, credential_of(old)}, .instance = {"shop", "web"}, .job_concurrency = 1, .node = node(1)});
  REQUIRE(opened.ok());
  w.pass(1h - 1ms);
  CHECK(w.add(w.token("a", 1h, 'b')) == errc::exists);
  w.pass(1ms);
  CHECK(w.add(w.token("a", 1h, 'b')) == errc{});
  CHECK(w.stored("a").hash.front() == 'b');
  CHECK(w.stored("a").added == w.now);
  CHECK(clients_in(w.m).is_revoked(session_epoch(opened.value)));
}

TEST_CASE("tokens: at the limit, the token that expired first makes room") {
  token_world w(level_with::token_lifetimes);
  for (const auto& t : {w.token("a", 0ms), w.token("b", 2h), w.token("c", 1h)}) REQUIRE(w.add(t) == errc{});
  CHECK(w.add(w.token("d", 0ms)) == errc::limit);
  w.pass(2h);
  CHECK(tokens_in(w.m).quota_used(w.now) == 1);
  CHECK(w.add(w.token("a", 0ms, 'b')) == errc::exists);
  CHECK(w.add(w.token("a", 0ms)) == errc{});
  CHECK(w.ids() == "abc");
  CHECK(w.add(w.token("d", 0ms)) == errc{});
  CHECK(w.ids() == "abd");
  CHECK(w.add(w.token("e", 0ms)) == errc{});
  CHECK(w.add(w.token("f", 0ms)) == errc::limit);
  CHECK(w.ids() == "ade");
}

TEST_CASE("tokens: below level 9, expired tokens stay and lifetimes are unknown, as on older nodes") {
  token_world w(level_with::token_lifetimes - 1);
  for (const auto* id : {"a", "b", "c"}) {
    auto token = w.token(id, 1h);
    token.added = w.now;
    REQUIRE(w.add(token) == errc{});
    CHECK(w.stored(id).added == wall_time());
  }
  w.pass(1h);
  CHECK(w.add(w.token("a", 1h, 'b')) == errc::exists);
  CHECK(w.add(w.token("d", 1h)) == errc::limit);
  w.duty(raise_level{level_with::token_lifetimes});
  for (const auto& t : w.disk.all<token_record>()) CHECK(t.added == w.now);
  CHECK(w.add(w.token("d", 1h)) == errc{});
}

TEST_CASE("tokens: a lifetime begins when the expiry is set") {
  token_world w(level_with::token_lifetimes);
  const auto began = w.now;
  auto token = w.token("a", 3h);
  REQUIRE(w.add(token) == errc{});
  w.pass(1h);
  token.may = role::operate;
  REQUIRE(w.add(token) == errc{});
  CHECK(w.stored("a").added == began);
  REQUIRE(w.add(w.token("a", 3h)) == errc{});
  CHECK(w.stored("a").added == began + 1h);
  w.now = began;
  w.duty(set_time{began});
  CHECK(w.disk.all<token_record>().at(0).added == began);
}
