// A web site with several identical nodes behind a load balancer. Each visitor has a counter: GET / returns it, and
// POST / increments it. Every node reads all counters from a journal, so any node can serve any visitor. The `node`
// cookie routes a visitor to the node that owns the session. See docs/how-to/load-balancers.md.
//
//   web_host NAME ADDRESS HOME SEED...
//
// It serves HTTP on ADDRESS:8080 and listens for peers on ADDRESS:7400. HOME is the node's data directory.
#include <coterie/coterie.hpp>

#include <array>
#include <atomic>
#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <mutex>
#include <random>
#include <set>
#include <sstream>
#include <thread>

#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

using namespace std::chrono_literals;

namespace {

/// This node's copy of the counters, with one small file per counter. A larger site would use a database table.
class counters {
 public:
  explicit counters(coterie::node& n)
      : node_(n), entries_(n.open_journal("web.counters")), files_(n.data_directory() / "counters") {
    std::filesystem::create_directories(files_);
    if (std::uint64_t saved = 0; std::ifstream(files_ / "position") >> saved) position_ = saved;
  }

  std::uint64_t get(const std::string& session) { return latest(session).count; }

  /// Waits for the other nodes' writes to arrive. Returns false after a timeout, or if there is no quorum.
  bool catch_up(coterie::ms timeout) {
    std::error_code ignored;
    return entries_.wait_visible(timeout, ignored);
  }

  /// Increments the counter. Retrying the latest call with the same idempotency key has no further effect.
  std::uint64_t add(const std::string& session, const std::string& key) {
    auto turn = node_.locks().get("web.session." + session);
    const std::scoped_lock only_one(turn);  // Excludes all other threads in the cluster.
    if (!entries_.wait_visible(5s)) throw coterie::error(coterie::errc::timeout, "the cluster is too slow");
    auto c = latest(session);
    if (!key.empty() && key == c.key) return c.count;
    const auto record = std::to_string(turn.fence()) + ' ' + std::to_string(++c.count) + ' ' + key;
    entries_.append({.type = session, .message = record});
    if (!turn.held()) throw coterie::error(coterie::errc::lock_lost, "another host may have been faster");
    return c.count;
  }

 private:
  struct counter {
    std::uint64_t fence = 0, count = 0;
    std::string key{};
  };

  static counter read(std::istream&& text) {
    counter c;
    text >> c.fence >> c.count >> std::ws;
    std::getline(text, c.key);
    return c;
  }

  // Every request calls this, so it uses journal::read(), which runs concurrently. Calls of journal::process() would
  // wait for each other, and for one disk sync per batch.
  counter latest(const std::string& session) {
    for (;;) {
      const auto page = entries_.read(position_, 1000);  // Entries that are past the journal's retention are skipped.
      const std::scoped_lock lock(mutex_);
      if (page.next > position_) store(page);
      if (page.behind == 0) return read(std::ifstream(files_ / session));
    }
  }

  // Applies entries in the same order on all nodes. An entry with an outdated fencing token comes from a writer that
  // had lost the lock, and is ignored.
  void store(const coterie::journal_page& page) {
    for (const auto& e : page.entries) {
      if (e.id <= position_) continue;  // A concurrent request has applied it.
      const auto file = files_ / e.type;
      if (read(std::istringstream(e.message)).fence >= read(std::ifstream(file)).fence)
        std::ofstream(file) << e.message;
    }
    std::ofstream(files_ / "position") << page.next;
    position_ = page.next;
  }

  coterie::node& node_;
  coterie::journal entries_;
  const std::filesystem::path files_;
  std::mutex mutex_;
  std::atomic<std::uint64_t> position_ = 0;  // The id of the last journal entry that was applied.
};

namespace http = boost::beast::http;
using request = http::request<http::string_body>;

struct reply {
  unsigned status = 200;
  std::string body{};
  std::vector<std::string> cookies{};
};

class site {
 public:
  explicit site(coterie::node& n) : node_(n), counters_(n) {}

