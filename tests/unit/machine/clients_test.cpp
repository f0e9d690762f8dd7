// Client sessions in the state machine: exactly-once writes, the end of a session, instances and limits.
#include "services/clients/clients.hpp"
#include "catch.hpp"
#include "services/kv/kv.hpp"
#include "services/queues/queues.hpp"
#include "services/tokens/types.hpp"
#include "services/transactions/types.hpp"
#include "unit/machine/world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

step_kv increment() { return {.ops = {{kv_action::add, "n", "", 1}}}; }

struct client_world : world {
  client proxy = open(1);
  std::uint64_t last_key = 0;

  explicit client_world(limits l = {}) : world(l) { duty(raise_level{level_with::client_sessions}); }

  open_client opening_of(const std::string& name = "web", std::uint64_t token = 0) {
    return {.credential = {++last_key, token},
            .instance = {"shop", name},
            .named = true,
            .job_concurrency = 4,
            .node = node(1)};
  }
  client_header connect(const open_client& c) {
    const auto opened = ask(proxy, c);
    REQUIRE(opened.ok());
    return {session_epoch(opened.value), c.credential};
  }
  client_header connect() { return connect(opening_of()); }
  answer send(client_header header, std::uint64_t seq, std::uint64_t ack, command_body body) {
    header.seq = request_seq(seq);
    header.ack = request_seq(ack);
    body.client = header;
    return ask(proxy, std::move(body));
  }
  /// Sends the session's next write, which acknowledges all earlier ones.
  answer next(client_header& header, command_body body) {
    ++header.seq;
    return send(header, header.seq.value, header.seq.value - 1, std::move(body));
  }
  void close(const client_header& header, const close_client& c = {}) { REQUIRE(send(header, 0, 0, c).ok()); }
  bool is_active(const client_header& header) const { return m.client_sessions().at(header.session).active; }
  std::string counter() const { return kv_in(m).all().at("n").value; }
  void restart() {
    const auto before = m.digest();
    m.restore(disk.in_memory_part());
    REQUIRE(m.digest() == before);
  }
};

}  // namespace

TEST_CASE("clients: a retried open returns the same session, which only its credential can use") {
  client_world w;
  const auto request = w.opening_of("web", 7);
  const auto c = w.connect(request);
  w.restart();
  CHECK(w.connect(request).session == c.session);
  CHECK(w.m.sessions().size() == 1);
  CHECK(w.send({c.session, {c.credential.key + 1, 7}}, 1, 0, increment()).code == errc::closed);
  CHECK(w.send({c.session, {c.credential.key, 9}}, 1, 0, increment()).code == errc::closed);
  CHECK(w.send({w.proxy.epoch, {}}, 1, 0, increment()).code == errc::closed);
  w.close(c);
  CHECK(w.connect(request).session != c.session);
  CHECK(w.send(c, 1, 0, increment()).code == errc::closed);
  CHECK(kv_in(w.m).all().empty());
}

TEST_CASE("clients: a write takes effect once, through any node and after a restart") {
  client_world w;
  const auto c = w.connect();
  const auto first = w.send(c, 1, 0, increment());
  w.expire(w.proxy);
  w.proxy = w.open(2);
  w.restart();
  CHECK(w.send(c, 1, 0, increment()) == first);
  CHECK(w.counter() == "1");
  CHECK(w.send(c, 3, 2, increment()).ok());
  for (const std::uint64_t late : {1, 2}) CHECK(w.send(c, late, 0, increment()).code == errc::indeterminate);
  CHECK(w.counter() == "2");
  CHECK(w.m.session(c.session)->used.size() == 1);
}

TEST_CASE("clients: a write beyond the window is executed only when it is retried within it") {
  client_world w;
  const auto c = w.connect();
  const auto window = limits().used_per_client;
  CHECK(w.send(c, window, 0, increment()).ok());
  CHECK(w.send(c, window + 1, 0, increment()).code == errc::timeout);
  CHECK(w.counter() == "1");
  CHECK(w.send(c, window + 1, 1, increment()).ok());
  CHECK(w.counter() == "2");
}

TEST_CASE("clients: a release voids an acquire that arrives after it") {
  client_world w;
  const auto c = w.connect();
  CHECK(w.send(c, 2, 0, lock_cancel{"l", request_seq(1)}).ok());
  CHECK_FALSE(w.send(c, 1, 0, acquire("l")).ok());
  CHECK(w.lock("l") == nullptr);
}

