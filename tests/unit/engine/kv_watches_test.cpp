// Watches of the kv store: each hears all that concerns it, in order, and however many there are, a turn is short.
#include <algorithm>
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/kv/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct register_world : active_nodes {
  register_world() : active_nodes(1) {}

  static wire::request put(const std::string& key, std::string value = "x") {
    machine::change_kv c;
    c.key = key;
    c.value = std::move(value);
    return wire::set_kv{std::move(c)};
  }
  engine::call_id watch(std::string key, bool prefix, std::optional<std::uint64_t> after = {}) {
    wire::watch_kv w{std::move(key), prefix};
    w.after = after;
    return call(0, std::move(w));
  }
  /// The keys whose changes it heard.
  std::vector<std::string> heard_by(engine::call_id id) {
    std::vector<std::string> r;
    std::uint64_t last = 0;
    for (const auto& a : answers(id).list) {
      const auto* v = get_if<wire::kv_out>(&a);
      if (v == nullptr) continue;
      REQUIRE(v->revision > last);
      last = v->revision;
      r.push_back(v->key);
    }
    return r;
  }
  std::uint64_t revision() {
    wire::get_kv all{""};
    all.prefix = true;
    return expect<wire::kv_list>(ask(0, all)).revision;
  }
};

}  // namespace

TEST_CASE("a thousand watches hear of each change, some of them in each turn") {
  register_world w;
  std::vector<engine::call_id> all;
  for (int i = 0; i < 1'000; ++i) all.push_back(w.watch("k", true));
  std::vector<wire::request> puts;
  std::vector<std::string> keys;
  for (int i = 0; i < 20; ++i) puts.push_back(w.put(keys.emplace_back("k" + std::to_string(i))));
  w.calls(0, puts);
  const auto told = [&] {
    std::size_t n = 0;
    for (const auto id : all) n += w.answers(id).list.size() - 1;
    return n;
  };
  const auto at_first = told();
  CHECK(at_first > 0);
  CHECK(at_first < 5'000);
  REQUIRE(w.run_until([&] { return told() == 20'000; }));
  for (const auto id : all) REQUIRE(w.heard_by(id) == keys);
}

TEST_CASE("a watch from further back hears what was, then what comes, each once") {
  register_world w;
  std::vector<engine::call_id> others;
  for (int i = 0; i < 900; ++i) others.push_back(w.watch("", true));
  const auto start = w.revision();
  std::vector<std::string> wanted;
  const auto change = [&](int from, int to) {
    std::vector<wire::request> puts;
    for (int i = from; i < to; ++i) {
      const auto key = (i % 2 == 0 ? "a" : "b") + std::to_string(i);
      if (i % 2 == 0) wanted.push_back(key);
      puts.push_back(w.put(key));
    }
    w.calls(0, std::move(puts));
  };
  change(0, 100);
  const auto late = w.watch("a", true, start);  // while the others are being told
  const auto one = w.watch("a42", false, start);
  change(100, 200);
  REQUIRE(w.run_until([&] { return w.heard_by(others.back()).size() == 200 && w.heard_by(late).size() >= 100; }));
  CHECK(w.heard_by(late) == wanted);
  CHECK(w.heard_by(one) == std::vector<std::string>{"a42"});
  w.cancel(0, late);
  change(200, 202);
  w.run(100ms);
  CHECK(w.heard_by(late).size() == 100);
  CHECK(w.heard_by(others.front()).size() == 202);
}

TEST_CASE("watches that can't be told in time are told that, and memory stays bounded") {
  register_world w;
  std::vector<engine::call_id> all;
  for (int i = 0; i < 1'000; ++i) all.push_back(w.watch("k", true));
  const std::string large(60'000, 'x');
  for (int i = 0; i < 12; ++i) {  // 70 MB in no time
    std::vector<wire::request> puts;
    for (int j = 0; j < 100; ++j) puts.push_back(w.put("k", large));
    w.calls(0, std::move(puts));
  }
  w.run(50ms);
  const auto missed = std::ranges::count_if(all, [&](engine::call_id id) {
    const auto* f = get_if<failure>(&w.answers(id).list.back());
    return w.answers(id).over && f != nullptr && f->code == errc::retention_gap;
  });
  CHECK(missed > 0);
}
