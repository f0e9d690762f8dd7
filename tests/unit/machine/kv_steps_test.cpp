// Steps, counters, values that end, and long values on the disk (docs/services/key-value.md).
#include <limits>

#include "base/random.hpp"
#include "catch.hpp"
#include "services/kv/kv.hpp"
#include "services/transactions/types.hpp"
#include "unit/machine/world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

using texts = std::vector<std::string>;

kv_op putting(std::string key, std::string value, milliseconds lasts = {}) {
  return {kv_action::put, std::move(key), std::move(value), 0, lasts};
}
kv_op adding(std::string key, std::int64_t amount, milliseconds lasts = {}) {
  return {kv_action::add, std::move(key), {}, amount, lasts};
}
kv_op touching(std::string key, milliseconds lasts) { return {kv_action::touch, std::move(key), {}, 0, lasts}; }

struct step_world : world {
  client c;
  explicit step_world(limits l = {}, feature_level level = newest_level) : world(l) {
    duty(raise_level{level});
    c = open(1);
  }
  answer step(std::vector<kv_op> ops, std::vector<kv_condition> conditions = {}) {
    return ask(c, step_kv{std::move(conditions), std::move(ops)});
  }
  std::int64_t gives(kv_op op) {
    const auto a = step({std::move(op)});
    REQUIRE(a.value2 == 1);
    return static_cast<std::int64_t>(a.ids.at(0));
  }
  /// As a reader finds it now.
  std::string value(const std::string& key) const {
    const auto* v = kv_in(m).find(key, now - m.globals().leapt);
    if (v == nullptr) return "nothing";
    return v->apart == 0 ? v->value : get<kv_text>(disk.records.at(to_text(kv_text_key(key)))).value;
  }
  texts told() const {
    texts all;
    for (const auto& x : seen<kv_changed>())
      all.push_back(fmt::format("{} {}{}", x.revision, x.key,
                                x.value   ? "=" + *x.value
                                : x.ended ? " ended"
                                          : " removed"));
    return all;
  }
};

}  // namespace

TEST_CASE("steps: all changes have one revision, and each key is told once") {
  step_world w;
  w.step({putting("p/1", "old"), putting("p/2", "old"), putting("q", "stays")});
  const auto a = w.step({{kv_action::remove_all, "p/"},
                         putting("p/2", "new"),
                         putting("n", "40"),
                         adding("n", 2),
                         putting("x", "passing"),
                         {kv_action::remove, "x"}},
                        {{"q", 1}, {"n", 0}});
  CHECK(a.value == 2);
  CHECK(w.told() == texts{"2 n=42", "2 p/1 removed", "2 p/2=new"});
  CHECK(w.value("q") == "stays");
  CHECK(w.step({{kv_action::remove, "x"}}).value == 2);  // nothing changed
}

