// The sessions of a web shop in the kv store: whichever node a request comes to knows who has logged in. A session ends
// when it is not used for a while, a user can be logged out everywhere, and guessing passwords is slowed down.
//
// Here three nodes are in one process; in life each is a process on a machine of its own. It checks what it has shown
// and ends with 1 when something is not as promised.
#include <coterie/coterie.hpp>

#include <filesystem>
#include <future>
#include <iostream>
#include <random>
#include <stdexcept>
#include <vector>

using namespace std::chrono_literals;

namespace {

/// Stands for a cryptographic generator, which a real shop needs.
std::string new_token() {
  std::random_device random;
  std::string token;
  while (token.size() < 32) token += "0123456789abcdef"[random() % 16];
  return token;
}

/// A session's id is USER/TOKEN, so all sessions of a user have one prefix. Names of users have no slash.
class session_store {
 public:
  session_store(coterie::node& n, coterie::ms idle) : kv_(n.kv()), idle_(idle) {}

  /// Nothing: the password is wrong, or there were more than three tries within ten minutes.
  std::optional<std::string> log_in(const std::string& user, bool password_is_right) {
    if (kv_.add("tries/" + user, 1, 10min) > 3 || !password_is_right) return std::nullopt;
    auto id = user + "/" + new_token();
    const auto both = coterie::kv_step().put("session/" + id, "", idle_).remove("tries/" + user);
    return kv_.change(both) ? std::optional(id) : std::nullopt;
  }
  /// What the session has in its basket; nothing = it is over. Each use lets it last again.
  std::optional<std::string> use(const std::string& id) {
    const auto now = kv_.touch("session/" + id, idle_) ? kv_.get("session/" + id) : std::nullopt;
    return now ? std::optional(now->value) : std::nullopt;
  }
  /// No request undoes another, and none brings a session back that has ended meanwhile.
  bool add_to_basket(const std::string& id, const std::string& item) {
    while (const auto now = kv_.get("session/" + id))
      if (kv_.change(coterie::kv_step().if_revision(now->key, now->revision).put(now->key, now->value + item, idle_)))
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
    coterie::node_options o;
    o.name = name;
    o.bind = "127.0.0.1:0";
    o.local_home = home / name;
    o.bootstrap_single = nodes.empty();
    if (!nodes.empty()) o.seeds = {nodes.front().address()};
    nodes.push_back(coterie::node::start(std::move(o)));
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
