// The state and the end of a node of coterie.h.
#include <mutex>
#include <string>
#include <utility>

#include "contract/c_nodes.hpp"

using namespace coterie::test;

namespace {

/// A callback that ignores its stop token, and uses its node after the close.
struct straggler {
  coterie_node* node;
  coterie_subscription* subscription = nullptr;
  coterie_index_feed* feed = nullptr;
  mailbox<bool> started{}, frees_itself{};
  mailbox<int> codes{};

  void free() const {
    coterie_subscription_free(subscription);
    coterie_index_feed_free(feed);
  }
  static int run(void* user) {
    auto& s = *static_cast<straggler*>(user);
    s.started.put(true);
    if (s.frees_itself.take()) s.free();
    coterie_subscription* none = nullptr;
    s.codes.put(end_of(coterie_kv_put(s.node, "k", "v", 1, 0)));
    s.codes.put(coterie_listen(s.node, "news", two_languages::hear, nullptr, &none));
    s.codes.put(coterie_node_close(s.node));
    return 0;
  }
};

}  // namespace

TEST_CASE("the calls of a C callback that outlasts the close of its node fail") {
  const std::string kind = GENERATE("runner", "handler", "index", "leader");
  const bool frees_itself = GENERATE(false, true);
  INFO(kind << (frees_itself ? " that frees itself" : ""));
  two_languages w;
  straggler s{w.n};
  if (kind == "runner") {
    const auto f = [](void* user, const coterie_run*, const coterie_stop*, char*) { return straggler::run(user); };
    REQUIRE(coterie_job_runner(w.n, "r", f, &s, &s.subscription) == COTERIE_OK);
    w.other.n.jobs().schedule_job("j", {.runner = "r", .when = coterie::interval{24h}});
    REQUIRE(eventually([&] { return w.other.n.jobs().details("j").value().runnable; }));
    succeeds(coterie_job_run_now(w.n, "j"));
  } else if (kind == "handler") {
    const auto f = [](void* user, const coterie_item*, const coterie_stop*, char*) { return straggler::run(user); };
    REQUIRE(coterie_queue_work(w.n, "q", 1, f, &s, &s.subscription) == COTERIE_OK);
    succeeds(coterie_queue_add(w.n, "q", "t", "m", 1, nullptr, nullptr, 0));
  } else if (kind == "index") {
    const coterie_index index{[](void* user, std::uint64_t*, char*) { return straggler::run(user); },
                              [](void*, const coterie_entry*, std::size_t, char*) { return 0; },
                              [](void*, std::uint64_t, const coterie_stop*, char*) { return 0; },
                              0,
                              0,
                              0};
    REQUIRE(coterie_index_feed_start(w.n, "j", &index, &s, &s.feed) == COTERIE_OK);
  } else {
    const auto f = [](void* user, std::uint64_t, const coterie_stop*) { straggler::run(user); };
    REQUIRE(coterie_campaign(w.n, "boss", f, &s, &s.subscription) == COTERIE_OK);
  }
  s.started.take();
  REQUIRE(coterie_node_stop(w.n, 0) == COTERIE_OK);
  REQUIRE(coterie_node_close(std::exchange(w.n, nullptr)) == COTERIE_OK);
  s.frees_itself.put(frees_itself);
  if (!frees_itself) s.free();
  CHECK(s.codes.take() == COTERIE_CLOSED);
  CHECK(s.codes.take() == COTERIE_CLOSED);
  CHECK(s.codes.take() == COTERIE_IN_CALLBACK);
}

TEST_CASE("a completion that C registers after the close may use its node") {
  two_languages w;
  const c_call call = succeeds(coterie_kv_get(w.n, "k"));
  straggler s{w.n};
  REQUIRE(coterie_node_close(std::exchange(w.n, nullptr)) == COTERIE_OK);
  const auto then = [](void* user, coterie_call*) {
    auto& x = *static_cast<straggler*>(user);
    x.codes.put(end_of(coterie_kv_get(x.node, "k")));
  };
  REQUIRE(coterie_call_then(call.get(), then, &s) == COTERIE_OK);
  CHECK(s.codes.take() == COTERIE_CLOSED);
}

