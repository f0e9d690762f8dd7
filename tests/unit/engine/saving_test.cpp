// When the applied state goes to the disk: seldom for what changes again, and never too much at once.
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/jobs/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct saving_node {
  active_nodes w{1};
  saving_node() {
    w.run(2s);
    w.disk(0).flush();
  }
  /// A hundred in one turn; no time goes by.
  template <class Make>
  void turn(Make make) {
    std::vector<wire::request> all;
    all.reserve(100);
    for (int i = 0; i < 100; ++i) all.emplace_back(make(i));
    for (const auto id : w.calls(0, std::move(all))) REQUIRE(!is<failure>(w.take_answer(id)));
  }
  void put(int first_key, const std::string& value) {
    turn([&](int i) { return wire::set_kv{{"k" + std::to_string(first_key + i), value}}; });
  }
  std::size_t saves() { return w.disk(0).derived(); }
};

TEST_CASE("keys that are put again and again are saved once, and a crash before that loses none") {
  saving_node n;
  for (int round = 0; round < 50; ++round) n.put(0, std::string(200, 'x') + std::to_string(round));
  CHECK(n.saves() == 0);
  if (GENERATE(true, false)) {
    n.w.run(1'100ms);
    CHECK(n.saves() == 1);
  }
  n.w.kill(0);
  n.w.restart(0);
  REQUIRE(n.w.run_until_active());
  const auto found = expect<wire::kv_list>(n.w.ask(0, wire::get_kv{"k99"}));
  REQUIRE(found.values.size() == 1);
  CHECK(found.values[0].value == std::string(200, 'x') + "49");
}

TEST_CASE("the state is saved before its second is over when much has changed") {
  saving_node n;
  SECTION("many records") {
    for (int round = 0; round < 42; ++round) n.put(100 * round, "1");
  }
  SECTION("fewer jobs, as each may be large") {
    for (int round = 0; round < 5; ++round)
      n.turn([&](int i) {
        wire::add_job r;
        r.job.id = std::to_string(100 * round + i);
        r.job.config.runner = "backup";
        r.job.config.when = calendar::interval_schedule{1h, {}};
        return r;
      });
  }
  SECTION("many bytes") {
    for (int round = 0; round < 5; ++round) n.put(0, std::string(10'000, 'x'));
  }
  SECTION("entries of a journal, behind the answers") {
    for (int round = 0; round < 14; ++round)
      n.turn([](int) { return wire::append_journal{"j", "", {{"t", std::string(200, 'x')}}}; });
    CHECK(n.saves() == 0);
    n.w.run(10ms);
  }
  CHECK(n.saves() == 1);
}

TEST_CASE("ever new keys are saved few at a time, and those that change again seldom once more") {
  saving_node n;
  for (int round = 0; round < 41 + 50; ++round) n.put(100 * round, "1");
  CHECK(n.saves() == 1 + 10);
  for (int round = 0; round < 300; ++round) n.put(100 * (round % 10), "2");
  n.w.disk(0).flush();
  for (int round = 0; round < 50; ++round) n.put(100 * (round % 10), "3");
  CHECK(n.saves() == 0);
}

}  // namespace
