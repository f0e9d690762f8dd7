// The end of a node of coterie.h.
#include <string>
#include <utility>

#include "contract/c_nodes.hpp"

using namespace coterie::test;

namespace {

/// A callback that ignores its stop token, and uses its node after the close.
struct straggler {
  coterie_node* node;
  coterie_subscription* subscription = nullptr;
  mailbox<bool> started{}, frees_itself{};
  mailbox<int> codes{};

  static int run(void* user) {
    auto& s = *static_cast<straggler*>(user);
    s.started.put(true);
    if (s.frees_itself.take()) coterie_subscription_free(s.subscription);
    coterie_subscription* none = nullptr;
    s.codes.put(end_of(coterie_kv_put(s.node, "k", "v", 1, 0)));
    s.codes.put(coterie_listen(s.node, "news", two_languages::hear, nullptr, &none));
    s.codes.put(coterie_node_close(s.node));
    return 0;
  }
};

}  // namespace

TEST_CASE("the calls of a C callback that outlasts the close of its node fail") {
  const std::string kind = GENERATE("runner", "handler", "leader");
  const bool frees_itself = GENERATE(false, true);
  INFO(kind << (frees_itself ? " that frees its subscription" : ""));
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
  } else {
    const auto f = [](void* user, std::uint64_t, const coterie_stop*) { straggler::run(user); };
    REQUIRE(coterie_campaign(w.n, "boss", f, &s, &s.subscription) == COTERIE_OK);
  }
  s.started.take();
  REQUIRE(coterie_node_close(std::exchange(w.n, nullptr)) == COTERIE_OK);
  s.frees_itself.put(frees_itself);
  if (!frees_itself) coterie_subscription_free(s.subscription);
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
