// coterie.h, as a program in another language calls it.
#include <memory>
#include <string>
#include <string_view>

#include "coterie/coterie.h"
#include "hosts.hpp"

using namespace coterie::test;

namespace {

template <auto Free>
struct freed_by {
  void operator()(auto* handle) const { Free(handle); }
};
using c_call = std::unique_ptr<coterie_call, freed_by<coterie_call_free>>;
using c_options = std::unique_ptr<coterie_options, freed_by<coterie_options_free>>;
using c_lease = std::unique_ptr<coterie_lease, freed_by<coterie_lease_free>>;

c_call succeeds(coterie_call* raw) {
  c_call call(raw);
  const int code = coterie_call_wait(raw);
  INFO(coterie_why());
  REQUIRE(code == COTERIE_OK);
  return call;
}
std::uint64_t number_of(coterie_call* raw) { return coterie_call_number(succeeds(raw).get()); }
int end_of(coterie_call* raw) { return coterie_call_wait(c_call(raw).get()); }
std::string shown(const coterie_item* i) { return std::string(i->name) + "=" + std::string(i->value, i->size); }
bool is_told(std::string_view part) { return std::string_view(coterie_why()).find(part) != std::string_view::npos; }

/// A node of the C interface, in a cluster with one of the C++ API.
struct two_languages {
  one_node other;
  coterie_node* n = nullptr;
  std::vector<coterie_subscription*> subscriptions;
  mailbox<std::string> heard;

  two_languages() {
    const c_options o(coterie_options_new());
    REQUIRE(coterie_options_text(o.get(), "name", "c") == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "bind", "127.0.0.1:0") == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "data", (other.home.path() / "c").c_str()) == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "seeds", other.n.address().c_str()) == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "tag", "zone=b") == COTERIE_OK);
    REQUIRE(coterie_options_number(o.get(), "gate-delay", 0) == COTERIE_OK);
    REQUIRE(coterie_node_start(o.get(), &n) == COTERIE_OK);
    REQUIRE(number_of(coterie_node_wait_ready(n, 30'000)) == 1);
    REQUIRE(eventually([&] { return hosts::living(other.n) == 2; }));
  }
  two_languages(const two_languages&) = delete;
  ~two_languages() {
    coterie_node_close(n);
    for (auto* s : subscriptions) coterie_subscription_free(s);
  }
  coterie_subscription** place() { return &subscriptions.emplace_back(); }
  static void hear(void* self, const coterie_item* i) { static_cast<two_languages*>(self)->heard.put(shown(i)); }
};

}  // namespace