TEST_CASE("clients: only the automatic keys of confirmed adds are forgotten early") {
  const bool is_batch = GENERATE(false, true);
  queue_add add{"q", {{"t", "m", "key"}}};
  if (is_batch) add.items = {{"t", "m", "key/0"}, {"t", "m", "key/1"}};
  client_world w;
  auto c = w.connect();
  c.automatic_key = GENERATE(false, true);
  REQUIRE(w.next(c, add).ok());
  w.restart();
  bool is_confirmed = false;
  SECTION("a later write confirms it") {
    is_confirmed = true;
    w.next(c, increment());
  }
  SECTION("the close confirms it") {
    is_confirmed = true;
    w.send(c, 0, 1, close_client{});
  }
  SECTION("it was abandoned") {
    c.abandoned = c.seq;
    w.next(c, increment());
  }
  SECTION("the session expires") { w.duty(expire_session{c.session, w.term}); }
  w.restart();
  REQUIRE(w.ask(w.proxy, add).ok());
  CHECK(queues_in(w.m).all().at("q").record().entries == add.items.size() * (is_confirmed && c.automatic_key ? 2 : 1));
}

TEST_CASE("clients: a close frees everything, and only started deliveries count as lost") {
  const bool exited = GENERATE(false, true);
  client_world w;
  auto c = w.connect();
  REQUIRE(w.next(c, acquire("l")).ok());
  REQUIRE(w.next(c, change_kv{"ephemeral", "v", true}).ok());
  w.next(c, queue_work{"q", 2});
  w.ask(w.proxy, queue_add{"q", {{"t", "a"}, {"t", "b"}}});
  const auto taken = w.seen<entry_taken>();
  REQUIRE(taken.size() == 2);
  w.close(c, {{taken[0].card.fence}, exited});
  CHECK(w.lock("l") == nullptr);
  CHECK(kv_in(w.m).all().empty());
  CHECK(w.disk.all<client_record>().empty());
  w.ask(w.proxy, queue_work{"q", 2});
  std::map<std::uint64_t, std::uint32_t> losses;
  for (const auto& again : w.seen<entry_taken>()) losses[again.card.id] = again.card.losses;
  CHECK(losses.at(taken[0].card.id) == 1);
  CHECK(losses.at(taken[1].card.id) == (exited ? 1u : 0u));
}

TEST_CASE("clients: a revoked session stops waiting and writing, and holds its locks until it expires") {
  client_world w;
  const token_record token{"web", std::string(64, 'a'), role::write};
  REQUIRE(w.ask(w.proxy, token_add{token}).ok());
  auto c = w.connect(w.opening_of("web", credential_of(token))), other = w.connect();
  w.next(c, acquire("held"));
  w.next(other, acquire("wanted"));
  w.next(c, acquire("wanted"));
  REQUIRE(locks_in(w.m).requests_of(c.session).size() == 2);
  SECTION("by an operator") { REQUIRE(w.ask(w.proxy, revoke_client{c.session}).ok()); }
  SECTION("by the removal of its token") { REQUIRE(w.ask(w.proxy, token_remove{token.id}).ok()); }
  w.restart();
  w.ask(w.proxy, passivate_instance{{"shop", "web"}, false});
  CHECK_FALSE(w.is_active(c));
  CHECK(w.next(c, increment()).code == errc::closed);
  CHECK(w.lock("wanted")->waiters.empty());
  CHECK(w.next(other, try_acquire("held")).code == errc::held);
  w.duty(expire_session{c.session, w.term});
  CHECK(w.next(other, try_acquire("held")).ok());
}

TEST_CASE("clients: only a named instance stays passive across its restart") {
  client_world w;
  auto request = w.opening_of();
  request.named = GENERATE(false, true);
  auto c = w.connect(request);
  REQUIRE(w.next(c, update_client{.passive = true}).ok());
  CHECK(w.next(c, acquire("l")).code == errc::passive);
  w.close(c);
  w.restart();
  ++request.credential.key;
  c = w.connect(request);
  CHECK(w.is_active(c) == !request.named);
  w.ask(w.proxy, passivate_instance{request.instance, false});
  CHECK(w.next(c, acquire("l")).ok());
}

TEST_CASE("clients: a pause applies to one session, and a passivation to the whole instance") {
  client_world w;
  auto c = w.connect(), sibling = w.connect();
  w.next(c, update_client{.paused = true});
  CHECK(w.is_active(sibling));
  w.next(c, update_client{.passive = true});
  CHECK_FALSE(w.is_active(sibling));
  w.next(sibling, update_client{.passive = false});
  CHECK(w.is_active(sibling));
  CHECK_FALSE(w.is_active(c));
}

TEST_CASE("clients: a waiter that is passivated together with the lock's holder is gone after a restart") {
  client_world w;
  auto holder = w.connect(), waiter = w.connect();
  REQUIRE(w.next(holder, lock_acquire{"l", false, "", true}).ok());
  REQUIRE(w.next(waiter, acquire("l")).ok());
  REQUIRE(w.next(holder, update_client{.passive = true}).ok());
  w.restart();
}

