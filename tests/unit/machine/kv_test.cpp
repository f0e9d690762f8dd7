// The register: revisions, conditions, what ends with a session, bounds, and what is left after a restart.
#include "services/kv/kv.hpp"
#include "catch.hpp"
#include "unit/machine/world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

change_kv set_to(std::string key, std::string value) { return {std::move(key), std::move(value)}; }
change_kv removal(std::string key) { return {std::move(key)}; }

struct register_world : world {
  client c;
  explicit register_world(limits l = {}) : world(l) {
    duty(raise_level{3});
    c = open(1);
  }
  std::string at(const std::string& key) const {
    const auto it = kv_in(m).all().find(key);
    return it == kv_in(m).all().end() ? "nothing" : it->second.value;
  }
  std::uint64_t revision() const { return m.globals().revision; }
};

}  // namespace

TEST_CASE("values: each change has the next revision", "[values]") {
  register_world w;
  CHECK(w.ask(w.c, set_to("a", "1")) == done(1, 1));
  CHECK(w.ask(w.c, set_to("b", "")) == done(2, 1));
  CHECK(w.ask(w.c, set_to("a", "1")) == done(3, 1));
  CHECK(w.seen<kv_changed>().at(0).revision == 3);
  CHECK(w.at("a") == "1");
  CHECK(w.at("b").empty());
  CHECK(w.ask(w.c, removal("a")) == done(4, 1));
  CHECK_FALSE(w.seen<kv_changed>().at(0).value);
  CHECK(w.at("a") == "nothing");
  CHECK(w.ask(w.c, removal("a")) == done(0, 0));
  CHECK(w.seen<kv_changed>().empty());
  CHECK(w.revision() == 4);
}

TEST_CASE("values: a change that expects another revision changes nothing", "[values]") {
  register_world w;
  auto first = set_to("a", "1");
  first.expected = 0;
  CHECK(w.ask(w.c, first) == done(1, 1));
  CHECK(w.ask(w.c, first) == done(1, 0));
  auto next = set_to("a", "2");
  next.expected = 7;
  CHECK(w.ask(w.c, next) == done(1, 0));
  CHECK(w.at("a") == "1");
  next.expected = 1;
  CHECK(w.ask(w.c, next) == done(2, 1));
  auto gone = removal("a");
  gone.expected = 1;
  CHECK(w.ask(w.c, gone) == done(2, 0));
  gone.expected = 2;
  CHECK(w.ask(w.c, gone) == done(3, 1));
  CHECK(w.ask(w.c, first) == done(4, 1));
}

TEST_CASE("values: what ends with a session goes with it, in parts", "[values]") {
  register_world w;
  auto other = w.open(2);
  for (int i = 0; i < 1'200; ++i) {
    auto x = set_to(fmt::format("mine {}", i), "here");
    x.ends = true;
    w.ask(w.c, x);
  }
  auto taken = set_to("mine 7", "somebody else's now");
  w.ask(other, taken);
  w.ask(w.c, set_to("stays", "1"));
  const bool expires = GENERATE(true, false);
  const auto before = w.revision();
  if (expires)
    w.expire(w.c);
  else
    w.duty(close_session{w.c.epoch});
  CHECK(kv_in(w.m).all().size() == 1'202 - 500 - 1);
  for (const auto& x : w.seen<kv_changed>()) CHECK(x.ended);
  decltype(w.m) again;  // what is left to do is known after a restart, too
  again.restore(w.disk.in_memory_part());
  CHECK(again.duties(w.look(w.now), 9).commands.size() == w.m.duties(w.look(w.now), 9).commands.size());
  w.do_duties();
  CHECK(kv_in(w.m).all().size() == 2);
  CHECK(w.at("mine 7") == "somebody else's now");
  CHECK(w.revision() == before + 1'199);
  CHECK(w.m.duties(w.look(w.now), 9).commands.empty());
}

TEST_CASE("values: a value that is put again without its owner stays", "[values]") {
  register_world w;
  auto x = set_to("a", "1");
  x.ends = true;
  w.ask(w.c, x);
  w.ask(w.c, set_to("a", "2"));
  w.expire(w.c);
  CHECK(w.at("a") == "2");
}

TEST_CASE("values: together they are bounded", "[values]") {
  limits l;
  l.kv_memory_bytes = 1'000;
  register_world w(l);
  CHECK(w.ask(w.c, set_to("a", std::string(400, 'x'))).ok());
  CHECK(w.ask(w.c, set_to("b", std::string(400, 'x'))).code == errc::limit);
  CHECK(w.ask(w.c, set_to("a", std::string(800, 'x'))).ok());  // in the place of the old one
  CHECK(w.ask(w.c, set_to("b", "")).code == errc::limit);
  CHECK(w.ask(w.c, removal("a")).ok());
  CHECK(kv_in(w.m).bytes() == 0);
  CHECK(w.ask(w.c, set_to("b", "")).ok());
  CHECK(w.revision() == 4);
}

TEST_CASE("values: bad keys and values are refused, and say why", "[values]") {
  register_world w;
  CHECK(w.ask(w.c, set_to("", "x")).code == errc::bad_name);
  CHECK(w.ask(w.c, set_to(std::string(256, 'k'), "x")).code == errc::bad_name);
  CHECK(w.ask(w.c, set_to("a\nb", "x")).code == errc::bad_name);
  CHECK(w.ask(w.c, set_to(std::string(255, 'k'), std::string(65'536, '\0'))).ok());
  CHECK(w.ask(w.c, set_to("k", std::string(65'537, 'x'))).code == errc::unavailable);  // before level 4
  CHECK(w.ask(w.c, set_to("Straße/Köln", "ü")).ok());
}

TEST_CASE("values: below level 3 there is no register", "[values]") {
  world w;
  w.duty(raise_level{2});
  auto c = w.open(1);
  CHECK(w.ask(c, set_to("a", "1")).code == errc::unavailable);
  CHECK(kv_in(w.m).all().empty());
}

TEST_CASE("values: a lock guards them", "[values]") {
  register_world w;
  const auto first = w.ask(w.c, acquire("l")).value;
  auto x = set_to("a", "1");
  x.guard = lock_guard{"l", first};
  CHECK(w.ask(w.c, x).ok());
  w.ask(w.c, lock_release{"l", grant_of(first)});
  auto other = w.open(2);
  const auto second = w.ask(other, acquire("l")).value;
  x.value = "late";
  CHECK(w.ask(w.c, x).code == errc::lock_lost);
  CHECK(w.at("a") == "1");
  x.guard->fence = second;
  CHECK(w.ask(other, x).ok());
}

TEST_CASE("values: a restart finds them as they were", "[values]") {
  register_world w;
  for (int i = 0; i < 20; ++i) {
    auto x = set_to(fmt::format("{}", i % 7), fmt::format("{}", i));
    x.ends = i % 3 == 0;
    w.ask(w.c, x);
    if (i % 5 == 0) w.ask(w.c, removal(fmt::format("{}", i % 7)));
  }
  decltype(w.m) again;
  again.restore(w.disk.in_memory_part());
  CHECK(again.digest() == w.m.digest());
  CHECK(kv_in(again).bytes() == kv_in(w.m).bytes());
  CHECK(kv_in(again).all().size() == kv_in(w.m).all().size());
}