TEST_CASE("values, journals and messages from C") {
  two_languages w;
  CHECK(w.other.n.members().at(1).tags.at("zone") == "b");
  CHECK(shown(coterie_call_item(succeeds(coterie_node_members(w.n)).get(), 1)) == "c=alive");
  REQUIRE(coterie_kv_watch(w.n, "k", COTERIE_FROM_NOW, two_languages::hear, &w, w.place()) == COTERIE_OK);
  const std::string any("a\0\xff", 3);
  const auto revision = number_of(coterie_kv_put(w.n, "k1", any.data(), any.size(), 0));
  CHECK(w.other.n.kv().get("k1").value().value == any);
  CHECK(w.heard.take() == "k1=" + any);
  const auto found = succeeds(coterie_kv_get(w.n, "k1"));
  CHECK(shown(coterie_call_item(found.get(), 0)) == "k1=" + any);
  CHECK(coterie_call_item(found.get(), 1) == nullptr);
  CHECK(number_of(coterie_kv_put_if(w.n, "k1", revision + 1, "x", 1, 0)) == 0);
  CHECK(number_of(coterie_kv_put_if(w.n, "k1", revision, nullptr, 0, 60'000)) > revision);
  CHECK(w.heard.take() == "k1=");
  CHECK(w.other.n.kv().time_left("k1").has_value());
  CHECK(number_of(coterie_kv_touch(w.n, "k1", 0)) == 1);
  CHECK(static_cast<std::int64_t>(number_of(coterie_kv_add(w.n, "sum", -3, 0))) == -3);
  CHECK(coterie_call_count(succeeds(coterie_kv_list(w.n, "")).get()) == 2);
  CHECK(number_of(coterie_kv_remove(w.n, "sum")) == 1);
  CHECK(coterie_call_count(succeeds(coterie_kv_get(w.n, "sum")).get()) == 0);

  CHECK(number_of(coterie_journal_append(w.n, "j", "made", "17", 2, nullptr)) > 0);
  REQUIRE(coterie_journal_follow(w.n, "j", 0, two_languages::hear, &w, w.place()) == COTERIE_OK);
  CHECK(w.heard.take() == "made=17");

  REQUIRE(coterie_listen(w.n, "news", two_languages::hear, &w, w.place()) == COTERIE_OK);
  const auto echo =
      w.other.n.messages().listen("old", [&](const auto& m) { w.other.n.messages().publish("news", m.body); });
  REQUIRE(coterie_publish(w.n, "old", "hello", 5) == COTERIE_OK);
  CHECK(w.heard.take() == "a=hello");
}

TEST_CASE("locks, elections and queues from C") {
  two_languages w;
  const auto got = succeeds(coterie_lock(w.n, "l", -1));
  c_lease lease(coterie_call_take_lease(got.get()));
  CHECK(coterie_call_take_lease(got.get()) == nullptr);
  CHECK(coterie_lease_left(lease.get()) > 0);
  CHECK(coterie_lease_fence(lease.get()) == w.other.n.locks().get("l").info().value().fence);
  CHECK(end_of(coterie_lock(w.n, "l", 0)) == COTERIE_HELD);
  const c_call waiting(coterie_lock(w.n, "l", -1));
  coterie_call_cancel(waiting.get());
  CHECK(coterie_call_wait(waiting.get()) == COTERIE_CANCELLED);
  CHECK(coterie_stop_requested(coterie_lease_lost(lease.get()), 1) == 0);
  w.other.n.locks().break_lock("l", coterie_lease_fence(lease.get()));
  CHECK(coterie_stop_requested(coterie_lease_lost(lease.get()), 30'000) == 1);
  CHECK(coterie_lease_left(lease.get()) == 0);
  lease.reset();
  coterie_call_free(coterie_lock(w.n, "l", -1));  // whatever it gets is given back
  CHECK(number_of(coterie_lock(w.n, "l", 30'000)) > coterie_call_number(got.get()));

  const auto lead = [](void* self, std::uint64_t, const coterie_stop* stop) {
    static_cast<two_languages*>(self)->heard.put("leads");
    while (coterie_stop_requested(stop, 60'000) == 0) continue;
    static_cast<two_languages*>(self)->heard.put("ends");
  };
  REQUIRE(coterie_stand(w.n, "boss", lead, &w, w.place()) == COTERIE_OK);
  CHECK(w.heard.take() == "leads");
  CHECK(shown(coterie_call_item(succeeds(coterie_leader(w.n, "boss")).get(), 0)) == "c=");
  succeeds(coterie_node_passivate(w.n, 0));
  CHECK(w.heard.take() == "ends");
  coterie_subscription_free(std::exchange(w.subscriptions.back(), nullptr));
  succeeds(coterie_node_activate(w.n, 30'000));

  const auto work = [](void* self, const coterie_item* entry, const coterie_stop*, char* why) {
    two_languages::hear(self, entry);
    std::string_view("no such user").copy(why, 100);
    return static_cast<int>(entry->value[0] == 'a' ? COTERIE_DONE : COTERIE_REFUSED);
  };
  REQUIRE(coterie_queue_work(w.n, "mail", 2, work, &w, w.place()) == COTERIE_OK);
  succeeds(coterie_queue_add(w.n, "mail", "to", "ann", 3, nullptr, "g", 0));
  succeeds(coterie_queue_add(w.n, "mail", "to", "bob", 3, nullptr, "g", 0));
  CHECK(w.heard.take() == "to=ann");
  CHECK(w.heard.take() == "to=bob");
  const auto queue = w.other.n.open_queue("mail");
  REQUIRE(eventually([&] { return !queue.aside().empty(); }));
  CHECK(queue.aside().at(0).error == "no such user");
}

TEST_CASE("a function of C hears of each call once, may wait there, and can't close its node") {
  two_languages w;
  const auto then = [](void* self, coterie_call* call) {
    auto& x = *static_cast<two_languages*>(self);
    const int code = coterie_call_wait(call);
    coterie_call_free(call);
    if (code != COTERIE_OK) return x.heard.put(std::to_string(code));
    x.heard.put(std::to_string(end_of(coterie_kv_get(x.n, "k"))) + " " + std::to_string(coterie_node_close(x.n)));
  };
  REQUIRE(coterie_call_then(coterie_kv_put(w.n, "k", "v", 1, 0), then, &w) == COTERIE_OK);
  CHECK(w.heard.take() == "0 13");

  const auto held = succeeds(coterie_lock(w.n, "l", -1));
  auto* waiting = coterie_lock(w.n, "l", -1);
  const c_call unheard(coterie_lock(w.n, "l", -1));
  REQUIRE(coterie_call_then(waiting, then, &w) == COTERIE_OK);
  CHECK(coterie_call_then(waiting, then, &w) == COTERIE_EXISTS);
  REQUIRE(coterie_node_close(std::exchange(w.n, nullptr)) == COTERIE_OK);
  REQUIRE(w.heard.size() == 1);
  CHECK(w.heard.take() == "11");
  CHECK(coterie_call_wait(unheard.get()) == COTERIE_CLOSED);
  CHECK(coterie_lease_left(c_lease(coterie_call_take_lease(held.get())).get()) == 0);
}

TEST_CASE("a follower that frees its subscription gets nothing more of its page") {
  two_languages w;
  for (const auto* message : {"1", "2"}) succeeds(coterie_journal_append(w.n, "j", "t", message, 1, nullptr));
  struct follower {
    two_languages& world;
    mailbox<coterie_subscription*> own{};
  } f{w};
  const auto once = [](void* user, const coterie_item* entry) {
    auto& x = *static_cast<follower*>(user);
    x.world.heard.put(shown(entry));
    if (entry->value[0] == '1') coterie_subscription_free(x.own.take());
  };
  coterie_subscription* s = nullptr;
  REQUIRE(coterie_journal_follow(w.n, "j", 0, once, &f, &s) == COTERIE_OK);
  f.own.put(s);
  CHECK(w.heard.take() == "t=1");
  REQUIRE(coterie_node_close(std::exchange(w.n, nullptr)) == COTERIE_OK);
  CHECK(w.heard.size() == 0);
}

TEST_CASE("what is wrong is a code and a text in C") {
  const c_options o(coterie_options_new());
  CHECK((coterie_options_text(o.get(), "seed", "x") == COTERIE_BAD_ARGUMENT && is_told("'seed' is not known")));
  CHECK((coterie_options_text(o.get(), "log", "debug") == COTERIE_BAD_ARGUMENT && is_told("applies only to the CLI")));
  CHECK((coterie_options_text(o.get(), "session-ttl", "5") == COTERIE_BAD_ARGUMENT && is_told("is not a string")));
  CHECK((coterie_options_text(o.get(), "tag", "zone") == COTERIE_BAD_ARGUMENT && is_told("KEY=VALUE")));
  CHECK((coterie_options_number(o.get(), "data", 5) == COTERIE_BAD_ARGUMENT && is_told("is not a number")));
  CHECK((coterie_options_number(o.get(), "bootstrap", 2) == COTERIE_BAD_ARGUMENT && is_told("cannot be 2")));
  coterie_node* none = nullptr;
  CHECK((coterie_node_start(o.get(), &none) == COTERIE_BAD_ARGUMENT && is_told("--data")));
  CHECK((end_of(coterie_kv_get(none, "k")) == COTERIE_BAD_ARGUMENT && is_told("the node is NULL")));
  CHECK(coterie_call_wait(nullptr) == COTERIE_FAILED);

  two_languages w;
  CHECK(end_of(coterie_kv_get(w.n, nullptr)) == COTERIE_BAD_ARGUMENT);
  CHECK(end_of(coterie_kv_put(w.n, "k", nullptr, 1, 0)) == COTERIE_BAD_ARGUMENT);
  CHECK(end_of(coterie_lock(w.n, "", 0)) == COTERIE_BAD_NAME);
  CHECK(end_of(coterie_queue_add(w.n, "No Queue", "t", "m", 1, nullptr, nullptr, 0)) == COTERIE_BAD_NAME);
  const std::string large(2'000'000, 'x');
  CHECK((end_of(coterie_kv_put(w.n, "k", large.data(), large.size(), 0)) == COTERIE_LIMIT && is_told("1048576")));
  CHECK(coterie_listen(w.n, "c", nullptr, nullptr, w.place()) == COTERIE_BAD_ARGUMENT);
}
