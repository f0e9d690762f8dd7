// Request/reply with several client handlers on one node.
#include "catch.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using instance_results = std::multimap<std::string, wire::answer_kind>;

/// All handlers are on node b.
struct answering_cluster : active_nodes {
  answering_cluster() : active_nodes(2) {}

  engine::call_id handle(const std::string& client, const std::string& instance) {
    const auto id = call(1, wire::take_questions{"q", client, instance});
    REQUIRE(is<wire::done>(answers(id).list.front()));
    return id;
  }
  std::size_t received(engine::call_id handler) { return answers(handler).list.size() - 1; }
  void respond(engine::call_id handler) {
    call(1, wire::answer_question{expect<wire::question_out>(answers(handler).list.back()).question, false, "yes"});
  }
  instance_results results(engine::call_id id) {
    REQUIRE(answers(id).over);
    instance_results all;
    for (const auto& r : answers(id).list)
      if (const auto* a = get_if<wire::node_answer>(&r)) all.emplace(a->instance, a->what);
    return all;
  }
};

}  // namespace

TEST_CASE("a node with several request handlers replies once") {
  answering_cluster w;
  const bool has_anonymous = GENERATE(false, true);
  const auto first = has_anonymous ? w.handle("", "") : w.handle("1", "x");
  const auto last = w.handle("2", "y");
  CHECK(refusal(w.ask(1, wire::take_questions{"q", has_anonymous ? "" : "1"})) == errc::exists);
  const auto id = w.call(0, wire::ask_nodes{"b", "q", ""});
  CHECK(w.received(has_anonymous ? last : first) == 0);
  w.respond(has_anonymous ? first : last);
  CHECK(w.results(id) == instance_results{{"", wire::answer_kind::answered}});
}

TEST_CASE("a request to all instances calls one handler of each") {
  answering_cluster w;
  const auto anonymous = w.handle("", ""), older = w.handle("1", "x"), newer = w.handle("2", "x");
  const auto id = w.call(GENERATE(0u, 1u), wire::ask_nodes{"b", "q", "", true});
  CHECK(w.received(older) == 0);
  w.respond(anonymous);
  CHECK_FALSE(w.answers(id).over);
  w.respond(newer);
  CHECK(w.results(id) == instance_results{{"", wire::answer_kind::answered}, {"x", wire::answer_kind::answered}});
}

TEST_CASE("a request to all instances names those that stop or stay silent") {
  answering_cluster w;
  const auto stopping = w.handle("1", "x");
  w.handle("2", "y");
  const auto id = w.call(0, wire::ask_nodes{"b", "q", "", true}, 1s);
  w.cancel(1, stopping);
  w.run(2s);
  CHECK(w.results(id) == instance_results{{"x", wire::answer_kind::gone}, {"y", wire::answer_kind::late}});
}

TEST_CASE("a request to all instances accepts a single reply for the whole node") {
  answering_cluster w;
  std::uint64_t number = 0;
  w.lose = [&](std::size_t, std::size_t, const wire::peer_message& m) {
    const auto* q = get_if<wire::user_question>(&m);
    if (q != nullptr) number = q->id;
    return q != nullptr;
  };
  const auto id = w.call(0, wire::ask_nodes{"b", "q", "", true});
  w.say(1, 0, wire::user_answer{number, wire::answer_kind::answered, "yes"});
  CHECK(w.results(id) == instance_results{{"", wire::answer_kind::answered}});
}
