// Stores a web shop's sessions in the key-value store, so that any node can serve any user. Idle sessions expire, a
// user can be logged out on all devices, and login attempts are rate-limited.
//
// The example runs three nodes in one process; in production, each would run on its own machine. It checks its results
// and exits with status 1 if a check fails.
#include <coterie/coterie.hpp>

#include <filesystem>
#include <future>
#include <iostream>
#include <random>
#include <stdexcept>
#include <vector>

using namespace std::chrono_literals;

namespace {

/// Returns a random token. A real shop must use a cryptographically secure generator.
std::string new_token() {
  std::random_device random;
  std::string token;
  while (token.size() < 32) token += "0123456789abcdef"[random() % 16];
  return token;
}

/// Session ids have the form USER/TOKEN, so a user's sessions share a key prefix. User names must not contain a slash.
class session_store {
 public:
  session_store(coterie::node& n, coterie::ms idle) : kv_(n.kv()), idle_(idle) {}

  /// Returns a new session id, or nullopt if the password is wrong or the user exceeded three attempts in ten minutes.
  std::optional<std::string> log_in(const std::string& user, bool password_is_right) {
    if (kv_.add("tries/" + user, 1, 10min) > 3 || !password_is_right) return std::nullopt;
    auto id = user + "/" + new_token();
    const auto both = coterie::kv_transaction().put("session/" + id, "", idle_).remove("tries/" + user);
    return kv_.commit(both) ? std::optional(id) : std::nullopt;
  }
  /// Renews the session's TTL and returns its basket, or nullopt if the session has expired.
  std::optional<std::string> use(const std::string& id) {
    const auto now = kv_.touch("session/" + id, idle_) ? kv_.get("session/" + id) : std::nullopt;
    return now ? std::optional(now->value) : std::nullopt;
  }
  /// Adds an item with compare-and-set, so that concurrent updates are not lost and an expired session is not
  /// recreated.
  bool add_to_basket(const std::string& id, const std::string& item) {
    while (const auto now = kv_.get("session/" + id))
      if (kv_.commit(
              coterie::kv_transaction().if_revision(now->key, now->revision).put(now->key, now->value + item, idle_)))
        return true;
    return false;
  }
  std::uint64_t log_out_everywhere(const std::string& user) { return kv_.remove_all("session/" + user + "/"); }

 private:
  coterie::kv_store& kv_;
  coterie::ms idle_;
};

void expect(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error("not as promised: " + what);
  std::cout << what << '\n';
}

std::vector<coterie::node> start_nodes(const std::filesystem::path& home) {
  std::vector<coterie::node> nodes;
  for (const auto* name : {"a", "b", "c"}) {
    coterie::node_settings settings;
    settings.set("name", name).set("bind", "127.0.0.1:0").set("data", home / name);
    settings.set("session-ttl", 60s).set("call-timeout", 60s);  // All three nodes share one machine, which may be busy.
    if (nodes.empty())
      settings.set("bootstrap", "single");
    else
      settings.set("seeds", nodes.front().address());
    nodes.push_back(coterie::node::start(settings));
    expect(nodes.back().wait_ready(30s), std::string("node ") + name + " is ready");
  }
  return nodes;
}

void show(std::vector<coterie::node> nodes) {
  session_store a(nodes[0], 30min), b(nodes[1], 30min), c(nodes[2], 30min);
  const auto laptop = a.log_in("ann", true).value(), phone = b.log_in("ann", true).value();
  auto other_tab = std::async(std::launch::async, [&] { return b.add_to_basket(laptop, "tea;"); });
  expect(c.add_to_basket(laptop, "cup;") && other_tab.get(), "two nodes fill one basket at once");
  expect(a.use(laptop).value().size() == 8, "and a third finds both in it");
  expect(c.log_out_everywhere("ann") == 2 && !a.use(phone), "a user is logged out on all devices");

  for (auto* node : {&a, &b, &c}) std::ignore = node->log_in("bob", false);
  expect(!a.log_in("bob", true), "tries are counted over all nodes");

  std::promise<std::string> ended;
  const auto watch = nodes[2].kv().watch_all("session/", {}, [&](const coterie::kv_change& change) {
    if (change.what == coterie::kv_change::kind::ended) ended.set_value(change.key);
  });
  const auto brief = session_store(nodes[0], 200ms).log_in("eve", true).value();
  expect(ended.get_future().get() == "session/" + brief && !b.use(brief), "a session that nobody uses ends");
}

}  // namespace

int main() {
  const auto home = std::filesystem::temp_directory_path() / ("coterie-sessions-" + new_token().substr(0, 8));
  int status = 0;
  try {
    show(start_nodes(home));
  } catch (const std::exception& e) {
    std::cerr << e.what() << '\n';
    status = 1;
  }
  std::error_code ignored;
  std::filesystem::remove_all(home, ignored);
  return status;
}
