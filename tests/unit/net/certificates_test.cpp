// Transports whose streams go by certificates, beside others that have only the key.
#include "secure/keyring.hpp"
#include "support/authority.hpp"
#include "support/catch.hpp"
#include "unit/net/endpoint.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;

namespace {

const std::string key = secure::new_key();
const authority ours, theirs("another one");

net::transport_options with(secure::certified by) {
  auto ring = secure::keyring::parse(key, "c");
  REQUIRE(ring);
  return {.keys = *ring, .certificates = std::move(by)};
}
net::transport_options node(const std::string& name, const authority& by = ours) {
  return with({by.node({.names = {name}}), false});
}

}  // namespace

TEST_CASE("whom one authority vouches for talk, and know each other's names") {
  asio::io_context io;
  endpoint a(io, node("a")), b(io, node("b"));
  REQUIRE(talk(io, a, b));
  CHECK(a.names == std::vector<std::vector<std::string>>{{"b"}});
  CHECK(b.names == std::vector<std::vector<std::string>>{{"a"}});
  CHECK(talk(io, b, a));
}

TEST_CASE("the key alone is not enough, nor is a certificate of somebody else, or one that has ended") {
  asio::io_context io;
  endpoint a(io, node("a")), keyed(io, with({}));
  endpoint foreign(io, node("a", theirs)), old(io, with({ours.node({.names = {"b"}, .valid_for = -1min}), false}));
  for (auto* other : {&keyed, &foreign, &old}) {
    CHECK_FALSE(talk(io, *other, a));
    CHECK_FALSE(talk(io, a, *other));
    REQUIRE(a.downs.size() == 1);
    CHECK(other->frames.empty());
    CHECK(a.frames.empty());
  }
  const auto reasons = [](endpoint& e) {
    std::string all;
    for (const auto& s : e.net->strangers()) all += s + "\n";
    return all;
  };
  INFO(reasons(a) << "-- keyed:\n" << reasons(keyed) << "-- foreign:\n" << reasons(foreign));
  CHECK(reasons(a).find("certificate has expired") != std::string::npos);
  CHECK(reasons(a).find("it does not accept our certificate (tlsv1 alert unknown ca)") != std::string::npos);
  CHECK(reasons(a).find("it presented no certificate") != std::string::npos);
  CHECK(reasons(keyed).find("it uses certificates, and this node has none") != std::string::npos);
}

TEST_CASE("a certificate alone is not enough either: the authority may vouch for other clusters") {
  asio::io_context io;
  auto of_others = node("b");
  of_others.keys = *secure::keyring::parse(secure::new_key(), "c");
  auto renamed = node("b");
  renamed.keys = *secure::keyring::parse(key, "another cluster");
  endpoint a(io, node("a")), other(io, of_others), elsewhere(io, renamed);
  for (auto* e : {&other, &elsewhere}) {
    CHECK_FALSE(talk(io, *e, a));
    CHECK_FALSE(talk(io, a, *e));
    CHECK(a.ups.empty());
    CHECK(e->ups.empty());
  }
  const auto named = a.net->strangers();
  const auto has = [&](const std::string& what) {
    return std::ranges::any_of(named, [&](const auto& s) { return s.find(what) != s.npos; });
  };
  CHECK(has("it uses the key " + of_others.keys->id(0).str() + ", which is not in our key file"));
  CHECK(has("but a different cluster name"));
}

TEST_CASE("on the way to certificates who has one talks to both") {
  asio::io_context io;
  endpoint keyed(io, with({})), strict(io, node("s"));
  endpoint both(io, with({ours.node({.names = {"b"}}), true})), more(io, with({ours.node({.names = {"m"}}), true}));
  std::uint64_t n = 0;
  for (auto* other : {&keyed, &strict, &more}) {
    INFO("after " << n << ": " << (both.downs.empty() ? "" : both.downs[0].reason));
    CHECK(talk(io, *other, both, ++n));
    CHECK(talk(io, both, *other, ++n));
  }
  CHECK_FALSE(talk(io, keyed, strict, ++n));
}

TEST_CASE("a new certificate leaves streams alone, and without their authority they end") {
  asio::io_context io;
  endpoint a(io, node("a")), b(io, node("b"));
  REQUIRE(talk(io, a, b));
  const auto use = [](endpoint& e, const net::transport_options& o) { e.net->use(o.keys, o.certificates); };
  use(b, node("b"));
  a.net->send(dialled | 1, frame("still"));
  REQUIRE(turn_until_equal(io, 2, [&] { return b.frames.size(); }));
  use(b, node("b", theirs));
  REQUIRE(turn_until(io, [&] { return !a.downs.empty() && !b.downs.empty(); }));
  CHECK_FALSE(talk(io, a, b, 2));
  use(a, node("a", theirs));
  CHECK(talk(io, a, b, 3));
}
