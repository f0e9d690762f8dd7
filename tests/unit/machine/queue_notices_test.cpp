// The notices that a queue adds to another one when an entry is dead-lettered or expires.
#include "catch.hpp"
#include "services/transactions/types.hpp"
#include "unit/machine/queue_world.hpp"

using namespace coterie;
using namespace coterie::machine;
using namespace coterie::machine::queue_tests;

namespace {

struct notice_world : queue_world {
  explicit notice_world(limits l = {}) : queue_world(l) { REQUIRE(name_target("q", "failed").ok()); }

  answer name_target(std::string queue, std::string target) {
    return send(queue_control{.queue = std::move(queue), .on_failure = std::move(target)});
  }
  std::vector<std::string> notices(std::string_view queue = "failed") const {
    std::vector<std::string> all;
    for (const auto& text : disk.all<entry_text>())
      if (text.queue == queue && text.type == "coterie.failure") all.push_back(text.message);
    return all;
  }
};

TEST_CASE("failure notices: the command that ends an entry for good adds one notice with the cause", "[queues]") {
  notice_world w;
  w.add({{.group = "g", .expires = 1h, .handler_timeout = 1s, .attempts = 1}});
  const auto expect_notice = [&](const std::string& cause, const std::string& error) {
    CHECK(w.notices() == std::vector{R"({"queue":"q","id":1,"cause":")" + cause +
                                     R"(","attempt":1,"group":"g","error":")" + error + R"("})"});
    CHECK(w.q().record().aside.count == (cause == "expired" ? 0 : 1));
  };
  SECTION("expired") {
    w.advance(2h);
    w.work(w.c, 1);
    return expect_notice("expired", "");
  }
  w.work(w.c, 1);
  SECTION("failed") {
    w.end(w.c, 1, work_outcome::failed);
    expect_notice("failed", "why");
  }
  SECTION("rejected, with an error that is not UTF-8") {
    w.send(queue_end{"q", {{1, w.given.at(0).fence, work_outcome::refused, "\"\\\n\xff\xc3\xa4"}}});
    expect_notice("rejected", "\\u0022\\u005c\\u000a\\ufffd\xc3\xa4");
  }
  SECTION("timed out") {
    w.advance(2s);
    w.confirm_stop(1);
    w.advance(6s);
    expect_notice("timed_out", "the handler timed out after 1000 ms");
  }
  SECTION("lost") {
    for (std::size_t i = 0; i < w.max.losses; ++i) {
      CHECK(w.notices().empty());
      w.end(w.c, 1, work_outcome::lost);
    }
    expect_notice("lost", "its worker was lost, 5 times");
  }
  SECTION("a cancellation has none") {
    w.send(w.change_for(entry_action::cancel, {1}));
    w.end(w.c, 1, work_outcome::failed);
    CHECK(w.notices().empty());
  }
}

TEST_CASE("failure notices: they wait durably for a full target, and too many stop the deliveries", "[queues]") {
  limits max;
  max.waiting_notices = 2;
  notice_world w(max);
  w.send(queue_set{"failed", {.most_entries = 1}});
  w.add({plain(), plain(), plain(), plain()});
  w.work(w.c, 1);
  for (const auto id : ids{1, 2, 3}) w.end(w.c, id, work_outcome::refused);
  w.restart();
  CHECK(w.q().record().aside.count == 3);
  CHECK(w.notices().size() == 1);
  CHECK(w.disk.all<queue_notice>().size() == 2);
  CHECK(w.given.empty());

  SECTION("the target gets room") {
    w.send(queue_set{"failed", {}});
    REQUIRE(w.notices().size() == 3);
    CHECK(w.notices().back().starts_with(R"({"queue":"q","id":3,)"));
    CHECK(w.given_ids() == ids{4});
  }
  SECTION("another target is named") {
    w.name_target("q", "other");
    CHECK(w.notices("other").size() == 2);
  }
  SECTION("the notices are switched off") {
    w.name_target("q", "");
    CHECK(w.given_ids() == ids{4});
  }
  SECTION("the queue is dropped") {
    w.work(w.c, 0);
    CHECK(w.send(queue_drop{"q"}) == done(1));
    CHECK(w.send(queue_drop{"failed"}) == done(1));
  }
  CHECK(w.disk.all<queue_notice>().empty());
  w.restart();
}

TEST_CASE("failure notices: more entries can expire at once than notices may wait", "[queues]") {
  limits max;
  max.waiting_notices = 2;
  notice_world w(max);
  w.add(std::vector(7, queue_item{.expires = 1s}));
  w.advance(2s);
  w.work(w.c, 1);
  CHECK(w.notices().size() == 7);
}

TEST_CASE("failure notices: a transaction's own add comes before the notices that it causes", "[queues]") {
  notice_world w;
  w.send(queue_set{"failed", {.most_entries = 1}});
  w.send(queue_control{.queue = "q", .max_concurrency = 1});
  w.work(w.c, 2);
  w.add({plain(), {.expires = 1s}});
  w.advance(2s);
  step_kv transaction{.delivery = delivery_guard{"q", 1, w.given.at(0).fence, true}};
  transaction.entries.push_back({"failed", plain()});
  REQUIRE(w.send(transaction).ok());
  CHECK(queues_in(w.m).find("failed")->record().entries == 1);
  CHECK(w.q().notices().size() == 1);
}

TEST_CASE("failure notices: a target must not form a cycle, and stays while it is named", "[queues]") {
  limits max;
  max.queues = 3;
  notice_world w(max);
  CHECK(w.name_target("x", "y").code == errc::limit);
  CHECK(w.name_target("failed", "alerts").ok());
  CHECK(w.name_target("q", "q").code == errc::bad_argument);
  CHECK(w.name_target("alerts", "q").code == errc::bad_argument);
  CHECK(w.name_target("q", "No name").code == errc::bad_name);
  CHECK(w.send(queue_drop{"failed"}).code == errc::held);
  w.send(queue_control{.queue = "q", .paused = true});
  CHECK(w.q().record().controls.on_failure == "failed");
  w.restart();
}

}  // namespace