TEST_CASE("clients: a cursor has one holder, outlives it, and expires only while it is unused") {
  limits max;
  max.instances = max.cursors_per_instance = 1;
  client_world w(max);
  auto c = w.connect(), sibling = w.connect(), other = w.connect(w.opening_of("other"));
  const auto last = w.ask(w.proxy, journal_append{"j", "", {{"t", "m"}}}).value;
  const use_cursor take{"j", ""}, skip{"j", "", last + 10};
  REQUIRE(w.next(c, take).ok());
  CHECK(w.next(c, use_cursor{"j", "second"}).code == errc::limit);
  CHECK(w.next(sibling, take).code == errc::held);
  CHECK(w.next(sibling, skip).code == errc::lock_lost);
  CHECK(w.next(c, skip).value == last);
  w.close(c);
  w.restart();
  CHECK(w.next(sibling, take).value == last);
  w.pass(max.cursor_keep + 1s);
  CHECK(w.next(other, take).code == errc::limit);
  w.close(sibling);
  CHECK(w.next(other, take).code == errc::limit);
  w.pass(max.cursor_keep + 1s);
  CHECK(w.next(other, take).ok());
  w.restart();
  CHECK(!clients_in(w.m).position({"shop", "web"}, "j", ""));
}

TEST_CASE("clients: pruning makes room, and keeps the cursors of running or recent instances") {
  limits max;
  max.instances = 3;
  client_world w(max);
  w.duty(raise_level{level_with::pruned_instances});
  const auto take = [&](const std::string& name, bool closes) {
    auto c = w.connect(w.opening_of(name));
    const auto code = w.next(c, use_cursor{.journal = "j", .consumer = "", .release = true}).code;
    if (closes) w.close(c);
    return code;
  };
  REQUIRE(take("gone", true) == errc{});
  REQUIRE(take("running", false) == errc{});
  w.pass(1h);
  REQUIRE(take("recent", true) == errc{});
  CHECK(take("new", true) == errc::limit);
  CHECK(w.ask(w.proxy, prune_instances{"bank", 0h}).value == 0);
  CHECK(w.ask(w.proxy, prune_instances{"", 1h}).value == 1);
  w.restart();
  CHECK(!clients_in(w.m).position({"shop", "gone"}, "j", ""));
  CHECK(take("new", true) == errc{});
  CHECK(w.ask(w.proxy, prune_instances{"shop", 0h}).value == 2);
  CHECK(clients_in(w.m).position({"shop", "running"}, "j", ""));
}

TEST_CASE("clients: automatic keys evict none of the application's keys in a journal") {
  limits max;
  max.keys_per_journal = 2;
  client_world w(max);
  const bool is_raised = GENERATE(false, true);
  w.duty(raise_level{level_with::separate_automatic_keys - 1});
  if (is_raised) w.duty(raise_level{level_with::separate_automatic_keys});
  auto c = w.connect();
  const auto append = [&](const std::string& key, bool is_automatic) {
    c.automatic_key = is_automatic;
    return w.next(c, journal_append{"j", key, {{"t", "m"}}}).value;
  };
  const auto first = append("own 1", false);
  append("own 2", false);
  for (const auto* key : {"a", "b", "c"}) {
    append(key, true);
    w.restart();
  }
  CHECK(w.disk.all<journal_key>().size() == (is_raised ? 4 : 2));
  CHECK(append("c", true) == first + 4);
  CHECK((append("own 1", false) == first) == is_raised);
  w.pass(max.journal_keep + 1s);
  w.do_duties();
  CHECK(w.disk.all<journal_key>().empty());
}

TEST_CASE("clients: a new cursor starts at the oldest retained entry") {
  client_world w;
  const auto expired = w.ask(w.proxy, journal_append{"j", "", {{"t", "m"}}}).value;
  w.pass(limits().journal_keep + 1s);
  w.do_duties();
  auto c = w.connect();
  CHECK(w.next(c, use_cursor{"j", "old"}) == done(0, expired));
  w.duty(raise_level{level_with::retained_cursor_start});
  CHECK(w.next(c, use_cursor{"j", "new"}) == done(expired, expired));
}

TEST_CASE("clients: sessions and their locks have limits that do not affect nodes") {
  limits max;
  max.clients = 2;
  max.clients_per_token = max.locks_per_client = 1;
  client_world w(max);
  for (const auto ttl : {max.client_ttl_min - 1ms, max.client_ttl_max + 1ms}) {
    auto request = w.opening_of();
    request.ttl = ttl;
    CHECK(w.ask(w.proxy, request).code == errc::bad_argument);
  }
  auto c = w.connect(w.opening_of("web", 1));
  w.restart();
  CHECK(w.ask(w.proxy, w.opening_of("web", 1)).code == errc::limit);
  w.connect(w.opening_of("web", 3));
  CHECK(w.ask(w.proxy, w.opening_of("web", 5)).code == errc::limit);
  CHECK(w.m.session(w.open(2).epoch) != nullptr);
  CHECK(w.next(c, acquire("a")).ok());
  CHECK(w.next(c, acquire("b")).code == errc::limit);
  w.close(c);
  CHECK(w.ask(w.proxy, w.opening_of("web", 1)).ok());
}
