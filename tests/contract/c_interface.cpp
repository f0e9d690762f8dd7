// coterie.h, as a program in another language calls it.
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <string_view>

#include <pthread.h>

#include "contract/c_nodes.hpp"

using namespace coterie::test;

// Bindings copy these layouts. The application allocates the first four structs or indexes arrays of them, so their
// sizes are fixed. The others may grow after the member that is named here.
static_assert(sizeof(coterie_item) == 40 && sizeof(coterie_entry) == 40 && sizeof(coterie_index) == 48 &&
              sizeof(coterie_index_progress) == 1'032);
static_assert(offsetof(coterie_member, tag_count) == 64 && offsetof(coterie_page, gap) == 32 &&
              offsetof(coterie_run, param_count) == 40 && offsetof(coterie_invalidation, verified) == 24 &&
              offsetof(coterie_delivery, error) == 80);

// After a pause, the snapshot could show no leader.
TEST_CASE("a membership watch from C", "[timing]") {
  two_languages w;
  const auto hear = [](void* user, int event, const coterie_member* const* members, std::size_t count) {
    if (event != COTERIE_MEMBER_SNAPSHOT && event != COTERIE_MEMBER_TAGS_CHANGED) return;
    std::string text;
    for (std::size_t i = 0; i < count; ++i) {
      const auto& m = *members[i];
      text += m.name;
      if (m.is_self != 0) text += " self";
      if (m.is_leader != 0 && m.role == COTERIE_ROLE_VOTER && m.state == COTERIE_STATE_ALIVE) text += " leads";
      for (std::size_t t = 0; t < m.tag_count; ++t) text += " " + shown(&m.tags[t]);
      text += ";";
    }
    static_cast<two_languages*>(user)->heard.put(text);
  };
  CHECK(coterie_node_watch_members(w.n, nullptr, nullptr, w.place()) == COTERIE_BAD_ARGUMENT);
  REQUIRE(coterie_node_watch_members(w.n, hear, &w, w.place()) == COTERIE_OK);
  CHECK(w.heard.take() == "a leads;c self zone=b;");
  w.other.n.set_tags({{"rack", "7"}});
  CHECK(w.heard.take() == "a leads rack=7;");
}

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
  REQUIRE(coterie_journal_follow(w.n, "j", 0, two_languages::hear, two_languages::hear_gap, &w, w.place()) ==
          COTERIE_OK);
  CHECK(w.heard.take() == "made=17");

  REQUIRE(coterie_listen(w.n, "news", two_languages::hear, &w, w.place()) == COTERIE_OK);
  const auto echo =
      w.other.n.messages().listen("old", [&](const auto& m) { w.other.n.messages().publish("news", m.body); });
  REQUIRE(coterie_publish(w.n, "old", "hello", 5) == COTERIE_OK);
  CHECK(w.heard.take() == "a=hello");
}

