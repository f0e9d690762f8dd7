// A search service with three identical nodes. Any node accepts documents and appends them to a journal, from which
// each node maintains its own index file. A lock ensures that one node at a time imports the catalogue. A scheduled job
// counts the documents. Titles are read from a database through a cache with cluster-wide invalidation.
//
// The example runs all nodes in one process and uses a map as the database; in production, each node would run on its
// own machine. It checks its results and exits with status 1 if a check fails.
#include <coterie/coterie.hpp>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <mutex>
#include <random>
#include <set>
#include <sstream>
#include <thread>
#include <vector>

using namespace std::chrono_literals;

namespace {

constexpr auto timeout = 20s;  // A generous timeout for busy machines. The example normally takes a second or two.

/// A stand-in for the service's external database.
class database {
 public:
  void set(const std::string& id, std::string title) {
    const std::scoped_lock lock(mutex_);
    titles_[id] = std::move(title);
  }
  std::string title(const std::string& id) const {
    const std::scoped_lock lock(mutex_);
    const auto it = titles_.find(id);
    return it == titles_.end() ? std::string() : it->second;
  }
  /// Returns true for the first import only. A caller with an outdated fencing token has lost the lock and is rejected.
  bool import_once(std::uint64_t fence) {
    const std::scoped_lock lock(mutex_);
    if (fence <= fence_) return false;
    fence_ = fence;
    return std::exchange(imported_, true) == false;
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::string> titles_;
  std::uint64_t fence_ = 0;
  bool imported_ = false;
};

/// An inverted index from words to documents. The index and its journal position are stored in the same file, so they
/// cannot diverge.
class search_index {
 public:
  explicit search_index(std::filesystem::path file) : file_(std::move(file)) {
    std::ifstream in(file_);
    in >> position_;
    for (std::string word, id; in >> word >> id;) documents_[word].insert(id);
  }

  std::set<std::string> find(const std::string& word) const {
    const std::scoped_lock lock(mutex_);
    const auto it = documents_.find(word);
    return it == documents_.end() ? std::set<std::string>() : it->second;
  }

  /// Returns the callbacks that coterie::index_feed uses to update this index.
  coterie::index_functions functions() {
    return {.position =
                [this] {
                  const std::scoped_lock lock(mutex_);
                  return position_;
                },
            .add =
                [this](std::span<const coterie::journal_entry> batch) {
                  const std::scoped_lock lock(mutex_);
                  for (const auto& e : batch) {
                    std::istringstream words(e.message);
                    for (std::string word; words >> word;) documents_[word].insert(e.type);
                  }
                  save(batch.back().id);
                },
            // The journal holds all documents, so the rebuild clears the index and lets the feed replay them. An
            // application that stores documents elsewhere would index them here and save index_rebuild::position.
            .rebuild =
                [this](const coterie::index_rebuild&) {
                  const std::scoped_lock lock(mutex_);
                  documents_.clear();
                  save(0);
                }};
  }

 private:
  /// Replaces the index file atomically.
  void save(std::uint64_t position) {
    auto next = file_;
    next += ".new";
    {
      std::ofstream out(next);
      out.exceptions(std::ios::failbit | std::ios::badbit);
      out << position << '\n';
      for (const auto& [word, ids] : documents_)
        for (const auto& id : ids) out << word << ' ' << id << '\n';
    }
    std::filesystem::rename(next, file_);
    position_ = position;
  }

