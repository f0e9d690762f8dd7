// What hosts make of journals: their own indexes (coterie/index_feed.hpp), consumers, and entries as they come, in
// clusters of 1, 3 and 5 nodes.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include <pthread.h>

#include "catch.hpp"
#include "coterie/backup.hpp"
#include "unit/api/nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

struct cluster {
  temporary_directory home;
  std::vector<node> nodes;
  explicit cluster(std::size_t size) {
    while (nodes.size() < size) {
      const auto seeds = nodes.empty() ? std::vector<std::string>{} : std::vector{nodes[0].address()};
      nodes.push_back(start_node({static_cast<char>('a' + nodes.size())}, home, seeds));
      REQUIRE(nodes.back().wait_ready(patience));
    }
  }
  node& last() { return nodes.back(); }
};

/// An index as hosts have one: messages, and the position with them. Beside it the host's own data, of which it can be
/// made anew.
class host_index {
 public:
  index_functions functions() {
    return {.position =
                [this] {
                  const std::scoped_lock lock(mutex_);
                  return position_;
                },
            .add =
                [this](std::span<const journal_entry> list) {
                  const std::scoped_lock lock(mutex_);
                  if (fails > 0 && fails-- > 0) throw std::runtime_error("the index is locked");
                  if (position_ != 0 && fails_midway.exchange(false)) throw std::runtime_error("the disk is full");
                  for (const auto& e : list) {
                    if (e.id <= position_) out_of_order = true;
                    words_.insert(e.message);
                  }
                  position_ = list.back().id;
                },
            .rebuild =
                [this](const index_rebuild& r) {
                  r.progress(1, 2);
                  const std::scoped_lock lock(mutex_);
                  ++rebuilds;
                  if (breaks > 0 && breaks-- > 0) throw std::runtime_error("the data is away");
                  words_ = data_;
                  position_ = keeps_data ? r.position : 0;
                  r.progress(2, 2);
                }};
  }
  std::set<std::string> words() const {
    const std::scoped_lock lock(mutex_);
    return words_;
  }

  /// Before its entry is in the journal.
  void keep(const std::string& word) {
    const std::scoped_lock lock(mutex_);
    data_.insert(word);
  }

  bool keeps_data = false;
  std::atomic<int> rebuilds = 0, fails = 0, breaks = 0;
  std::atomic<bool> out_of_order = false, fails_midway = false;

 private:
  mutable std::mutex mutex_;
  std::uint64_t position_ = 0;
  std::set<std::string> words_, data_;
};

constexpr index_feed_options quick{.batch = 3, .first_pause = 1ms, .longest_pause = 4ms};

}  // namespace

TEST_CASE("every node's index has all that was acknowledged, and goes on from its own position after a restart") {
  cluster c(GENERATE(as<std::size_t>(), 1, 3, 5));
  std::vector<host_index> indexes(c.nodes.size());
  std::set<std::string> all;
  const auto add = [&](node& n, const std::string& word) {
    n.open_journal("docs").append({"doc", word});
    all.insert(word);
  };
  {
    std::vector<index_feed> feeds;
    for (std::size_t i = 0; i < c.nodes.size(); ++i)
      feeds.emplace_back(c.nodes[i].open_journal("docs"), indexes[i].functions(), quick);
    for (int i = 0; i < 10; ++i)
      for (auto& n : c.nodes) add(n, n.name() + std::to_string(i));
    for (std::size_t i = 0; i < feeds.size(); ++i) {
      REQUIRE(feeds[i].wait_current(patience));
      CHECK(indexes[i].words() == all);
      const auto p = feeds[i].progress();
      CHECK((p.state == index_state::current && p.behind == 0 && p.error.empty()));
    }
  }
  add(c.nodes[0], "while nobody fed");
  auto& index = indexes.back();
  CHECK_FALSE(index.words() == all);
  c.last().stop();
  const auto name = c.last().name();
  const auto seeds = c.nodes.size() == 1 ? std::vector<std::string>{} : std::vector{c.nodes[0].address()};
  c.nodes.pop_back();
  c.nodes.push_back(start_node(name, c.home, seeds));
  index_feed feed(c.last().open_journal("docs"), index.functions(), quick);  // before the node is ready
  CHECK(eventually([&] { return index.words(); }, all));
  CHECK(index.rebuilds == 1);
  CHECK_FALSE(index.out_of_order);
}

TEST_CASE("a feed whose callback terminates its thread stops") {
  one_node w;
  const index_feed feed(w.n.open_journal("docs"), {.position = []() -> std::uint64_t { ::pthread_exit(nullptr); },
                                                   .add = [](auto) {},
                                                   .rebuild = [](const auto&) {}});
  REQUIRE(eventually([&] { return feed.progress().state == index_state::stopped; }));
  CHECK(feed.progress().error == "the feed's thread exited inside a callback");
}

