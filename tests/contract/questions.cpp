// Questions of one host to those of other nodes (docs/services/pub-sub.md), in clusters of 1, 3 and 5 nodes.
#include <map>
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/expect.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;
using kind = wire::answer_kind;

namespace {

using outcomes = std::map<std::string, kind>;  // by node

struct question_nodes : active_nodes {
  using active_nodes::active_nodes;

  engine::call_id taker(std::size_t i, const std::string& channel = "q") {
    const auto id = call(i, wire::take_questions{channel});
    REQUIRE(is<wire::done>(answers(id).list.front()));
    return id;
  }
  std::vector<wire::question_out> asked(engine::call_id taker) {
    std::vector<wire::question_out> r;
    for (const auto& a : answers(taker).list)
      if (const auto* q = get_if<wire::question_out>(&a)) r.push_back(*q);
    return r;
  }
  /// Whatever this taker has been asked, also before.
  void answer_all(std::size_t i, engine::call_id taker, bool well = true) {
    for (const auto& q : asked(taker))
      expect<wire::done>(ask(i, wire::answer_question{q.question, !well, q.body + " by " + name(i)}));
  }
  engine::call_id question(std::size_t i, const std::string& to = "", std::chrono::milliseconds patience = 2s) {
    const auto id = call(i, wire::ask_nodes{to, "q", "x"}, patience);
    run(20ms);
    return id;
  }
  outcomes told(engine::call_id id) {
    outcomes r;
    for (const auto& a : answers(id).list)
      if (const auto* n = get_if<wire::node_answer>(&a)) CHECK(r.emplace(n->node, n->what).second);
    return r;
  }
  std::string text(engine::call_id id, const std::string& whose) {
    for (const auto& a : answers(id).list)
      if (const auto* n = get_if<wire::node_answer>(&a); n != nullptr && n->node == whose) return n->body;
    return "";
  }
  outcomes all(kind k) {
    outcomes r;
    for (std::size_t i = 0; i < size(); ++i) r.emplace(name(i), k);
    return r;
  }
};

}  // namespace

TEST_CASE("all nodes answer, the asking one too, and then the question is over") {
  question_nodes w(GENERATE(1, 3, 5));
  std::vector<engine::call_id> takers;
  for (std::size_t i = 0; i < w.size(); ++i) takers.push_back(w.taker(i));
  const auto id = w.question(w.size() - 1);
  for (std::size_t i = 0; i < w.size(); ++i) {
    REQUIRE(w.asked(takers[i]).size() == 1);
    CHECK(w.asked(takers[i]).front().sender == w.name(w.size() - 1));
    CHECK_FALSE(w.answers(id).over);
    w.answer_all(i, takers[i]);
    w.answer_all(i, takers[i]);  // more than once counts once
  }
  w.run(20ms);
  CHECK(w.answers(id).over);
  CHECK(w.told(id) == w.all(kind::answered));
  CHECK(w.text(id, "a") == "x by a");
  w.run(3s);
  CHECK(w.told(id).size() == w.size());
}

TEST_CASE("of each node that does not answer it is told why") {
  question_nodes w(5);
  const auto failing = w.taker(0), slow = w.taker(1), dead = w.taker(2);
  const auto id = w.question(4, "", 20s);  // nobody answers on d and e
  w.answer_all(0, failing, false);
  w.kill(2);
  w.run(15s);
  CHECK(w.told(id) == outcomes{{"a", kind::failed}, {"c", kind::gone}, {"d", kind::nobody}, {"e", kind::nobody}});
  CHECK(w.text(id, "a") == "x by a");
  CHECK_FALSE(w.answers(id).over);
  w.run(6s);
  CHECK(w.told(id).at("b") == kind::late);
  CHECK(w.text(id, "b") == "no answer within 20000 ms");
  CHECK(w.answers(id).over);
  w.answer_all(1, slow);
  w.run(1s);
  CHECK(w.counted(1, "question.answered_late") == 1);
  CHECK(w.told(id).size() == 5);
  CHECK(w.asked(dead).size() == 1);
}

