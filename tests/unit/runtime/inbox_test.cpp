// What the loop is asked, before it has taken it: what is refused, what is joined, what is always taken, and in which
// order it leaves.
#include "runtime/inbox.hpp"

#include "catch.hpp"
#include "services/locks/protocol.hpp"
#include "services/queues/protocol.hpp"

namespace {

using namespace coterie;
using runtime::inbox;

struct box : inbox {
  using inbox::inbox;
  bool more = false;  // after give()
  std::optional<failure> ask(wire::request r, options o = {}) {
    on_answer f = [](const wire::response&, bool) {};
    return add(std::move(r), f, o).refused;
  }
  std::optional<failure> tell(wire::request r) {
    on_answer nobody;
    return add(std::move(r), nobody, {}).refused;
  }
  /// What is taken, in short.
  std::string give(std::size_t work = 1'000'000) {
    std::string r;
    std::list<entry> items;
    more = take(work, items);
    for (const auto& [i, bytes, number] : items) {
      if (const auto* c = std::get_if<engine::call>(&i)) {
        if (const auto* p = get_if<wire::publish>(&c->what)) r += p->body.substr(0, 1);
        if (holds_alternative<wire::stop_node>(c->what)) r += "#";
        if (holds_alternative<wire::get_status>(c->what)) r += "?";
        if (holds_alternative<wire::release_lock>(c->what)) r += "r";
        if (const auto* x = get_if<wire::invalidate_cache>(&c->what)) r += x->key.value_or("*");
      } else if (std::holds_alternative<engine::cancel_call>(i)) {
        r += "-";
      }
    }
    return r;
  }
};

wire::publish message(char text, std::size_t size = 1) { return {"c", std::string(size, text)}; }
wire::invalidate_cache removal(std::string key, std::string cache = "x") { return {std::move(cache), std::move(key)}; }

TEST_CASE("all leaves in the order in which it came") {
  box b;
  b.tell(message('a'));
  b.ask(wire::get_status{});
  b.tell(removal("k"));
  b.tell(message('b'));
  b.tell(wire::stop_node{});
  CHECK(b.give() == "a?kb#");
  CHECK(b.give().empty());
}

TEST_CASE("one call wakes the loop, which comes again by itself while there is more") {
  box b;
  inbox::on_answer nobody;
  CHECK(b.add(message('a'), nobody, {}).wake);
  CHECK_FALSE(b.add(wire::get_status{}, nobody, {}).wake);
  b.give(1);
  CHECK(b.more);
  CHECK_FALSE(b.add(wire::get_status{}, nobody, {}).wake);
  b.give(2);
  CHECK_FALSE(b.more);
  CHECK(b.add(wire::get_status{}, nobody, {}).wake);
}

TEST_CASE("the items of a batch count as work even if they are empty") {
  box b;
  b.ask(wire::add_entries{"q", std::vector<machine::queue_item>(10'000)});
  b.ask(wire::get_status{});
  CHECK(b.give(100).empty());
  CHECK(b.give(100) == "?");
}

TEST_CASE("a turn takes so much work, large requests count for more, and one is always taken") {
  box b;
  for (int i = 0; i < 4; ++i) b.tell(message('a'));
  for (int i = 0; i < 4; ++i) b.tell(message('b', 60'000));
  CHECK(b.give(4) == "aaaa");
  CHECK(b.give(1) == "b");
  CHECK(b.give(20) == "bb");
}

TEST_CASE("calls pass messages that are too many for a turn, but not those that came before and fit") {
  box b;
  for (int i = 0; i < 10; ++i) b.tell(message('m'));
  b.tell(wire::stop_node{});  // behind the last message
  for (int i = 0; i < 3; ++i) b.ask(wire::get_status{});
  CHECK(b.give(8) == "mmmm???m");
  CHECK(b.give(8) == "mmmmm#");
}

TEST_CASE("messages are refused at their limit, in number and in bytes") {
  box b({.max_messages = 3, .max_message_bytes = 1'000});
  for (int i = 0; i < 3; ++i) CHECK_FALSE(b.tell(message('a')));
  const auto refused = b.tell(message('b'));
  REQUIRE(refused);
  CHECK(refused->code == errc::limit);
  CHECK_FALSE(b.ask(wire::get_status{}));  // others are not concerned
  CHECK_FALSE(b.tell(wire::stop_node{}));
  CHECK(b.give() == "aaa?#");
  CHECK_FALSE(b.tell(message('a', 600)));
  CHECK(b.tell(message('b', 600)));
  CHECK(b.give() == "a");
  CHECK_FALSE(b.tell(message('a', 2'000)));  // the first is taken whatever its size
}

TEST_CASE("calls are refused at their limit, but not what ends something, nor what the loop itself asks") {
  box b({.max_calls = 2});
  CHECK_FALSE(b.ask(wire::get_status{}));
  CHECK_FALSE(b.ask(wire::get_status{}));
  const auto refused = b.ask(wire::get_status{});
  REQUIRE(refused);
  CHECK(refused->code == errc::limit);
  CHECK_FALSE(b.tell(wire::release_lock{"l", 1}));
  CHECK_FALSE(b.ask(wire::get_status{}, {.own = true}));
  CHECK(b.give() == "??r?");
  CHECK_FALSE(b.ask(wire::get_status{}));
}

TEST_CASE("a cancellation reports whether the caller has received an answer") {
  const bool answered = GENERATE(false, true);
  inbox b;
  inbox::on_answer f = [](const wire::response&, bool) {};
  const auto id = b.add(wire::acquire_lock{"l", "", {}}, f, {}).id;
  if (answered) REQUIRE(b.find(id, false));
  b.cancel(id);
  std::list<inbox::entry> items;
  b.take(10, items);
  CHECK(std::get<engine::cancel_call>(items.back().what).unanswered == !answered);
}

TEST_CASE("a cancelled call is cancelled once, behind itself") {
  box b;
  inbox::on_answer f = [](const wire::response&, bool) {};
  const auto id = b.add(wire::get_status{}, f, {}).id;
  CHECK_FALSE(b.cancel(id));  // the loop knows that there is something
  CHECK_FALSE(b.cancel(id));
  CHECK(b.give() == "?-");
  CHECK_FALSE(b.find(id, true));
}

TEST_CASE("many keys of one cache become all of it, until that was taken") {
  box b({.max_calls = 1, .max_keys = 3});
  for (const auto* key : {"1", "2", "3", "4", "5", "6"}) CHECK_FALSE(b.tell(removal(key)));
  CHECK_FALSE(b.tell(removal("a", "other")));
  CHECK(b.give(2) == "12");
  CHECK_FALSE(b.tell(removal("7")));
  CHECK(b.give() == "3*a");
  CHECK_FALSE(b.tell(removal("8")));
  CHECK(b.give() == "8");
}

TEST_CASE("large keys of one cache become all of it sooner") {
  box b({.max_key_bytes = 10});
  b.tell(removal("12345678"));
  b.tell(removal("90"));
  b.tell(removal("a"));
  CHECK(b.give() == "1234567890*");
}

TEST_CASE("a removal is not joined with one that omits a subscriber which it must reach") {
  box b({.max_keys = 1});
  const wire::invalidate_cache own{.cache = "x", .key = {}, .except = 7};
  for (const auto& r : {own, own, removal("1"), removal("2"), removal("3"), own}) b.tell(r);
  CHECK(b.give() == "*1*");
}

TEST_CASE("removals that somebody waits for are neither joined nor kept from their order") {
  box b({.max_calls = 4, .max_keys = 1});
  auto waits = removal("w");
  waits.wait = true;
  CHECK_FALSE(b.tell(removal("1")));
  CHECK_FALSE(b.ask(waits));
  CHECK_FALSE(b.tell(removal("2")));
  CHECK_FALSE(b.ask(waits));
  CHECK(b.ask(waits));
  CHECK(b.give() == "1w*w");
}

TEST_CASE("the inbox refuses only new invalidations while it accepts none") {
  box b;
  const wire::invalidate_cache all{"x", {}};
  CHECK_FALSE(b.tell(all));
  b.accept_invalidations(false);
  for (const auto& refused : {b.tell(all), b.tell(removal("1")), b.ask(removal("2"), {.own = true})})
    CHECK(refused.value_or(failure{}).code == errc::closed);
  CHECK_FALSE(b.ask(wire::get_status{}));
  CHECK(b.give() == "*?");
  b.accept_invalidations(true);
  CHECK_FALSE(b.tell(removal("3")));
  CHECK(b.give() == "3");
}

TEST_CASE("when it is over nothing is taken, and those that wait are known") {
  box b;
  b.ask(wire::get_status{});
  b.tell(message('a'));
  CHECK(b.close({errc::closed, "over"}).size() == 1);
  CHECK(b.ask(wire::get_status{})->message == "over");
  CHECK(b.tell(wire::release_lock{"l", 1})->code == errc::closed);
}

}  // namespace