TEST_CASE("an index that has what a restore took back is made anew") {
  temporary_directory home;
  const std::filesystem::path at = home;
  host_index index;
  const auto add_at = [&](const std::string& name, std::initializer_list<const char*> words) {
    auto n = start_node(name, home, {});
    REQUIRE(n.wait_ready(patience));
    for (const auto* word : words) n.open_journal("docs").append({"doc", word});
    index_feed feed(n.open_journal("docs"), index.functions(), quick);
    REQUIRE(feed.wait_current(patience));
  };
  add_at("a", {"kept", "for", "several", "batches"});
  std::filesystem::copy(at / "a", at / "copy", std::filesystem::copy_options::recursive);
  add_at("a", {"lost"});
  recover_from_home(at / "copy", {.local_home = at / "b", .name = "b", .advertise = "127.0.0.1"});
  index.fails_midway = true;
  add_at("b", {"new", "newer"});
  CHECK_FALSE(index.fails_midway);
  CHECK(index.rebuilds == 2);
  CHECK(index.words() == std::set<std::string>{"kept", "for", "several", "batches", "new", "newer"});
}

TEST_CASE("an index is rebuilt once after a recovery that lost entries it never saw, and in a new cluster") {
  temporary_directory home;
  const std::filesystem::path at = home;
  host_index index;
  index.keeps_data = true;
  std::set<std::string> all;
  const auto run = [&](const std::string& name, std::initializer_list<const char*> words) {
    auto n = start_node(name, home, {});
    REQUIRE(n.wait_ready(patience));
    for (const auto* word : words) {
      index.keep(word);
      all.insert(word);
      n.open_journal("docs").append({"doc", word});
    }
    index_feed feed(n.open_journal("docs"), index.functions(), quick);
    REQUIRE(feed.wait_current(patience));
    CHECK(index.words() == all);
  };
  run("a", {"first"});
  index.keep("lost");
  all.insert("lost");
  recover_from_home(at / "a", {.local_home = at / "b", .name = "b", .advertise = "127.0.0.1"});
  run("b", {});
  run("b", {"recovered"});
  CHECK(index.rebuilds == 2);
  run("c", {"one", "two", "three"});
  CHECK(index.rebuilds == 3);
}

TEST_CASE("an index is made anew where the journal does not reach back to it, and when the host wants it") {
  cluster c(GENERATE(as<std::size_t>(), 1, 3));
  auto journal = c.nodes[0].open_journal("docs");
  host_index index;
  index.keeps_data = true;
  index.keep("old");
  const auto add = [&](const std::string& word) {
    index.keep(word);
    journal.append({"doc", word});
  };
  {
    index_feed feed(journal, index.functions(), quick);
    REQUIRE(feed.wait_current(patience));
    CHECK(index.words() == std::set<std::string>{"old"});
    add("one");
    REQUIRE(feed.wait_current(patience));
    CHECK(index.words() == std::set<std::string>{"old", "one"});
    CHECK(index.rebuilds == 1);
    index.breaks = 2;
    feed.rebuild();
    REQUIRE(feed.wait_current(patience));
    CHECK(index.rebuilds == 4);
    CHECK(feed.progress().done == 2);
    CHECK(feed.progress().failures == 0);
  }
  add("two");
  journal.set_retention(1s);
  REQUIRE(eventually([&] { return journal.size(); }, 0));
  index_feed feed(journal, index.functions(), quick);
  REQUIRE(feed.wait_current(patience));
  CHECK(index.rebuilds == 5);
  add("three");
  REQUIRE(feed.wait_current(patience));
  CHECK(index.words() == std::set<std::string>{"old", "one", "two", "three"});
}

TEST_CASE("an index of an empty journal is rebuilt if the first entries expire before it has read them") {
  cluster c(1);
  auto journal = c.nodes[0].open_journal("docs");
  host_index index;
  index.keeps_data = true;
  auto functions = index.functions();
  functions.rebuild = [&, rebuild = functions.rebuild](const index_rebuild& r) {
    rebuild(r);
    if (index.rebuilds > 1) return;
    index.keep("missed");
    journal.append({"doc", "missed"});
    journal.set_retention(1s);
    eventually([&] { return journal.size(); }, 0);
  };
  index_feed feed(journal, functions, quick);
  CHECK(eventually([&] { return index.words().contains("missed"); }));
}

