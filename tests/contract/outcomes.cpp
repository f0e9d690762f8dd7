// What a call that did not succeed says of its effect: after errc::timeout and no_quorum there is none, and never will
// be; where there may be one it is indeterminate. For each kind of call that can take too long.
#include <atomic>
#include <future>
#include <map>
#include <string>
#include <thread>

#include "hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

bool is_unsure(std::error_code e) { return e == errc::indeterminate; }
bool was_not_done(std::error_code e) { return e == errc::timeout || e == errc::no_quorum; }

}  // namespace

TEST_CASE("changes that are said not to be done for lack of a majority are not there when it is back") {
  three_nodes w;
  auto& n = w[0];
  auto j = n.open_journal("j");
  n.kv().put("first", "v");  // it waits for the feature level of a new cluster
  std::vector<std::string> at;
  for (auto& x : w.list) at.push_back(x.address());
  for (const std::size_t i : {1, 2}) w[i].stop(0ms);

  // The first ones are sent before the node knows that nobody is there.
  std::map<std::string, std::error_code> put, appended, scheduled;
  CHECK(eventually([&] {
    const call_within limit(100ms);
    const auto name = "x" + std::to_string(put.size());
    put[name] = code_of([&] { n.kv().put(name, "v"); });
    appended[name] = code_of([&] { j.append({"t", name}); });
    scheduled[name] = code_of([&] { n.jobs().schedule_job(name, {.runner = "r", .when = interval{1h, {}}}); });
    return was_not_done(put[name]) && was_not_done(appended[name]) && was_not_done(scheduled[name]);
  }));
  for (const auto& outcomes : {put, appended, scheduled})
    for (const auto& [name, code] : outcomes) CHECK((is_unsure(code) || was_not_done(code)));
  std::error_code ec;
  CHECK_FALSE(j.wait_visible(1ms, ec));  // a read has no effect that could be unsure
  CHECK_FALSE(ec);

  for (const std::size_t i : {1, 2})
    w[i] = start_node({static_cast<char>('a' + i)}, w.home.path(), at, {.bind = at[i]});
  for (auto& x : w.list) REQUIRE(x.wait_ready(patience));
  n.kv().put("last", "v");  // what this node still had to say came before it
  REQUIRE(j.wait_visible(patience));
  for (const auto& [name, code] : put)
    if (was_not_done(code)) CHECK_FALSE(n.kv().get(name));
  for (const auto& [name, code] : scheduled)
    if (was_not_done(code)) CHECK_FALSE(n.jobs().details(name));
  for (const auto& e : j.read(0, 100).entries) CHECK(is_unsure(appended.at(e.message)));
}

TEST_CASE("a question whose function may have been called has an unknown outcome, whatever ends the waiting",
          "[timing]") {
  hosts w(2);
  std::promise<void> go;
  std::atomic<int> called = 0;
  const auto slow = [&, wait = go.get_future().share()](const message&) {
    ++called;
    wait.wait();
    return std::string("done");
  };
  std::vector<std::thread> own;  // as a host's executor
  const auto run = [&](std::function<void()> f) { own.emplace_back(std::move(f)); };
  auto& m = w[0].messages();
  const auto one = w[1].messages().answer("one", slow, run);
  const thrown late([&] { m.ask("b", "one", "", 200ms); });
  CHECK(is_unsure(late.code));
  CHECK(late.says("no answer within 200 ms"));
  REQUIRE(eventually([&] { return called.load(); }, 1));

  auto two = w[1].messages().answer("two", slow, run);
  std::thread ends([&] {
    eventually([&] { return called.load(); }, 2);
    two = {};  // waits for the function
  });
  CHECK(is_unsure(code_of([&] { m.ask("b", "two", "", patience); })));
  go.set_value();
  ends.join();
  CHECK(code_of([&] { m.ask("b", "two", "", patience); }) == errc::not_found);
  for (auto& t : own) t.join();
}

TEST_CASE("an invalidation that is not confirmed in time goes on") {
  hosts w(2);
  const auto load = [](int k) { return k; };
  auto here = w[0].caches().get<int, int>("c", load, {.max_entries = 9});
  auto there = w[1].caches().get<int, int>("c", load, {.max_entries = 9});
  CHECK(eventually([&] {  // the other node may be quicker than this thread
    there.get(1);
    std::error_code ec;
    here.invalidate_and_wait(1, 0ms, ec);
    return is_unsure(ec);
  }));
  CHECK(eventually([&] { return !there.contains(1); }));
}

TEST_CASE("a node that is not seen to leave in time may leave yet", "[timing]") {
  hosts w(2);
  std::error_code ec;
  w[1].leave(0ms, ec);
  CHECK((!ec || is_unsure(ec)));
  CHECK(eventually([&] { return w[1].state(); }, node_state::left));
}