TEST_CASE("steps: one that fails changes nothing, and says why") {
  limits l;
  l.kv_keys = 4;
  l.kv_bytes = 100;
  l.kv_keys_by_prefix = 2;
  step_world w(l);
  w.step({putting("a1", "1"), putting("a2", "text"), putting("a3", "1")});
  const auto before = kv_in(w.m).bytes();
  const auto failed = w.step({putting("b", "x")}, {{"a1", 1}, {"a2", 7}});
  CHECK(failed == answer{errc{}, 1, 0, {}, {1}});
  CHECK(w.step({putting("b", "x"), adding("a2", 1)}).code == errc::bad_argument);
  CHECK(w.step({putting("b", "x"), adding("a1", std::numeric_limits<std::int64_t>::max())}).code == errc::limit);
  CHECK(w.step({putting("b", "x"), putting("c", "x")}).code == errc::limit);
  CHECK(w.step({putting("b", std::string(95, 'x'))}).code == errc::limit);
  CHECK(w.step({putting("b", "x"), {kv_action::remove_all, "a"}}).code == errc::limit);
  CHECK(w.step({{kv_action::remove_all, ""}}).code == errc::bad_argument);
  CHECK(w.step({}).code == errc::bad_argument);
  CHECK(w.step({putting("b", "x", -1ms)}).code == errc::bad_argument);
  CHECK(w.step(std::vector(1'001, putting("b", "x"))).code == errc::limit);
  CHECK(w.step(std::vector(9, putting("b", std::string(1u << 20, 'x')))).code == errc::limit);
  CHECK(w.m.globals().revision == 1);
  CHECK(kv_in(w.m).bytes() == before);
  CHECK(w.step({{kv_action::remove, "a2"}, putting("b", std::string(97, 'x')), putting("c", "x")}).ok());
  w.step({{kv_action::remove, "b"}, putting("a2", "x", 1ms)});
  w.pass(2ms);
  CHECK(w.step({{kv_action::remove_some, "a"}}) == answer{errc{}, 5, 2, {}, {1}});  // a2 had ended
  CHECK(w.gives({kv_action::remove_some, "a"}) == 1);
}

TEST_CASE("quotas: an operator sets them between the usage and five times the default") {
  limits l;
  l.kv_keys = 2;
  l.kv_bytes = 10;
  step_world w(l);
  const auto set = [&](set_kv_quotas c) { return w.ask(w.c, c).code; };
  const auto quotas = [&] { return std::pair(kv_in(w.m).quotas(l).max_keys, kv_in(w.m).quotas(l).max_bytes); };
  using both = decltype(quotas());
  REQUIRE(w.step({putting("a", "12345"), putting("b", "12345")}).ok());
  CHECK(w.disk.all<kv_quotas>().empty());

  for (const auto& refused : {set_kv_quotas{11, 50}, {10, 51}, {0, {}}, {1, 50}, {10, 9}})
    CHECK(set(refused) == errc::bad_argument);
  CHECK(quotas() == both(2, 10));

  CHECK(w.step({putting("c", "")}).code == errc::limit);
  CHECK(set({.max_keys = 10}) == errc{});
  CHECK(w.step({putting("c", "")}).ok());
  CHECK(w.step({putting("d", "1")}).code == errc::limit);
  CHECK(set({.max_bytes = 50}) == errc{});
  CHECK(quotas() == both(10, 50));
  CHECK(w.step({putting("d", std::string(40, 'x'))}).ok());
  CHECK(w.step({putting("e", "1")}).code == errc::limit);

  CHECK(set({.max_keys = 4}) == errc{});
  CHECK(w.ask(w.c, change_kv{"e", ""}).code == errc::limit);
  CHECK(w.ask(w.c, change_kv{"a", "54321"}).ok());
}

TEST_CASE("counters: they begin at zero, take what people put, and keep their first end") {
  step_world w;
  CHECK(w.gives(adding("tries", 1, 10s)) == 1);
  w.pass(9s);
  CHECK(w.gives(adding("tries", -3, 10s)) == -2);
  w.pass(1'001ms);
  CHECK(w.gives(adding("tries", 1, 10s)) == 1);
  CHECK(w.told() == texts{"3 tries ended", "4 tries=1"});
  w.step({putting("echoed", " 41\r\n")});
  CHECK(w.gives(adding("echoed", 1)) == 42);
  for (const auto* text : {"", "1.5", "4 2", "99999999999999999999"}) {
    w.step({putting("other", text)});
    CHECK(w.step({adding("other", 1)}).code == errc::bad_argument);
  }
}

TEST_CASE("ends: a value is there until its time, and gone for all from then on") {
  step_world w;
  w.step({putting("a", "1", 10s), putting("b", "1", 10s), putting("c", "1", 10s), putting("d", "1", 10s)});
  w.pass(10s);
  w.do_duties();
  CHECK(w.value("a") == "1");
  CHECK(w.gives(touching("b", 5s)) == 1);
  CHECK(w.told().empty());
  w.ask(w.c, change_kv{"c", "for ever"});
  w.pass(1ms);
  CHECK(w.value("a") == "nothing");
  CHECK(w.gives(touching("a", 5s)) == 0);
  CHECK(w.ask(w.c, change_kv{"a"}) == done(0, 0));
  CHECK(w.ask(w.c, change_kv{"d", "again", false, 0}).value2 == 1);
  CHECK(w.told() == texts{"3 d ended", "4 d=again"});
  w.do_duties();
  CHECK(w.told() == texts{"5 a ended"});
  CHECK(kv_in(w.m).all().at("b").revision == 1);
  w.pass(5s);
  w.do_duties();
  CHECK(w.told() == texts{"6 b ended"});
  CHECK(w.value("c") == "for ever");
}

TEST_CASE("ends: a clock that leaps by a year ends nothing") {
  step_world w;
  const milliseconds leap = GENERATE(1, -1) * 365 * 24h;
  w.step({putting("a", "1", 10s)});
  w.pass(leap);
  w.duty(set_time{w.now, leap});
  w.pass(10s);
  w.do_duties();
  CHECK(w.value("a") == "1");
  w.pass(1ms);
  w.do_duties();
  CHECK(kv_in(w.m).all().empty());
}

TEST_CASE("ends: thousands at once go in parts") {
  step_world w;
  for (int part = 0; part < 5; ++part) {
    std::vector<kv_op> ops;
    for (int i = 0; i < 1'000; ++i) ops.push_back(putting(fmt::format("{}/{}", part, i), "x", 1s));
    w.step(std::move(ops));
  }
  w.pass(2s);
  CHECK(w.m.next_duty(w.now) == w.now + 1ms);
  w.duty(end_kv{});
  CHECK(w.told().size() == 500);
  w.do_duties();
  CHECK(kv_in(w.m).all().empty());
  CHECK(w.m.globals().revision == 5'005);
}

TEST_CASE("long values are on the disk alone, and leave nothing there") {
  step_world w;
  const std::string large(1u << 20, 'x');
  w.ask(w.c, change_kv{"a", large});
  w.step({putting("b", std::string(33, 'b'), 1s), putting("c", std::string(32, 'c'))});
  CHECK(kv_in(w.m).all().at("a").value.capacity() < 100);
  CHECK(w.value("a") == large);
  CHECK(w.disk.all<kv_text>().size() == 2);
  w.gives(touching("b", 5s));
  CHECK(w.value("b") == std::string(33, 'b'));
  decltype(w.m) again;
  again.restore(w.disk.in_memory_part());
  CHECK(again.digest() == w.m.digest());
  CHECK(kv_in(again).bytes() == large.size() + 65);
  CHECK(kv_in(again).expiry_after(wall_time()) == w.now + 5'001ms);
  w.ask(w.c, change_kv{"a", "short"});
  w.pass(6s);
  w.do_duties();
  CHECK(w.disk.all<kv_text>().empty());
}

TEST_CASE("whatever became of keys between two saves, the disk gets the last of it") {
  step_world w;
  rng r(1);
  std::map<std::string, std::string> wanted;
  for (int save = 0; save < 300; ++save) {
    for (auto n = r.below(12); n > 0; --n) {
      const auto key = std::to_string(r.below(4));
      command_body change = change_kv{key};
      if (r.chance(0.3)) {
        wanted.erase(key);
      } else if (r.chance(0.2)) {
        change = step_kv{{}, {touching(key, 1h)}};
      } else {
        const auto& value = wanted[key] = std::string(r.chance(0.5) ? 40 : 0, 'x') + std::to_string(r.below(1'000));
        change = r.chance(0.5) ? command_body(change_kv{key, value}) : step_kv{{}, {putting(key, value)}};
      }
      w.m.apply(++w.index, w.term, {{}, {}, {}, w.now, change});
    }
    w.disk.carry_out(w.m.take_writes());
    REQUIRE(w.m.unsaved() == 0);
    REQUIRE(kv_in(w.m).all().size() == wanted.size());
    for (const auto& [key, value] : wanted) REQUIRE(w.value(key) == value);
    for (const auto& text : w.disk.all<kv_text>()) {
      REQUIRE(text.value == wanted.at(text.key));
      REQUIRE(text.revision == kv_in(w.m).all().at(text.key).revision);
    }
    decltype(w.m) again;
    again.restore(w.disk.in_memory_part());
    REQUIRE(again.digest() == w.m.digest());
  }
}

TEST_CASE("the disk is told how much room long values leave") {
  step_world w;
  const std::string large(600'000, 'x');
  for (const auto* key : {"a", "a1", "a2", "a3", "a4", "a5", "a6"}) w.step({putting(key, large)});
  step_kv s;
  for (const auto* key : {"a", "a1", "a3", "a5", "a6"}) s.ops.push_back({kv_action::remove, key});
  w.m.apply(++w.index, w.term, {{}, {}, {}, w.now, s});
  const auto writes = w.m.take_writes();
  std::size_t freed = 0;
  for (const auto& x : writes)
    if (const auto* e = std::get_if<coterie::machine::erase>(&x)) freed += e->frees;
  CHECK(freed == 5 * large.size());
  w.disk.carry_out(writes);
  texts left;
  for (const auto& text : w.disk.all<kv_text>()) left.push_back(text.key);
  CHECK(left == texts{"a2", "a4"});
}

TEST_CASE("values of level 3 stay as they were stored, until they are written") {
  step_world w({}, 3);
  const std::string text(1'000, 'x');
  w.ask(w.c, change_kv{"a", text});
  CHECK(w.disk.all<kv_text>().empty());
  CHECK(w.step({putting("b", "x")}).code == errc::unavailable);
  w.duty(raise_level{newest_level});
  w.gives(touching("a", 1h));
  CHECK(w.value("a") == text);
  w.ask(w.c, change_kv{"a", text});
  CHECK(w.disk.all<kv_text>().size() == 1);
  CHECK(kv_in(w.m).bytes() == text.size());
}