  const std::filesystem::path file_;
  mutable std::mutex mutex_;
  std::uint64_t position_ = 0;
  std::map<std::string, std::set<std::string>> documents_;
};

/// Counts the job's runs on all nodes, by scheduled time.
struct job_log {
  std::mutex mutex;
  std::condition_variable changed;
  std::map<coterie::wall_time, int> runs;
};

class search_node {
 public:
  search_node(coterie::node n, database& db, job_log& log)
      : node_(std::move(n)),
        db_(db),
        documents_(node_.open_journal("search.documents")),
        index_(node_.data_directory() += ".index"),
        feed_(documents_, index_.functions()),
        titles_(node_.caches().get<std::string, std::string>("search.titles",
                                                             [&db](const std::string& id) { return db.title(id); },
                                                             {.max_entries = 10'000, .expire_after_access = 30min})) {
    counting_ = node_.jobs().register_runner("search.count",
                                             [this, &log](const coterie::job_run& run) { return count(run, log); });
  }

  coterie::node& node() { return node_; }

  /// Adds a document. It is durable on a quorum when this returns, and every node indexes it soon afterwards.
  void add(const std::string& id, const std::string& text) {
    documents_.append({.type = id, .message = text}, coterie::append_options().idempotency_key("doc-" + id));
  }

  std::set<std::string> find(const std::string& word) const { return index_.find(word); }
  coterie::index_feed& feed() { return feed_; }

  std::string title(const std::string& id) { return *titles_.get(id); }
  void rename(const std::string& id, const std::string& title) {
    db_.set(id, title);
    titles_.remove(id);  // Invalidate the title on all nodes, after the database commit.
  }

  /// Imports the catalogue. All nodes may call this concurrently, but only one performs the import.
  bool import_catalogue() {
    auto only_one = node_.locks().get("search.import");
    const std::scoped_lock lock(only_one);
    if (!db_.import_once(only_one.fence())) return false;
    for (int i = 0; i < 5 && !only_one.lost().stop_requested(); ++i)
      add("book" + std::to_string(i), "old book " + std::to_string(i));
    return true;
  }

 private:
  coterie::job_result count(const coterie::job_run& run, job_log& log) {
    {
      const std::scoped_lock lock(log.mutex);
      ++log.runs[run.scheduled];
    }
    log.changed.notify_all();
    return coterie::job_result::success(std::to_string(documents_.size()) + " documents");
  }

  coterie::node node_;
  database& db_;
  coterie::journal documents_;
  search_index index_;
  coterie::index_feed feed_;
  coterie::cache<std::string, std::string> titles_;
  coterie::subscription counting_;
};

int failures = 0;
void expect(bool ok, const std::string& what) {
  std::cout << (ok ? "  ok      " : "  FAILED  ") << what << std::endl;
  failures += !ok;
}

template <class F>
bool eventually(F f) {
  for (const auto until = std::chrono::steady_clock::now() + timeout; !f();) {
    if (std::chrono::steady_clock::now() > until) return false;
    std::this_thread::sleep_for(5ms);
  }
  return true;
}

coterie::node start(const std::filesystem::path& home, const std::string& name, const std::string& address,
                    const std::vector<std::string>& seeds) {
  coterie::node_settings settings;
  settings.set("name", name).set("cluster", "search").set("seeds", seeds).set("bind", address).set("data", home / name);
  settings.set("session-ttl", 60s).set("call-timeout", 60s);  // All three nodes share one machine, which may be busy.
  return coterie::node::start(settings);
}

void show(std::vector<std::unique_ptr<search_node>>& nodes, job_log& log) {
  std::cout << "documents from every node, an index on every node\n";
  nodes[0]->add("a1", "red apple");
  nodes[1]->add("b1", "green apple");
  nodes[2]->add("c1", "red herring");
  for (auto& n : nodes) {
    const auto& name = n->node().name();
    expect(eventually([&] { return n->find("red") == std::set<std::string>{"a1", "c1"}; }), name + " finds red things");
    expect(eventually([&] { return n->find("apple") == std::set<std::string>{"a1", "b1"}; }), name + " finds apples");
  }

  std::cout << "three imports at once, one is done\n";
  std::atomic<int> imports = 0;
  {
    std::vector<std::jthread> threads;
    for (auto& n : nodes) threads.emplace_back([&] { imports += n->import_catalogue(); });
  }
  expect(imports == 1, "one node imported");
  for (auto& n : nodes)
    expect(eventually([&] { return n->find("book").size() == 5; }), n->node().name() + " has the books");

  std::cout << "a title changes on one node, all forget the old one\n";
  for (auto& n : nodes) expect(n->title("a1") == "Apple", n->node().name() + " has the title");
  nodes[1]->rename("a1", "Apple, red");
  expect(nodes[1]->title("a1") == "Apple, red", "the node that changed it sees it at once");
  for (auto& n : nodes)
    expect(eventually([&] { return n->title("a1") == "Apple, red"; }), n->node().name() + " has the new title");

  std::cout << "a job for the whole cluster\n";
  int created = 0;
  for (auto& n : nodes)
    created +=
        n->node().jobs().schedule_job("search.count", {.runner = "search.count", .when = coterie::interval{200ms}});
  expect(created == 1, "scheduled by all, created once");
  {
    std::unique_lock lock(log.mutex);
    expect(log.changed.wait_for(lock, timeout, [&] { return log.runs.size() >= 5; }), "it has run five times");
  }
  nodes[2]->node().jobs().unschedule("search.count");
  const std::scoped_lock lock(log.mutex);
  expect(std::all_of(log.runs.begin(), log.runs.end(), [](const auto& r) { return r.second == 1; }),
         "each time on one node");
}

}  // namespace

int main() try {
  // Seeds must be known before the nodes start, so pick three random addresses from the loopback range 127.0.0.0/8.
  std::random_device random;
  const auto number = [&] { return std::to_string(random() % 250 + 1); };
  const auto net = "127." + number() + "." + number() + ".";
  const std::vector<std::string> seeds{net + "1", net + "2", net + "3"};
  const auto home = std::filesystem::temp_directory_path() / ("coterie-search-" + net);
  database db;
  db.set("a1", "Apple");
  job_log log;
  {
    std::vector<coterie::node> started;
    for (std::size_t i = 0; i < 3; ++i) started.push_back(start(home, {"abc"[i]}, seeds[i], seeds));
    std::vector<std::unique_ptr<search_node>> nodes;
    for (auto& n : started) {
      if (!n.wait_ready(timeout)) throw std::runtime_error(n.name() + " is not ready");
      nodes.push_back(std::make_unique<search_node>(std::move(n), db, log));
    }
    const auto all_here = [&] {
      return std::all_of(nodes.begin(), nodes.end(), [](auto& n) {
        const auto members = n->node().members();
        return std::ranges::count(members, coterie::member_state::alive, &coterie::member::typed_state) == 3;
      });
    };
    expect(eventually(all_here), "three nodes know each other");
    show(nodes, log);

    std::cout << "a node that was away goes on with the index that it had\n";
    nodes.pop_back();
    nodes[0]->add("d1", "late cherry");
    auto again = start(home, "c", seeds[2], seeds);
    if (!again.wait_ready(timeout)) throw std::runtime_error("c is not ready again");
    nodes.push_back(std::make_unique<search_node>(std::move(again), db, log));
    expect(nodes[2]->feed().wait_current(timeout), "c is up to date");
    expect(nodes[2]->find("cherry") == std::set<std::string>{"d1"}, "c finds what came meanwhile");
    expect(nodes[2]->find("red") == std::set<std::string>{"a1", "c1"}, "c finds what it had");
  }
  std::filesystem::remove_all(home);
  std::cout << (failures == 0 ? "all as promised" : "something is not as promised") << std::endl;
  return failures == 0 ? 0 : 1;
} catch (const std::exception& e) {
  std::cerr << "search_service: " << e.what() << std::endl;
  return 1;
}