  /// Starts the HTTP server. Each connection gets its own thread, because a POST may block on a lock.
  void open(const std::string& address) {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_port = htons(8080);
    const int on = 1;
    listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ::setsockopt(listener_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (inet_pton(AF_INET, address.c_str(), &at.sin_addr) != 1 ||
        ::bind(listener_, reinterpret_cast<sockaddr*>(&at), sizeof at) != 0 || ::listen(listener_, SOMAXCONN) != 0)
      throw std::runtime_error("can't serve HTTP at " + address + ":8080");
    acceptor_ = std::jthread([this](const std::stop_token& stop) {
      while (!stop.stop_requested()) accept();
    });
  }

  /// Stops accepting connections, and waits for the responses that are in progress.
  void close() {
    acceptor_.request_stop();
    ::shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    ::close(listener_);
    std::unique_lock lock(mutex_);
    for (const int client : clients_) ::shutdown(client, SHUT_RD);
    closed_.wait(lock, [this] { return clients_.empty(); });
  }

 private:
  static std::string cookie(const request& asked, const std::string& name) {
    std::istringstream all{std::string(asked[http::field::cookie])};
    for (std::string one; std::getline(all >> std::ws, one, ';');)
      if (one.starts_with(name + '=')) return one.substr(name.size() + 1);
    return "";
  }

  reply respond(const request& asked) try {
    const std::string path(asked.target().substr(0, asked.target().find('?'))), method(asked.method_string());
    if (path == "/health/ready")  // Wait briefly, because a busy node may lag behind the log for a moment.
      return node_.accepting_requests() && node_.wait_ready(100ms) ? reply{200, "ready\n"} : reply{503, "not ready\n"};
    // The load balancer retries a 503 on another node.
    if (!node_.accepting_requests()) return {503, "nothing was done: ask another host\n"};
    if (path != "/") return {404, "there is only /\n"};
    const bool adds = method == "POST";
    if (!adds && method != "GET" && method != "HEAD") return {405, "GET or POST\n"};

    reply r;
    auto session = cookie(asked, "session");
    if (session.size() != 32 || session.find_first_not_of("0123456789abcdef") != session.npos) {
      session = new_session();
      r.cookies.push_back("session=" + session);
    }
    const std::string key(asked["Idempotency-Key"]);
    if (key.size() > 200) return {400, "the key is too long\n"};
    if (const auto owner = node_.owner_of(session); cookie(asked, "node") != owner)
      r.cookies.push_back("node=" + owner);
    // This node may lag behind a write on another node. The `count` cookie reveals that.
    const auto last = cookie(asked, "count");
    auto count = adds ? counters_.add(session, key) : counters_.get(session);
    if (!adds && std::to_string(count) != last) {
      const bool current = counters_.catch_up(400ms);
      count = counters_.get(session);
      if (!current && count < std::strtoull(last.c_str(), nullptr, 10)) return {503, "this host is out of date\n"};
    }
    if (std::to_string(count) != last) r.cookies.push_back("count=" + std::to_string(count));
    r.body = std::to_string(count) + "\n";
    return r;
  } catch (const coterie::error& e) {
    // 503 guarantees that nothing changed. After 504 the outcome is unknown, so only requests with an idempotency key
    // may be retried.
    return {e.code() == coterie::errc::passive ? 503u : 504u, std::string(e.what()) + "\n"};
  }

  static std::string new_session() {
    static constexpr char digits[] = "0123456789abcdef";
    std::random_device random;
    std::string s(32, '0');
    for (auto& c : s) c = digits[random() % 16];
    return s;
  }

  void accept() {
    const int client = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    if (client < 0) return std::this_thread::sleep_for(10ms);
    const timeval timeout{60, 0};
    for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
      ::setsockopt(client, SOL_SOCKET, option, &timeout, sizeof timeout);
    const std::scoped_lock lock(mutex_);
    if (clients_.size() >= 500) return void(::close(client));
    clients_.insert(client);
    std::thread([this, client] {
      for (std::string input; serve_request(client, input);) continue;
      const std::scoped_lock closing(mutex_);
      clients_.erase(client);
      ::close(client);
      closed_.notify_all();
    }).detach();
  }

  /// Reads and answers one request. Returns false if the connection should be closed.
  bool serve_request(int client, std::string& input) try {
    http::request_parser<http::string_body> parser;
    while (!parser.is_done()) {
      boost::beast::error_code error = http::error::need_more;
      if (!input.empty()) input.erase(0, parser.put(boost::asio::buffer(input), error));
      if (!error) continue;
      if (error != http::error::need_more || input.size() > 65'536) return false;
      std::array<char, 4096> part{};
      const auto size = ::recv(client, part.data(), part.size(), 0);
      if (size < 0 && errno == EINTR) continue;
      if (size <= 0) return false;
      input.append(part.data(), static_cast<std::size_t>(size));
    }
    const auto r = respond(parser.get());
    std::ostringstream out;
    out << "HTTP/1.1 " << r.status << ' ' << http::int_to_status(r.status) << "\r\nCache-Control: no-store\r\n";
    out << "X-Node: " << node_.name() << "\r\nConnection: " << (parser.keep_alive() ? "keep-alive" : "close") << "\r\n";
    for (const auto& c : r.cookies) out << "Set-Cookie: " << c << "; Path=/; HttpOnly; SameSite=Lax\r\n";
    out << "Content-Length: " << r.body.size() << "\r\n\r\n";
    if (parser.get().method() != http::verb::head) out << r.body;
    const auto text = out.str();
    return ::send(client, text.data(), text.size(), MSG_NOSIGNAL) == std::ssize(text) && parser.keep_alive();
  } catch (const std::exception& e) {
    std::cerr << "web_host: " << e.what() << std::endl;
    return false;
  }

  coterie::node& node_;
  counters counters_;
  int listener_ = -1;
  std::mutex mutex_;
  std::condition_variable closed_;
  std::set<int> clients_;
  std::jthread acceptor_;
};

}  // namespace

int main(int count, char** words) try {
  if (count < 5) throw std::runtime_error("usage: web_host NAME ADDRESS HOME SEED...");
  sigset_t ends;  // These signals must be blocked before the node starts, so that only sigwait() receives them.
  sigemptyset(&ends);
  sigaddset(&ends, SIGTERM);
  sigaddset(&ends, SIGINT);
  pthread_sigmask(SIG_BLOCK, &ends, nullptr);

  coterie::node_settings settings;
  settings.set("name", words[1]).set("cluster", "web").set("bind", words[2]).set("data", words[3]);
  settings.set("seeds", std::vector<std::string>(words + 4, words + count));
  settings.set("insecure", true);  // No encryption: use only on a trusted network.
  settings.on_log_message([](coterie::log_severity severity, const std::string& message) {
    std::cerr << to_string(severity) << ' ' << message << std::endl;
  });
  auto node = coterie::node::start(settings);
  site web(node);
  web.open(words[2]);

  int signal = 0;
  sigwait(&ends, &signal);
  std::error_code ignored;
  node.passivate(10s, ignored);  // Fails the readiness check first, and then stops accepting requests.
  web.close();
  node.stop();
  return 0;
} catch (const std::exception& e) {
  std::cerr << "web_host: " << e.what() << std::endl;
  return 1;
}
