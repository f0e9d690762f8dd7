// Index feeds of C++ and C under faults: the index has all that its node has, or the feed's progress says otherwise.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include <pthread.h>

#include "contract/c_nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

/// An application's database and index. Both outlive a restart of its node.
struct faulty_index {
  std::mutex mutex;
  std::set<std::string> database, words;
  std::atomic<std::uint64_t> position = 0;
  std::atomic<bool> blocks = false, is_blocked = false, fails = false, crashes = false;

  bool add(const std::vector<std::string>& batch, std::uint64_t last) {
    is_blocked = blocks.load();
    eventually([&] { return !blocks; });
    is_blocked = false;
    if (fails) return false;
    const std::scoped_lock lock(mutex);
    words.insert(batch.begin(), batch.end());
    position = last;
    return true;
  }
  void rebuild(std::uint64_t at) {
    const std::scoped_lock lock(mutex);
    position = 0;
    words.clear();
    if (crashes.exchange(false)) ::pthread_exit(nullptr);
    words = database;
    position = at;
  }
  void save(const std::string& word) {
    const std::scoped_lock lock(mutex);
    database.insert(word);
  }
  bool is_complete() {
    const std::scoped_lock lock(mutex);
    return words == database;
  }
};

/// No wait outlasts this backoff, so only the return of the quorum can end it.
constexpr ms endless_backoff = 1h;

class cpp_indexer {
 public:
  cpp_indexer(const std::filesystem::path& home, const std::string& seed, faulty_index& index)
      : node_(start_node("indexer", home, {seed})),
        feed_(node_.open_journal("docs"),
              {.position = [&index] { return index.position.load(); },
               .add =
                   [&index](std::span<const journal_entry> entries) {
                     std::vector<std::string> batch;
                     for (const auto& e : entries) batch.push_back(e.message);
                     if (!index.add(batch, entries.back().id)) throw std::runtime_error("the database is away");
                   },
               .rebuild = [&index](const index_rebuild& r) { index.rebuild(r.position); }},
              {.first_pause = endless_backoff, .longest_pause = endless_backoff}) {}

  index_progress progress() const { return feed_.progress(); }
  bool is_ready() { return node_.wait_ready(0ms); }

 private:
  node node_;
  index_feed feed_;
};

class c_indexer {
 public:
  c_indexer(const std::filesystem::path& home, const std::string& seed, faulty_index& index)
      : log_(home / "indexer.log") {
    const c_options o(coterie_options_new());
    REQUIRE(coterie_options_text(o.get(), "name", "indexer") == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "bind", "127.0.0.1:0") == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "data", (home / "indexer").c_str()) == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "seeds", seed.c_str()) == COTERIE_OK);
    REQUIRE(coterie_options_number(o.get(), "drain-delay", 0) == COTERIE_OK);
    for (const auto* timer : {"session-ttl", "call-timeout"})
      REQUIRE(coterie_options_set(o.get(), timer, "60s") == COTERIE_OK);
    const auto write = [](void* file, const char* line) { (*static_cast<log_file*>(file))(line); };
    REQUIRE(coterie_options_on_log(o.get(), write, &log_) == COTERIE_OK);
    coterie_node* n = nullptr;
    REQUIRE(coterie_node_start(o.get(), &n) == COTERIE_OK);
    node_.reset(n);
    const coterie_index callbacks{position, add, rebuild, 0, endless_backoff.count(), endless_backoff.count()};
    coterie_index_feed* feed = nullptr;
    REQUIRE(coterie_index_feed_start(n, "docs", &callbacks, &index, &feed) == COTERIE_OK);
    feed_.reset(feed);
  }

  index_progress progress() const {
    coterie_index_progress p{};
    coterie_index_feed_progress(feed_.get(), &p);
    return {.state = static_cast<index_state>(p.state), .position = p.position, .behind = p.behind};
  }
  bool is_ready() { return number_of(coterie_node_wait_ready(node_.get(), 0)) == 1; }

 private:
  static int position(void* index, std::uint64_t* to, char*) {
    *to = static_cast<faulty_index*>(index)->position;
    return 0;
  }
  static int add(void* index, const coterie_entry* entries, std::size_t count, char*) {
    std::vector<std::string> batch;
    for (const auto& e : std::span(entries, count)) batch.emplace_back(e.message);
    return static_cast<faulty_index*>(index)->add(batch, entries[count - 1].id) ? 0 : 1;
  }
  static int rebuild(void* index, std::uint64_t at, const coterie_stop*, char*) {
    static_cast<faulty_index*>(index)->rebuild(at);
    return 0;
  }

  log_file log_;
  c_node node_;
  std::unique_ptr<coterie_index_feed, freed_by<coterie_index_feed_free>> feed_;
};