TEST_CASE("a copy from before the retention or a recovery is refused, and the feed backs off") {
  const bool is_recovered = GENERATE(false, true);
  one_node w;
  const std::filesystem::path at = w.home;
  auto docs = w.n.open_journal("docs");
  const auto copied = docs.append({.message = "copied"});
  if (is_recovered) {
    w.n.stop();
    recover_from_home(at / "a", {.local_home = at / "b", .name = "b", .advertise = "127.0.0.1"});
    w.n = start_node("b", at, {});
    REQUIRE(w.n.wait_ready(patience));
    docs = w.n.open_journal("docs");
  } else {
    docs.append({.message = "expired"});
    docs.set_retention(1s);
    REQUIRE(eventually([&] { return docs.size(); }, 0));
  }
  std::atomic<std::uint64_t> position = 0, rebuilds = 0;
  index_feed feed(docs,
                  {.position = [&] { return position.load(); },
                   .add = [](auto) {},
                   .rebuild = [&](const index_rebuild& r) { position = ++rebuilds == 1 ? copied : r.position; }},
                  {.first_pause = ms::max(), .longest_pause = ms::max()});
  REQUIRE(eventually([&] { return feed.progress().error.starts_with("the rebuilt index already has a gap"); }));
  CHECK_FALSE(feed.wait_current(50ms));
  CHECK(rebuilds == 1);
  feed.rebuild();
  CHECK(feed.wait_current(patience));
  CHECK(rebuilds == 2);
}

TEST_CASE("all nodes warn of an index that keeps failing, until it recovers or its feed stops") {
  cluster c(2);
  const auto warns_of = [](const node& n, const std::string& journal) {
    return std::ranges::any_of(n.health().conditions(), [&](const health_condition& x) {
      return x.code() == "index_failing" && x.severity() == health_severity::warning &&
             x.subjects() == std::vector<std::string>{"b"} && x.summary().find(journal) != std::string::npos;
    });
  };
  host_index docs, users;
  docs.breaks = users.breaks = 1'000'000;
  const index_feed recovers(c.last().open_journal("docs"), docs.functions(), quick);
  index_feed stops(c.last().open_journal("users"), users.functions(), quick);
  REQUIRE(eventually([&] { return warns_of(c.last(), "docs") && warns_of(c.last(), "users"); }));
  docs.breaks = 0;
  for (const auto& n : c.nodes) CHECK(eventually([&] { return !warns_of(n, "docs") && warns_of(n, "users"); }));
  stops.stop();
  for (const auto& n : c.nodes) CHECK(eventually([&] { return !warns_of(n, "users"); }));
}

TEST_CASE("what the host's functions throw is told and tried again, and a feed ends with its node or by itself") {
  auto w = std::make_unique<one_node>();
  auto journal = w->n.open_journal("docs");
  host_index index;
  const index_functions none{};
  CHECK(code_of([&] { std::ignore = index_feed(journal, none); }) == errc::bad_argument);
  std::error_code ec;
  CHECK(index_feed(journal, index.functions(), {.batch = 0}, ec).progress().state == index_state::stopped);
  CHECK(ec == errc::bad_argument);
  index.fails = 1'000'000;
  index_feed feed(journal, index.functions(), {.first_pause = 1ms, .longest_pause = 100ms});
  journal.append({"doc", "one"});
  CHECK(eventually([&] { return feed.progress().error; }, "the index is locked"));
  CHECK(eventually([&] { return feed.progress().failures; }, at_least(3)));
  index.fails = 0;
  REQUIRE(feed.wait_current(patience));
  CHECK(index.words() == std::set<std::string>{"one"});
  CHECK(feed.progress().error.empty());

  host_index other;
  other.fails = 1'000'000;
  index_feed waits(journal, other.functions(), {.first_pause = 1h, .longest_pause = 1h});
  CHECK(eventually([&] { return waits.progress().state; }, index_state::retrying));
  CHECK_FALSE(waits.wait_current(1ms));
  waits.stop();  // at once
  waits.stop();
  CHECK(waits.progress().state == index_state::stopped);
  CHECK(code_of([&] { std::ignore = waits.wait_current(1s); }) == errc::closed);
  journal.append({"doc", "two"});
  REQUIRE(feed.wait_current(patience));
  CHECK(other.words().empty());

  w.reset();
  CHECK(eventually([&] { return feed.progress().state; }, index_state::stopped));
  CHECK_FALSE(feed.progress().error.empty());
  CHECK(code_of([&] { std::ignore = feed.wait_current(1s); }) == errc::closed);
}

TEST_CASE("a feed may be ended inside its own function, which may use the node") {
  one_node w;
  auto journal = w.n.open_journal("docs");
  const auto first = journal.append({"doc", "zero"});
  mailbox<std::string> said;
  std::unique_ptr<index_feed> feed;
  std::promise<void> made;
  const auto add = [&](std::span<const journal_entry> list) {
    made.get_future().wait();
    said.put(list.front().message + std::to_string(journal.size()));
    if (code_of([&] { std::ignore = feed->wait_current(1s); }) == errc::in_callback) said.put("refused");
    feed->stop();
    said.put("ended");
  };
  feed = std::make_unique<index_feed>(journal, index_functions{[&] { return first; }, add, [](const index_rebuild&) {}},
                                      quick);
  journal.append({"doc", "one"});
  made.set_value();
  for (const auto* word : {"one2", "refused", "ended"}) CHECK(said.take() == word);
  feed.reset();
  journal.append({"doc", "two"});
  CHECK(said.size() == 0);
}

