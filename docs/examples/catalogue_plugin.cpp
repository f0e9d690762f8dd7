// A plugin that uses a queue, an index, a cache, a job and a lock on its host's node, and a host that loads it twice.
// The C++ API reference shows this file on its main page. It exits with status 1 if the plugin does not work.
#include <coterie/coterie.hpp>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <iostream>
#include <mutex>
#include <random>
#include <set>
#include <span>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <tuple>
#include <utility>

using namespace std::chrono_literals;

namespace {

/// Removes a cache with its loader. A cache has no subscription, so it would otherwise outlive the plugin.
class cache_owner {
 public:
  /// Refuses a name that is in use, because the destructor would remove the cache of a plugin that is still running.
  cache_owner(coterie::cache_manager& caches, std::string name) : caches_(caches), name_(std::move(name)) {
    for (const auto& existing : caches.names())
      if (existing == name_) throw std::logic_error("destroy the running plugin before you create the next one");
  }
  cache_owner(const cache_owner&) = delete;
  cache_owner& operator=(const cache_owner&) = delete;
  ~cache_owner() {
    std::error_code ignored;  // A destructor must not throw, and the call fails in a forked child.
    caches_.remove(name_, ignored);
  }

 private:
  coterie::cache_manager& caches_;
  std::string name_;
};

class catalogue_plugin {
 public:
  explicit catalogue_plugin(coterie::node& node)
      : node_(node),
        titles_owner_(node.caches(), "catalogue.titles"),
        titles_(node.caches().get<std::string, std::string>("catalogue.titles",
                                                            [this](const std::string& id) { return load_title(id); },
                                                            {.max_entries = 10'000, .expire_after_write = 10min})),
        feed_(node.open_journal("catalogue.articles"), index_callbacks()) {
    const auto importer = [this](const coterie::queue_delivery& entry, const std::stop_token&,
                                 const coterie::progress&) { return import_article(entry); };
    worker_ = node.open_queue("catalogue.imports").work(importer, 4);
    runner_ = node.jobs().register_runner("catalogue.report", [this](const coterie::job_run&) { return report(); });
    // Every node may schedule the job. It is created once, and stays in the cluster while the plugin is reloaded.
    node.jobs().schedule_job("catalogue.report", {.runner = "catalogue.report", .when = coterie::interval{500ms}});
  }

 private:
  /// Handles a queue entry. The transaction completes it, so a second delivery cannot append the article again.
  coterie::work_result import_article(const coterie::queue_delivery& entry) {
    const auto& id = entry.key;
    const auto transaction = coterie::kv_transaction()
                                 .put("title/" + id, entry.message)
                                 .append_to_journal("catalogue.articles", {.type = "added", .message = id})
                                 .complete(entry);
    // Without if_revision(), the result is never empty. If this delivery has ended, commit() throws.
    std::ignore = node_.kv().commit(transaction);
    titles_.remove(id);  // Invalidates the title on all nodes, after the commit.
    return coterie::work_result::done();
  }

  std::string load_title(const std::string& id) const {
    const auto stored = node_.kv().get("title/" + id);
    return stored ? stored->value : "";
  }

  /// This index is kept in memory, so each load rebuilds it. It is rebuilt from the keys, because the journal retains
  /// only recent entries.
  coterie::index_functions index_callbacks() {
    const auto add = [this](std::span<const coterie::journal_entry> batch) {
      const std::scoped_lock lock(index_mutex_);
      for (const auto& entry : batch) index_.insert(entry.message);
      position_ = batch.back().id;
    };
    const auto rebuild = [this](const coterie::index_rebuild& request) {
      const std::string prefix = "title/";
      const auto titles = node_.kv().list(prefix);
      const std::scoped_lock lock(index_mutex_);
      index_.clear();
      for (const auto& title : titles.entries) index_.insert(title.key.substr(prefix.size()));
      position_ = request.position;
    };
    return {.position = [this] { return position_; }, .add = add, .rebuild = rebuild};
  }

  /// Runs the job. The write is fenced, so it fails if this node has lost the lock.
  coterie::job_result report() {
    auto mutex = node_.locks().get("catalogue.report");
    const std::scoped_lock lock(mutex);
    std::string text;
    for (const auto& id : indexed_ids()) text += *titles_.get(id) + ';';
    node_.kv().put("report", text, {.only_with = mutex.guard()});
    return coterie::job_result::success();
  }

  std::set<std::string> indexed_ids() const {
    const std::scoped_lock lock(index_mutex_);
    return index_;
  }

  // Members are destroyed from the last to the first. The cache's owner, the feed and the subscriptions wait for their
  // running callbacks, so each must follow everything that its callbacks use.
  coterie::node& node_;
  mutable std::mutex index_mutex_;
  std::set<std::string> index_;
  std::uint64_t position_ = 0;
  cache_owner titles_owner_;
  coterie::cache<std::string, std::string> titles_;
  coterie::index_feed feed_;
  coterie::subscription worker_, runner_;
};

/// Loads the plugin, imports an article, waits for the expected report, and unloads the plugin.
bool import_and_report(coterie::node& node, const coterie::queue_item& article, const std::string& expected) {
  const catalogue_plugin plugin(node);
  node.open_queue("catalogue.imports").add(article, coterie::add_options().attempts(3));
  for (const auto deadline = std::chrono::steady_clock::now() + 20s; std::chrono::steady_clock::now() < deadline;) {
    if (const auto report = node.kv().get("report"); report && report->value == expected) return true;
    std::this_thread::sleep_for(20ms);
  }
  return false;
}

}  // namespace

int main() {
  const auto data =
      std::filesystem::temp_directory_path() / ("coterie-plugin-" + std::to_string(std::random_device()()));
  coterie::node_settings settings;
  settings.set("bind", "127.0.0.1:0").set("data", data).set("bootstrap", "single");
  settings.on_log_message([](coterie::log_severity severity, const std::string& message) {
    if (severity >= coterie::log_severity::warning) std::cerr << to_string(severity) << ": " << message << '\n';
  });
  auto node = coterie::node::start(settings);
  const bool works = node.wait_ready(20s) && import_and_report(node, {.message = "Apple", .key = "a"}, "Apple;") &&
                     import_and_report(node, {.message = "Banana", .key = "b"}, "Apple;Banana;");
  node.stop();
  std::filesystem::remove_all(data);
  return works ? 0 : 1;
}