/// The indexer's node has no vote, so it lacks a quorum while the other node is down. Each step has `patience` (60 s),
/// except that a blocked feed must say so after 5 s.
template <class Indexer>
void take_index_through_faults() {
  using clock = std::chrono::steady_clock;
  one_node voter;
  const auto address = voter.n.address();
  faulty_index index;
  std::optional<Indexer> indexer;
  const auto restart = [&] { indexer.emplace(voter.home, address, index); };
  const auto change = [&](const std::string& word) {
    index.save(word);
    voter.n.open_journal("docs").append({"doc", word});
  };
  const auto state = [&] { return indexer->progress().state; };
  const auto catches_up = [&] {
    return eventually([&] { return index.is_complete() && state() == index_state::current; }) &&
           eventually([&] { return indexer->progress().behind; }, 0);
  };
  restart();
  change("first");
  REQUIRE(catches_up());
  REQUIRE(eventually([&] { return indexer->is_ready(); }));

  {
    INFO("a blocked callback");
    index.blocks = true;
    change("blocked");
    REQUIRE(eventually([&] { return index.is_blocked.load(); }));
    const auto delivered = clock::now();
    for (const auto* word : {"waits", "waits too"}) change(word);
    CHECK(eventually([&] { return indexer->progress().behind; }, 3));
    CHECK(eventually([&] { return clock::now() >= delivered + 5s; }));
    CHECK(state() == index_state::catching_up);
    index.blocks = false;
    REQUIRE(catches_up());
  }
  {
    INFO("a gap, and a crash during its rebuild");
    indexer.reset();
    change("expired");
    auto docs = voter.n.open_journal("docs");
    docs.set_retention(1s);
    REQUIRE(eventually([&] { return docs.size(); }, 0));
    docs.set_retention(1h);
    index.crashes = true;
    restart();
    REQUIRE(eventually(state, index_state::stopped));
    CHECK_FALSE(index.is_complete());
    restart();
    REQUIRE(catches_up());
  }
  {
    INFO("a partition");
    index.blocks = index.fails = true;
    change("interrupted");
    REQUIRE(eventually([&] { return index.is_blocked.load(); }));
    voter.n.stop();
    REQUIRE(eventually([&] { return !indexer->is_ready(); }));
    index.blocks = false;
    REQUIRE(eventually(state, index_state::retrying));
    CHECK(indexer->progress().behind == 1);
    index.fails = false;
    voter.n = start_node("a", voter.home, {}, {.bind = address});
    REQUIRE(catches_up());
  }
}

}  // namespace

TEST_CASE("a C++ index is complete or says otherwise after a blocked callback, a gap, a crash and a partition") {
  take_index_through_faults<cpp_indexer>();
}

TEST_CASE("a C index is complete or says otherwise after a blocked callback, a gap, a crash and a partition") {
  take_index_through_faults<c_indexer>();
}

TEST_CASE("a feed stays current during a burst of short batches") {
  one_node w;
  auto docs = w.n.open_journal("docs");
  std::atomic<std::uint64_t> position = 0;
  std::atomic<const index_feed*> watched = nullptr;
  std::atomic<bool> has_flapped = false;
  const auto add = [&](std::span<const journal_entry> entries) {
    if (const auto* f = watched.load(); f != nullptr && f->progress().state != index_state::current) has_flapped = true;
    position = entries.back().id;
  };
  const auto began = std::chrono::steady_clock::now();
  index_feed feed(docs, {[&] { return position.load(); }, add, [&](const auto& r) { position = r.position; }},
                  {.batch = 1});
  REQUIRE(feed.wait_current(patience));
  watched = &feed;
  docs.append(std::vector<journal_item>(5, {"doc", "burst"}));
  REQUIRE(feed.wait_current(patience));
  CHECK((!has_flapped || std::chrono::steady_clock::now() - began > 4s));
}

TEST_CASE("a node reports an add or position that has not returned for minutes, but no rebuild", "[.][hung_index]") {
  one_node w;
  std::atomic<bool> is_released = false;
  const auto hang = [&] { is_released.wait(false); };
  const auto first = w.n.open_journal("adds").append({"doc", "one"});
  w.n.open_journal("adds").append({"doc", "two"});
  const auto no_add = [](auto) {};
  const auto no_rebuild = [](const auto&) {};
  const auto no_position = [] { return std::uint64_t{0}; };
  const index_feed rebuilds(w.n.open_journal("rebuilds"), {no_position, no_add, [&](const auto&) { hang(); }});
  const index_feed asks(w.n.open_journal("asks"), {[&] { return hang(), no_position(); }, no_add, no_rebuild});
  const index_feed adds(w.n.open_journal("adds"), {[&] { return first; }, [&](auto) { hang(); }, no_rebuild});
  const auto release = [&](const void*) {
    is_released = true;
    is_released.notify_all();
  };
  std::unique_ptr<const void, decltype(release)> blocker(&w, release);
  const auto reported = [&] {
    std::set<std::string> callbacks;
    for (const auto& x : w.n.health().conditions())
      for (const auto* name : {"'add'", "'position'", "'rebuild'"})
        if (x.code() == "index_failing" && x.summary().find(name) != std::string::npos) callbacks.insert(name);
    return callbacks;
  };
  CHECK(eventually(reported, std::set<std::string>{"'add'", "'position'"}, 4min));
  blocker.reset();
  CHECK(eventually([&] { return reported().empty(); }));
}
