// A new node copies its search index from a peer instead of reading the whole database, and the journal supplies the
// changes since that copy. See docs/services/journals.md.
//
// The example runs both nodes in one process, and keeps the database and the indexes in memory. It checks its results
// and exits with status 1 if a check fails.
#include <coterie/coterie.hpp>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <mutex>
#include <random>
#include <set>
#include <span>
#include <stdexcept>
#include <string>
#include <utility>

using namespace std::chrono_literals;
namespace fs = std::filesystem;

namespace {

constexpr auto timeout = 60s;  // A generous timeout for busy machines.

/// A stand-in for the application's database.
class database {
 public:
  void insert(const std::string& page) {
    const std::scoped_lock lock(mutex_);
    pages_.insert(page);
  }
  /// In a real application, this is the slow step that a copy avoids.
  std::set<std::string> scan() {
    const std::scoped_lock lock(mutex_);
    ++scans;
    return pages_;
  }
  std::atomic<int> scans = 0;

 private:
  std::mutex mutex_;
  std::set<std::string> pages_;
};

/// An index and its journal position are always copied and replaced together.
struct page_index {
  std::uint64_t position = 0;
  std::set<std::string> pages;
};

class wiki {
 public:
  /// All nodes can read and write the directory `shared`.
  wiki(coterie::node& node, database& db, fs::path shared)
      : node_(node),
        db_(db),
        shared_(std::move(shared)),
        edits_(node.open_journal("wiki.edits")),
        feed_(edits_, {.position = [this] { return snapshot().position; },
                       .add = [this](auto batch) { add(batch); },
                       .rebuild = [this](const auto& request) { rebuild(request); }}),
        // Writing a copy takes long, so it must not occupy the node's callback thread.
        copies_(node.messages().answer(
            "wiki.index", [this](const auto&) { return write_copy(); }, node.bound_executor())) {}

  void save(const std::string& page) {
    db_.insert(page);  // The database comes first, so that a rebuild misses nothing.
    edits_.append({.type = "saved", .message = page});
  }

  std::set<std::string> indexed_pages() {
    if (!feed_.wait_current(timeout)) throw std::runtime_error("the index is not current: " + feed_.progress().error);
    return snapshot().pages;
  }

 private:
  page_index snapshot() {
    const std::scoped_lock lock(mutex_);
    return index_;
  }
  void install(page_index index) {
    const std::scoped_lock lock(mutex_);
    index_ = std::move(index);
  }
  void add(std::span<const coterie::journal_entry> batch) {
    const std::scoped_lock lock(mutex_);
    for (const auto& entry : batch) index_.pages.insert(entry.message);
    index_.position = batch.back().id;
  }

  /// Only the first rebuild tries a copy. If the feed refuses that copy, it calls this function again.
  void rebuild(const coterie::index_rebuild& request) {
    if (!std::exchange(has_tried_copy_, true)) {
      for (const auto& peer : node_.members()) {
        if (peer.name == node_.name()) continue;
        std::error_code refused;
        const auto file = node_.messages().ask(peer.name, "wiki.index", "", timeout, refused);
        if (!refused) return install(take_copy(shared_ / file));  // The copy keeps its own position.
      }
    }
    install({request.position, db_.scan()});
  }

  /// Writes this node's index to the shared directory, and returns the name of the file.
  std::string write_copy() {
    const auto state = feed_.progress().state;
    if (state != coterie::index_state::current && state != coterie::index_state::catching_up)
      throw std::runtime_error("this node has no usable index");
    const auto index = snapshot();
    auto file = "index-" + std::to_string(std::random_device()());
    std::ofstream out(shared_ / file);
    out.exceptions(std::ios::failbit | std::ios::badbit);
    out << index.position << '\n';
    for (const auto& page : index.pages) out << page << '\n';
    out.close();
    return file;
  }

  static page_index take_copy(const fs::path& file) {
    page_index index;
    std::ifstream in(file);
    in >> index.position >> std::ws;
    for (std::string page; std::getline(in, page);) index.pages.insert(page);
    if (!in.eof() || index.position == 0) throw std::runtime_error("cannot use the copy " + file.string());
    fs::remove(file);
    return index;
  }

  coterie::node& node_;
  database& db_;
  const fs::path shared_;
  std::mutex mutex_;
  page_index index_;
  bool has_tried_copy_ = false;
  coterie::journal edits_;
  // These two come last, because their callbacks use the members above.
  coterie::index_feed feed_;
  coterie::subscription copies_;
};

coterie::node start(const fs::path& data, const std::string& seed = "") {
  coterie::node_settings settings;
  settings.set("name", data.filename()).set("data", data).set("bind", "127.0.0.1:0");
  settings.set("session-ttl", 60s).set("call-timeout", 60s).set("drain-delay", 0s);
  seed.empty() ? settings.set("bootstrap", "single") : settings.set("seeds", seed);
  auto node = coterie::node::start(settings);
  if (!node.wait_ready(timeout)) throw std::runtime_error(node.name() + " is not ready");
  return node;
}

void expect(bool ok, const std::string& what) {
  if (!ok) throw std::runtime_error("expected that " + what);
  std::cout << what << '\n';
}

}  // namespace

int main() try {
  const auto root = fs::temp_directory_path() / ("coterie-wiki-" + std::to_string(std::random_device()()));
  {
    database db;
    db.insert("archive");  // The journal has no entry for this page.
    auto a = start(root / "a");
    wiki first(a, db, root);
    first.save("home");
    expect(first.indexed_pages().size() == 2 && db.scans == 1, "the first node builds its index from the database");

    auto b = start(root / "b", a.address());
    wiki second(b, db, root);
    expect(second.indexed_pages() == first.indexed_pages() && db.scans == 1, "the second node copies that index");
    first.save("news");
    expect(second.indexed_pages().contains("news"), "the copy receives later changes");
  }
  fs::remove_all(root);
} catch (const std::exception& e) {
  std::cerr << "index_from_peer: " << e.what() << '\n';
  return 1;
}
