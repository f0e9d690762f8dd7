// The time that single calls have (coterie::call_within), of whatever service.
#include <chrono>
#include <future>
#include <string>
#include <thread>

#include "hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

constexpr auto much_less_than_usual = 3s;  // than the setting `call-timeout`

template <class F>
auto time_of(F f) {
  const auto begun = std::chrono::steady_clock::now();
  f();
  return std::chrono::steady_clock::now() - begun;
}

}  // namespace

TEST_CASE("calls that wait for their turn end in time, and leave the turn to others") {
  hosts w(1);
  auto mine = w[0].locks().get("l");
  auto j = w[0].open_journal("j");
  j.append({"t", "m"});
  std::promise<void> begun, go;
  std::thread other([&, wait = go.get_future().share()] {
    auto m = w[0].locks().get("l");
    const std::scoped_lock lock(m);
    w[0].open_journal("j").process(1, [&](auto) {
      begun.set_value();
      wait.wait();
      return processed{};
    });
  });
  begun.get_future().wait();
  {
    const call_within outer(10min);
    {
      const call_within limit(150ms);
      const thrown lock([&] { mine.lock(); });
      CHECK(lock.code == errc::timeout);
      CHECK(lock.says("the timeout was 150 ms"));
      CHECK_FALSE(mine.held());
      const thrown turn([&] { j.process(1, [](auto) { return processed{}; }); });
      CHECK(turn.code == errc::timeout);
      CHECK(turn.says("150 ms"));
      CHECK_FALSE(mine.try_lock_for(1ms));  // has its own
    }
    go.set_value();
    mine.lock();  // the outer one counts again
    mine.unlock();
  }
  other.join();
  j.append({"t", "m"});
  CHECK(j.process(10, [](auto) { return processed{}; }) == 1);
}

TEST_CASE("without a majority calls of a thread fail as soon as it wants, and say when that was", "[timing]") {
  three_nodes w;
  for (const auto i : {1, 2}) w[static_cast<std::size_t>(i)].stop(0ms);
  auto& n = w[0];
  auto j = n.open_journal("j");
  auto m = n.locks().get("l");
  const call_within limit(200ms);
  CHECK(time_of([&] {
          const thrown e([&] { j.append({"t", "m"}); });
          CHECK((e.code == errc::no_quorum || e.code == errc::indeterminate || e.code == errc::timeout));
          CHECK(e.says("the timeout was 200 ms"));
        }) < much_less_than_usual);
  CHECK(time_of([&] {
          const thrown e([&] { n.locks().list(); });
          CHECK((e.code == errc::no_quorum || e.code == errc::timeout));
          CHECK(e.says("the timeout was 200 ms"));
        }) < much_less_than_usual);
  CHECK(time_of([&] {
          const thrown e([&] { m.lock(); });
          INFO(e.text);
          // Its request may have gone to a leader that was not known to be gone, or the session may have ended.
          CHECK((e.code == errc::no_quorum || e.code == errc::indeterminate || e.code == errc::timeout));
          CHECK_FALSE(m.held());
          CHECK(e.says("the timeout was 200 ms"));
        }) < much_less_than_usual);
}

TEST_CASE("other threads keep their time, and what the node does by itself is done") {
  hosts w(2);
  const call_within limit(1ms);
  for (int i = 0; i < 20; ++i) {
    mailbox<std::string> heard;
    const auto sub = w[0].messages().listen("c", [&](const message& m) { heard.put(m.body); });
    w[1].messages().publish("c", "x");
    CHECK(heard.take() == "x");
  }
  std::thread([&] {
    auto m = w[0].locks().get("l");
    m.lock();
    m.unlock();
  }).join();
}