TEST_CASE("consumers of a host have their own places, and longer messages pass as soon as they are allowed") {
  cluster c(GENERATE(as<std::size_t>(), 1, 3, 5));
  auto docs = c.nodes[0].open_journal("docs");
  const std::string text(200'000, 'x');
  for (auto& n : c.nodes) CHECK(code_of([&] { n.open_journal("docs").append({"doc", text}); }) == errc::limit);
  docs.set_max_message_length(200'000);
  for (auto& n : c.nodes) n.open_journal("docs").append({"doc", text});
  CHECK(code_of([&] { docs.append({"doc", text + "x"}); }) == errc::limit);
  CHECK(code_of([&] { docs.set_max_message_length(2'000'000); }) == errc::bad_argument);
  std::error_code ec;
  docs.set_max_message_length(1, ec);
  CHECK(ec == errc::bad_argument);

  auto here = c.last().open_journal("docs");
  REQUIRE(here.wait_visible(patience));
  const auto size = c.nodes.size();
  auto search = here.consumer("search"), mail = here.consumer("mail");
  CHECK(search.consumer_name() == "search");
  CHECK(code_of([&] { std::ignore = here.consumer("Search"); }) == errc::bad_name);
  std::ignore = here.consumer("", ec);
  CHECK(ec == errc::bad_name);
  // One inside the other: they don't wait for one another.
  std::size_t inner = 0;
  const auto outer = search.process(100, [&](auto) {
    inner = mail.process(1, [&](auto batch) {
      CHECK(batch.front().message == text);
      return processed::all();
    });
    CHECK(code_of([&] { search.process(1, [](auto) { return processed::all(); }); }) == errc::in_callback);
    return processed::all();
  });
  CHECK((outer == size && inner == 1));
  CHECK((search.count() == 0 && mail.count() == size - 1 && here.count() == size));
  CHECK(mail.peek(10).size() == size - 1);
  CHECK(here.consumers() == std::vector<std::string>{"mail", "search"});
  here.remove_consumer("mail");
  CHECK(mail.cursor() == 0);
  here.remove_consumer("mail", ec);
  CHECK(ec == errc::not_found);
  mail.reset();
  CHECK(mail.count() == 0);
}

TEST_CASE("a host follows a journal from a position, or from now on, whatever its function throws") {
  cluster c(GENERATE(as<std::size_t>(), 1, 3, 5));
  auto first = c.nodes[0].open_journal("news");
  auto here = c.last().open_journal("news");
  const auto start = first.append({"t", "0"});
  REQUIRE(here.wait_visible(patience));
  mailbox<std::string> all, late, behind;
  const auto into = [](mailbox<std::string>& to) {
    return [&to](const journal_page& p) {
      for (const auto& e : p.entries) to.put(e.message);
      throw std::runtime_error("of the host");
    };
  };
  const auto one = here.follow(0, into(all));
  auto two = here.follow(journal::from_now, into(late));
  const auto three = here.follow(start, into(behind));
  for (int i = 1; i <= 300; ++i) first.append({"t", std::to_string(i)});
  for (int i = 0; i <= 300; ++i) CHECK(all.take() == std::to_string(i));
  for (int i = 1; i <= 300; ++i) CHECK((late.take() == std::to_string(i) && behind.take() == std::to_string(i)));
  two = {};
  first.append({"t", "end"});
  CHECK((all.take() == "end" && behind.take() == "end"));
  CHECK(late.size() == 0);
  const auto page = here.read(start, 10);
  CHECK((page.entries.size() == 10 && page.next == page.entries.back().id && page.behind == 291 && !page.gap));
  std::error_code ec;
  std::ignore = here.read(0, 0, ec);
  CHECK(ec == errc::limit);
}

TEST_CASE("an index that can't take entries says how many it lacks") {
  cluster c(1);
  host_index index;
  const auto docs = c.last().open_journal("docs");
  index_feed feed(docs, index.functions(), quick);
  REQUIRE(feed.wait_current(patience));
  index.fails = 1'000'000;
  for (int i = 0; i < 20; ++i) c.last().open_journal("docs").append({"doc", std::to_string(i)});
  CHECK(eventually([&] { return feed.progress().behind; }, 20));
  index.fails = 0;
  REQUIRE(feed.wait_current(patience));
  CHECK(feed.progress().behind == 0);
}