TEST_CASE("one node is asked by name, itself too, and who is not there can't be") {
  question_nodes w(GENERATE(1, 3, 5));
  const auto last = w.size() - 1;
  const auto first_taker = w.taker(0), last_taker = w.taker(last, "other");
  const auto id = w.question(last, "a");
  w.answer_all(0, first_taker);
  w.run(20ms);
  CHECK(w.told(id) == outcomes{{"a", kind::answered}});
  CHECK(w.answers(id).over);
  CHECK(w.asked(last_taker).empty());
  CHECK(refusal(w.ask(last, wire::ask_nodes{"nobody", "q", "x"})) == errc::not_found);
  CHECK(refusal(w.ask(last, wire::ask_nodes{"a", "", "x"})) == errc::limit);
  CHECK(refusal(w.ask(last, wire::ask_nodes{"a", "q", std::string(65'537, 'x')})) == errc::limit);
}

TEST_CASE("a channel has one who answers on a node, and who ends leaves no question open") {
  question_nodes w(3);
  const auto taker = w.taker(0);
  CHECK(refusal(w.ask(0, wire::take_questions{"q"})) == errc::exists);
  const auto id = w.question(1, "a", 60s);
  REQUIRE(w.asked(taker).size() == 1);
  w.cancel(0, taker);
  w.run(20ms);
  CHECK(w.told(id) == outcomes{{"a", kind::gone}});
  CHECK(w.answers(id).over);
  w.taker(0);
}

TEST_CASE("who asks no longer is told nothing, and keeps nobody busy") {
  question_nodes w(3);
  const auto taker = w.taker(0);
  const auto id = w.question(1, "a", 60s);
  w.cancel(1, id);
  w.answer_all(0, taker);
  w.run(1s);
  CHECK(w.told(id).empty());
  CHECK(w.counted(1, "question.late_answer") == 1);
  w.question(2, "a", 60s);
  w.kill(2);
  REQUIRE(w.run_until([&] { return w[0].look().members->alive_count() == 2; }));
  const auto late = w.counted(0, "question.answered_late");
  w.answer_all(0, taker);
  CHECK(w.counted(0, "question.answered_late") == late + 2);
}

TEST_CASE("a node that was started again meanwhile is not waited for") {
  question_nodes w(3);
  w.taker(0);
  const auto id = w.question(1, "a", 600s);
  w.restart(0);
  REQUIRE(w.run_until([&] { return w.answers(id).over; }));
  CHECK(w.told(id) == outcomes{{"a", kind::gone}});
}

TEST_CASE("passive nodes are asked") {
  question_nodes w(1);
  const auto taker = w.taker(0);
  expect<wire::done>(w.ask(0, wire::passivate_node{}));
  const auto id = w.question(0);
  w.answer_all(0, taker);
  CHECK(w.told(id) == outcomes{{"a", kind::answered}});
  CHECK(w.answers(id).over);
}

TEST_CASE("who has no stream is reached first") {
  question_nodes w(3);
  const auto taker = w.taker(0);
  w.end_streams(0, false);
  const auto id = w.call(1, wire::ask_nodes{"a", "q", "x"}, 2s);
  REQUIRE(w.run_until([&] { return w.asked(taker).size() == 1; }, 1s));
  w.answer_all(0, taker);
  w.run(20ms);
  CHECK(w.told(id) == outcomes{{"a", kind::answered}});
}

TEST_CASE("a node has room for so many questions") {
  question_nodes w(2);
  const auto taker = w.taker(0);
  for (int i = 0; i < 10'000; ++i) w.call(1, wire::ask_nodes{"a", "q", ""}, 1s);
  const auto one_more = w.question(1, "a", 1s);
  CHECK(w.told(one_more) == outcomes{{"a", kind::busy}});
  w.run(2s);
  const auto again = w.question(1, "a", 1s);
  CHECK(w.told(again).empty());
  CHECK(w.asked(taker).size() == 10'001);
}