TEST_CASE("a subscriber in C learns of the messages that it was too slow for") {
  struct slow_subscriber {
    mailbox<bool> may_continue, gaps;
  } slow;
  two_languages w;
  const auto on_message = [](void* user, const coterie_item*) {
    auto& s = *static_cast<slow_subscriber*>(user);
    if (s.gaps.size() == 0) s.may_continue.take();
  };
  const auto on_gap = [](void* user) { static_cast<slow_subscriber*>(user)->gaps.put(true); };
  REQUIRE(coterie_listen_with_gaps(w.n, "news", on_message, on_gap, &slow, w.place()) == COTERIE_OK);
  CHECK(eventually([&] {
    for (int i = 0; i < 2'000; ++i) w.other.n.messages().publish("news", "m");
    w.other.n.messages().ask_all("nobody", "");  // This keeps the publisher from filling its send queue.
    slow.may_continue.put(true);
    return slow.gaps.size() > 0;
  }));
}

TEST_CASE("cache invalidations from and to C") {
  two_languages w;
  const auto hear = [](void* self, const coterie_invalidation* i) {
    static_cast<two_languages*>(self)->heard.put(std::to_string(i->scope) + std::string(i->name, i->size) +
                                                 (i->verified != 0 ? "" : " unverified"));
  };
  auto** const place = w.place();
  REQUIRE(coterie_cache_watch(w.n, "prices", 60'000, hear, &w, place) == COTERIE_OK);
  const auto* const watch = *place;
  CHECK(w.heard.take() == "0");
  CHECK(eventually([&] { return coterie_cache_is_fresh(watch) == 1; }));
  auto prices = w.other.n.caches().get<std::string, int>(
      "prices", [](const auto&) { return 1; }, patient_cache);
  prices.remove_tagged("sale");
  CHECK(w.heard.take() == "2sale");

  const std::string any("a\0\xff", 3);
  for (const auto& key : {any, std::string("kept")}) prices.get(key);
  succeeds(coterie_cache_invalidate_and_wait(w.n, "prices", COTERIE_CACHE_KEY, any.data(), any.size(), 60'000));
  CHECK(prices.keys() == std::vector<std::string>{"kept"});
  CHECK(w.heard.take() == "1" + any);
  REQUIRE(coterie_cache_invalidate(w.n, "prices", COTERIE_CACHE_ALL, nullptr, 0) == COTERIE_OK);
  CHECK(w.heard.take() == "0");
  CHECK(eventually([&] { return prices.keys().empty(); }));

  CHECK(coterie_cache_invalidate(w.n, "prices", 3, "k", 1) == COTERIE_BAD_ARGUMENT);
  CHECK(coterie_cache_invalidate(w.n, "prices", COTERIE_CACHE_KEY, nullptr, 1) == COTERIE_BAD_ARGUMENT);
  CHECK(end_of(coterie_cache_invalidate_and_wait(w.n, "prices", COTERIE_CACHE_TAG, "", 0, 1)) == COTERIE_BAD_NAME);
  CHECK(coterie_cache_watch(w.n, "prices", 499, hear, &w, w.place()) == COTERIE_BAD_ARGUMENT);
  CHECK(coterie_cache_is_fresh(nullptr) == 0);
  REQUIRE(coterie_node_close(std::exchange(w.n, nullptr)) == COTERIE_OK);
  CHECK(coterie_cache_is_fresh(watch) == 0);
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
  REQUIRE(coterie_campaign(w.n, "boss", lead, &w, w.place()) == COTERIE_OK);
  CHECK(w.heard.take() == "leads");
  CHECK(shown(coterie_call_item(succeeds(coterie_leader(w.n, "boss")).get(), 0)) == "c=");
  succeeds(coterie_node_passivate(w.n, 0));
  CHECK(w.heard.take() == "ends");
  coterie_subscription_free(std::exchange(w.subscriptions.back(), nullptr));
  succeeds(coterie_node_activate(w.n, 30'000));

  const auto work = [](void* self, const coterie_item* entry, const coterie_stop*, char* why) {
    two_languages::hear(self, entry);
    std::string_view("no such user").copy(why, 100);
    return static_cast<int>(entry->value[0] == 'a' ? COTERIE_DONE : COTERIE_REJECT);
  };
  REQUIRE(coterie_queue_work(w.n, "mail", 2, work, &w, w.place()) == COTERIE_OK);
  succeeds(coterie_queue_add(w.n, "mail", "to", "ann", 3, nullptr, "g", 0));
  succeeds(coterie_queue_add(w.n, "mail", "to", "bob", 3, nullptr, "g", 0));
  CHECK(w.heard.take() == "to=ann");
  CHECK(w.heard.take() == "to=bob");
  const auto queue = w.other.n.open_queue("mail");
  REQUIRE(eventually([&] { return !queue.dead_letters().empty(); }));
  CHECK(queue.dead_letters().at(0).error == "no such user");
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
  REQUIRE(coterie_journal_follow(
              w.n, "j", 0, once, [](void*, std::uint64_t) {}, &f, &s) == COTERIE_OK);
  f.own.put(s);
  CHECK(w.heard.take() == "t=1");
  REQUIRE(coterie_node_close(std::exchange(w.n, nullptr)) == COTERIE_OK);
  CHECK(w.heard.size() == 0);
}

TEST_CASE("a C function receives the log") {
  const c_options o(coterie_options_new());
  mailbox<std::string> lines;
  const auto log = [](void* to, const char* line) { static_cast<mailbox<std::string>*>(to)->put(line); };
  REQUIRE(coterie_options_on_log(o.get(), log, &lines) == COTERIE_OK);
  REQUIRE(coterie_options_set(o.get(), "bind", "127.0.0.1:0") == COTERIE_OK);
  REQUIRE(coterie_options_set(o.get(), "gossip-only", "true") == COTERIE_OK);
  REQUIRE(coterie_options_set(o.get(), "key-data", std::string(64, 'a').c_str()) == COTERIE_OK);
  coterie_node* started = nullptr;
  REQUIRE(coterie_node_start(o.get(), &started) == COTERIE_OK);
  const c_node n(started);
  CHECK(eventually([&] { return lines.size(); }, at_least(1)));
}

TEST_CASE("what is wrong is a code and a text in C") {
  const c_options o(coterie_options_new());
  CHECK((coterie_options_text(o.get(), "seed", "x") == COTERIE_BAD_ARGUMENT && is_told("'seed' is not known")));
  CHECK((coterie_options_text(o.get(), "log", "debug") == COTERIE_BAD_ARGUMENT && is_told("applies only to the CLI")));
  CHECK((coterie_options_text(o.get(), "session-ttl", "5") == COTERIE_BAD_ARGUMENT && is_told("is not a string")));
  CHECK((coterie_options_text(o.get(), "tag", "zone") == COTERIE_BAD_ARGUMENT && is_told("KEY=VALUE")));
  CHECK((coterie_options_number(o.get(), "data", 5) == COTERIE_BAD_ARGUMENT && is_told("is not a number")));
  CHECK((coterie_options_number(o.get(), "bootstrap", 2) == COTERIE_BAD_ARGUMENT && is_told("cannot be 2")));
  CHECK((coterie_options_set(o.get(), "max-voters", "4") == COTERIE_BAD_ARGUMENT && is_told("1, 3, 5 or 7, not 4")));
  CHECK(coterie_options_set(o.get(), "session-ttl", "1m30s") == COTERIE_OK);
  ::setenv("COTERIE_NODE_SEED", "a", 1);
  CHECK((coterie_options_read_environment(o.get()) == COTERIE_BAD_ARGUMENT && is_told("COTERIE_NODE_SEEDS?")));
  ::unsetenv("COTERIE_NODE_SEED");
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

TEST_CASE("a transaction from C is applied completely or not at all") {
  two_languages w;
  auto& kv = w.other.n.kv();
  for (const auto* key : {"old/1", "old/2", "gone", "kept"}) kv.put(key, "v");
  const c_txn t(coterie_txn_new());
  coterie_txn_if_revision(t.get(), "new", 0);
  coterie_txn_put(t.get(), "new", "x", 1, 0);
  coterie_txn_add(t.get(), "sum", 5, 0);
  coterie_txn_touch(t.get(), "kept", 3'600'000);
  coterie_txn_remove(t.get(), "gone");
  coterie_txn_remove_all(t.get(), "old/");
  const auto applied = succeeds(coterie_kv_commit(w.n, t.get()));
  REQUIRE(coterie_call_number(applied.get()) == 1);
  CHECK(coterie_call_item(applied.get(), 0)->number == kv.get("new").value().revision);
  CHECK(kv.list().entries.size() == 3);
  CHECK(kv.time_left("kept").has_value());
  CHECK(number_of(coterie_kv_commit(w.n, t.get())) == 0);

  const c_txn incomplete(coterie_txn_new());
  CHECK(coterie_txn_if_revision(incomplete.get(), nullptr, 0) == COTERIE_BAD_ARGUMENT);
  CHECK(coterie_txn_add(incomplete.get(), "sum", 1, 0) == COTERIE_OK);
  CHECK(end_of(coterie_kv_commit(w.n, incomplete.get())) == COTERIE_BAD_ARGUMENT);
  CHECK(end_of(coterie_kv_commit(w.n, nullptr)) == COTERIE_BAD_ARGUMENT);
  CHECK(kv.get("sum").value().value == "5");
}

TEST_CASE("fenced writes from C fail once the lock has another owner") {
  two_languages w;
  auto first = succeeds(coterie_lock(w.n, "l", -1));
  const auto fence = coterie_call_number(first.get());
  const c_txn t(coterie_txn_new());
  coterie_txn_fence(t.get(), "l", fence);
  coterie_txn_add(t.get(), "sum", 1, 0);
  const auto all_end_with = [&](int code, const char* value) {
    CHECK(end_of(coterie_kv_remove_fenced(w.n, "l", fence, "k")) == code);
    CHECK(end_of(coterie_kv_put_fenced(w.n, "l", fence, "k", value, 1, 0)) == code);
    CHECK(end_of(coterie_kv_put_fenced(w.n, "l", fence, "k", value, 1, 3'600'000)) == code);
    CHECK(end_of(coterie_journal_append_fenced(w.n, "l", fence, "j", "t", value, 1, nullptr)) == code);
    CHECK(end_of(coterie_kv_commit(w.n, t.get())) == code);
  };
  all_end_with(COTERIE_OK, "a");
  first.reset();
  const auto second = succeeds(coterie_lock(w.n, "l", -1));
  all_end_with(COTERIE_LOCK_LOST, "b");
  CHECK(w.other.n.kv().get("k").value().value == "a");
  CHECK(w.other.n.kv().get("sum").value().value == "1");
  CHECK(coterie_txn_fence(t.get(), "other", 1) == COTERIE_EXISTS);
}

TEST_CASE("job definitions from C") {
  two_languages w;
  const c_job j(coterie_job_new());
  CHECK(coterie_job_text(j.get(), "every", "1s") == COTERIE_BAD_ARGUMENT);
  CHECK((coterie_job_text(j.get(), "on_overlap", "never") == COTERIE_BAD_ARGUMENT && is_told("queue_one")));
  CHECK(coterie_job_number(j.get(), "retries", -1) == COTERIE_BAD_ARGUMENT);
  coterie_job_text(j.get(), "runner", "r");
  CHECK(end_of(coterie_job_schedule(w.n, "j", j.get(), 0)) == COTERIE_BAD_ARGUMENT);
  coterie_job_text(j.get(), "cron", "0 9 1 * 1");
  CHECK(end_of(coterie_job_schedule(w.n, "j", j.get(), 0)) == COTERIE_BAD_CRON);

  constexpr std::int64_t year_2100 = 4'102'444'800'000;
  coterie_job_number(j.get(), "begin", year_2100);
  coterie_job_text(j.get(), "cron", "1 0 * * *");
  coterie_job_text(j.get(), "on_overlap", "queue_one");
  coterie_job_text(j.get(), "param", "to=a=b");
  CHECK(number_of(coterie_job_schedule(w.n, "j", j.get(), 0)) == 1);
  coterie_job_number(j.get(), "retries", 3);
  CHECK(number_of(coterie_job_schedule(w.n, "j", j.get(), 0)) == 0);
  CHECK(number_of(coterie_job_schedule(w.n, "j", j.get(), 1)) == 1);
  const auto stored = w.other.n.jobs().details("j").value().config;
  CHECK(stored.retries == 3);
  CHECK(stored.on_overlap == coterie::overlap::queue_one);
  CHECK(std::get<std::string>(std::get<coterie::job_param>(stored.params.at("to"))) == "a=b");
  const auto listed = succeeds(coterie_job_list(w.n, nullptr));
  REQUIRE(coterie_call_count(listed.get()) == 1);
  CHECK(shown(coterie_call_item(listed.get(), 0)) == "j=r");
  CHECK(coterie_call_item(listed.get(), 0)->number == std::uint64_t{year_2100 + 60'000});

  CHECK(number_of(coterie_job_pause(w.n, "j")) == 1);
  CHECK(coterie_call_item(succeeds(coterie_job_list(w.n, "r")).get(), 0)->more == 1);
  CHECK(number_of(coterie_job_resume(w.n, "j")) == 1);
  CHECK(end_of(coterie_job_run_now(w.n, "j")) == COTERIE_NO_RUNNER);
  CHECK(number_of(coterie_job_unschedule(w.n, "j")) == 1);
  CHECK(end_of(coterie_job_pause(w.n, "j")) == COTERIE_NOT_FOUND);
}

TEST_CASE("a job's definition can be read and scheduled again in C") {
  using namespace std::chrono;
  two_languages w;
  CHECK(number_of(coterie_job_get(w.n, "j")) == 0);
  const coterie::wall_time begin = sys_days(2100y / 1 / 1);
  const coterie::job_config config{.runner = "r",
                                   .when = coterie::interval{1h, begin, {}, {December / 24, 2100y / 3 / 1}},
                                   .params = {{"n", coterie::job_param(1.0)}},
                                   .retries = 3};
  w.other.n.jobs().schedule_job("j", config, coterie::job_options{.tags = {{"disk", "big"}}, .keep = 1h});
  const auto read = succeeds(coterie_job_get(w.n, "j"));
  const c_job taken(coterie_call_take_job(read.get())), rebuilt(coterie_job_new());
  CHECK(coterie_call_take_job(read.get()) == nullptr);
  CHECK(number_of(coterie_job_schedule(w.n, "j", taken.get(), COTERIE_JOB_UPDATE)) == 0);

  for (std::size_t i = 0; const auto* item = coterie_call_item(read.get(), i); ++i)
    CHECK((item->more != 0 ? coterie_job_number(rebuilt.get(), item->name, static_cast<std::int64_t>(item->number))
                           : coterie_job_text(rebuilt.get(), item->name, item->value)) == COTERIE_OK);
  CHECK(number_of(coterie_job_schedule(w.n, "j", rebuilt.get(), COTERIE_JOB_UPDATE)) == 1);
  const auto stored = w.other.n.jobs().details("j").value();
  auto with_strings = config;
  with_strings.params["n"] = coterie::job_param(std::string("1"));
  CHECK(stored.config == with_strings);
  CHECK(stored.options == coterie::job_options{.tags = {{"disk", "big"}}, .keep = 1h});
}

TEST_CASE("job runners in C") {
  two_languages w;
  auto& jobs = w.other.n.jobs();
  coterie::job_config config{.runner = "r", .when = coterie::interval{std::chrono::hours(24)}};
  config.params["to"] = std::vector<coterie::job_param>{std::int64_t{7}, true};
  jobs.schedule_job("j", config);
  const auto is_runnable = [&] { return jobs.details("j").value().runnable; };
  const auto run_with = [&](auto runner) {
    REQUIRE(coterie_job_runner(w.n, "r", runner, &w, w.place()) == COTERIE_OK);
    REQUIRE(eventually(is_runnable));
    REQUIRE(number_of(coterie_job_run_now(w.n, "j")) == 1);
  };
  const auto reaches = [&](std::uint64_t outcome, const std::string& text) {
    return eventually([&] {
      const auto history = succeeds(coterie_job_history(w.n, "j", 1));
      const auto* last = coterie_call_item(history.get(), 0);
      return last != nullptr && last->more == outcome && shown(last).find(text) != std::string::npos;
    });
  };

  SECTION("a run receives its parameters and can be cancelled") {
    run_with([](void* self, const coterie_run* run, const coterie_stop* stop, char* message) -> int {
      auto& x = *static_cast<two_languages*>(self);
      std::string seen = run->job;
      for (std::size_t i = 0; i < run->param_count; ++i) seen += " " + shown(&run->params[i]);
      x.heard.put(seen + " " + std::to_string(coterie_node_close(x.n)));
      while (coterie_stop_requested(stop, 60'000) == 0) continue;
      std::string_view("halfway").copy(message, 255);
      return COTERIE_RUN_ABORTED;
    });
    CHECK(w.heard.take() == "j to=7 to=true 13");
    CHECK(reaches(COTERIE_RUN_IN_PROGRESS, "c="));
    CHECK(number_of(coterie_job_cancel(w.n, "j")) == 1);
    CHECK(reaches(COTERIE_RUN_ABORTED, "halfway"));
    CHECK(number_of(coterie_job_abandon(w.n, "j")) == 0);
  }
  SECTION("a runner that terminates its thread is unregistered") {
    run_with([](void*, const coterie_run*, const coterie_stop*, char*) -> int { ::pthread_exit(nullptr); });
    CHECK(reaches(COTERIE_RUN_LOST, "thread exited"));
    CHECK(eventually([&] { return !is_runnable(); }));
  }
}

TEST_CASE("directories and plugins from C") {
  const bool has_shared = GENERATE(false, true);
  const temporary_directory home;
  const auto data = home.path() / "data", shared = home.path() / "shared", jar = home.path() / "search.jar";
  const c_options o(coterie_options_new());
  CHECK(coterie_options_plugin(o.get(), "search", "1", jar.c_str()) == COTERIE_NOT_FOUND);
  std::ofstream(jar) << "abc";
  CHECK(coterie_options_plugin(o.get(), "search", "1", jar.c_str()) == COTERIE_OK);
  coterie_options_text(o.get(), "bind", "127.0.0.1:0");
  coterie_options_text(o.get(), "data", data.c_str());
  coterie_options_number(o.get(), "bootstrap", 1);
  if (has_shared) coterie_options_text(o.get(), "shared-home", shared.c_str());
  coterie_node* n = nullptr;
  REQUIRE(coterie_node_start(o.get(), &n) == COTERIE_OK);
  const c_node closer(n);
  const auto path_of = [&](int directory, int code = COTERIE_OK) {
    const char* path = "";
    REQUIRE(coterie_node_directory(n, directory, &path) == code);
    return path;
  };
  const char* first = path_of(COTERIE_DATA_DIRECTORY);
  CHECK((data / "tmp").string() == path_of(COTERIE_LOCAL_TMP));
  CHECK(std::filesystem::is_directory(data / "tmp"));
  CHECK(path_of(-1, COTERIE_BAD_ARGUMENT) == nullptr);
  if (has_shared) {
    CHECK(shared.string() == path_of(COTERIE_SHARED_HOME));
    CHECK((shared / "export").string() == path_of(COTERIE_SHARED_EXPORTS));
  } else {
    CHECK(path_of(COTERIE_SHARED_HOME, COTERIE_NO_SHARED_HOME) == nullptr);
    CHECK(path_of(COTERIE_SHARED_DATA, COTERIE_NO_SHARED_HOME) == nullptr);
  }
  CHECK(data.string() == first);
}