TEST_CASE("a C node that is stopped fails its calls, and frees its data directory before it is closed") {
  two_languages w;
  auto mutex = w.other.n.locks().get("l");
  const std::scoped_lock held(mutex);
  const c_call waiting(coterie_lock(w.n, "l", -1));
  const auto stop = [](void* self, int) {
    auto& x = *static_cast<two_languages*>(self);
    x.heard.put(coterie_code_name(coterie_node_stop(x.n, 0)));
  };
  REQUIRE(coterie_node_watch_state(w.n, stop, &w, w.place()) == COTERIE_OK);
  CHECK(w.heard.take() == "in_callback");
  CHECK(coterie_node_stop(nullptr, 0) == COTERIE_BAD_ARGUMENT);

  REQUIRE(coterie_node_stop(w.n, 60'000) == COTERIE_OK);
  CHECK(coterie_node_state(w.n) == COTERIE_NODE_STOPPED);
  CHECK(coterie_call_wait(waiting.get()) != COTERIE_OK);
  CHECK(end_of(coterie_kv_get(w.n, "k")) == COTERIE_CLOSED);
  CHECK(coterie_node_stop(w.n, 0) == COTERIE_OK);
  CHECK(start_node("c", w.other.home, {w.other.n.address()}).wait_ready(patience));
}

TEST_CASE("a state watch in C reports each change") {
  two_languages w;
  const auto hear = [](void* self, int state) {
    static_cast<two_languages*>(self)->heard.put(coterie_node_state_name(state));
  };
  CHECK(coterie_node_watch_state(w.n, nullptr, nullptr, w.place()) == COTERIE_BAD_ARGUMENT);
  REQUIRE(coterie_node_watch_state(w.n, hear, &w, w.place()) == COTERIE_OK);
  CHECK(w.heard.take() == "active");
  succeeds(coterie_node_passivate(w.n, 0));
  CHECK(w.heard.take() == "passivating");
  CHECK(w.heard.take() == "passive");
  CHECK(coterie_node_state(w.n) == COTERIE_NODE_PASSIVE);
  CHECK(std::string(coterie_node_end_reason(w.n)).empty());
  CHECK(coterie_node_state(nullptr) == COTERIE_NODE_STOPPED);
  REQUIRE(coterie_node_stop(w.n, GENERATE(0, 60'000)) == COTERIE_OK);
  CHECK(std::string(coterie_node_end_reason(w.n)).starts_with("the node was asked to stop: "));
}

TEST_CASE("a C node stays passive after a restart only if it was passivated until activated") {
  two_languages w;
  const auto state_after_restart = [&] {
    w.start();
    int state = 0;
    REQUIRE(eventually([&] {
      state = coterie_node_state(w.n);
      return state == COTERIE_NODE_ACTIVE || state == COTERIE_NODE_PASSIVE;
    }));
    return state;
  };
  CHECK(coterie_node_accepting_requests(w.n) == 1);
  succeeds(coterie_node_passivate(w.n, 0));
  CHECK(coterie_node_accepting_requests(w.n) == 0);
  CHECK(state_after_restart() == COTERIE_NODE_ACTIVE);
  succeeds(coterie_node_passivate_until_activated(w.n, 0));
  CHECK(state_after_restart() == COTERIE_NODE_PASSIVE);
  CHECK(coterie_node_accepting_requests(w.n) == 0);
  succeeds(coterie_node_activate(w.n, 60'000));
  CHECK(state_after_restart() == COTERIE_NODE_ACTIVE);
}

TEST_CASE("C lists the members with their address, role and passivity") {
  two_languages w;
  succeeds(coterie_node_passivate(w.n, 0));
  const auto members = succeeds(coterie_node_members(w.n));
  REQUIRE(coterie_call_count(members.get()) == 2);
  const auto &a = *coterie_call_member(members.get(), 0), &c = *coterie_call_member(members.get(), 1);
  CHECK((a.address == w.other.n.address() && a.role == COTERIE_ROLE_VOTER && a.is_self == 0 && a.is_passive == 0));
  CHECK(c.address == w.other.n.members().at(1).address);
  CHECK((c.role != COTERIE_ROLE_VOTER && c.is_self == 1 && c.is_passive == 1));
  CHECK(shown(&c.tags[c.tag_count - 1]) == "zone=b");
  CHECK(coterie_call_member(members.get(), 2) == nullptr);
  CHECK(coterie_call_member(succeeds(coterie_kv_get(w.n, "k")).get(), 0) == nullptr);
}

TEST_CASE("a state watch in C reports a node that has ended by itself, but nothing after a stop") {
  one_node other;
  const temporary_directory home;
  const c_options o(coterie_options_new());
  REQUIRE(coterie_options_set(o.get(), "name", other.n.name().c_str()) == COTERIE_OK);
  REQUIRE(coterie_options_set(o.get(), "bind", "127.0.0.1:0") == COTERIE_OK);
  REQUIRE(coterie_options_set(o.get(), "data", home.path().c_str()) == COTERIE_OK);
  REQUIRE(coterie_options_set(o.get(), "seeds", other.n.address().c_str()) == COTERIE_OK);
  mailbox<int> states;
  coterie_node* namesake = nullptr;
  REQUIRE(coterie_node_start(o.get(), &namesake) == COTERIE_OK);
  c_node owner(namesake);
  REQUIRE(eventually([&] { return coterie_node_state(namesake); }, COTERIE_NODE_FAILED));

  const auto hear = [](void* to, int state) { static_cast<mailbox<int>*>(to)->put(state); };
  coterie_subscription *before = nullptr, *after = nullptr;
  REQUIRE(coterie_node_watch_state(namesake, hear, &states, &before) == COTERIE_OK);
  CHECK(states.take() == COTERIE_NODE_FAILED);
  REQUIRE(coterie_node_stop(namesake, 0) == COTERIE_OK);
  REQUIRE(coterie_node_watch_state(namesake, hear, &states, &after) == COTERIE_OK);
  owner.reset();  // The close runs all callbacks that are due.
  CHECK(states.size() == 0);
  for (auto* s : {before, after}) coterie_subscription_free(s);
}

TEST_CASE("a C node leaves its cluster, but not from a callback") {
  two_languages w;
  const auto leave = [](void* self, int) {
    auto& x = *static_cast<two_languages*>(self);
    x.heard.put(coterie_code_name(coterie_node_leave(x.n, 60'000)));
  };
  REQUIRE(coterie_node_watch_state(w.n, leave, &w, w.place()) == COTERIE_OK);
  CHECK(w.heard.take() == "in_callback");
  CHECK(coterie_node_leave(nullptr, 0) == COTERIE_BAD_ARGUMENT);

  REQUIRE(coterie_node_leave(w.n, 60'000) == COTERIE_OK);
  CHECK(coterie_node_state(w.n) == COTERIE_NODE_LEFT);
  CHECK(eventually([&] {
    const auto members = w.other.n.members();
    return members.size() == 1 || members[1].typed_state() == coterie::member_state::left;
  }));
  CHECK(coterie_node_leave(w.n, 60'000) == COTERIE_CLOSED);
}

TEST_CASE("C has the library's version and the names of codes") {
  CHECK(std::string(::coterie_version()) == COTERIE_VERSION_STRING);
  std::string names;
  for (const int code : {0, 1, 19, 20, 100, 101, -1}) names += std::string(coterie_code_name(code)) + " ";
  CHECK(names == "ok no_quorum unavailable unknown cancelled failed unknown ");
}
