// A web site of several equal hosts behind a load balancer. Each visitor has a counter: GET / shows it, POST / adds
// one. Every host has all counters, from a journal that all of them read, so any host can answer any visitor. The
// cookie `node` asks the balancer for the host that owns the session: there, reading needs nobody else.
// docs/balancers.md.
//
//   web_host NAME ADDRESS HOME SEED...        HTTP at port 8080 of the address, the node at its port 7400
#include <coterie/coterie.hpp>

#include <atomic>
#include <csignal>
#include <fstream>
#include <iostream>
#include <mutex>
#include <random>
#include <sstream>
#include <tuple>

#include <arpa/inet.h>
#include <microhttpd.h>
#include <unistd.h>

using namespace std::chrono_literals;

namespace {

/// The counters as this host has them, a small file each (a table, in a larger site).
class counters {
 public:
  explicit counters(coterie::node& n)
      : node_(n), entries_(n.open_journal("web.counters")), files_(n.local_home() / "counters") {
    std::filesystem::create_directories(files_);
  }

  std::uint64_t get(const std::string& session) { return latest(session).count; }

  /// With what other hosts have written until now, unless that takes too long.
  std::uint64_t get(const std::string& session, coterie::ms wait) {
    std::error_code late;
    std::ignore = entries_.wait_visible(wait, late);
    return get(session);
  }

  /// One more. Repeating the last call with its key adds nothing.
  std::uint64_t add(const std::string& session, const std::string& key) {
    auto turn = node_.locks().get("web.session." + session);
    const std::scoped_lock only_one(turn);  // in the whole cluster
    if (!entries_.wait_visible(5s)) throw coterie::error(coterie::errc::timeout, "the cluster is too slow");
    auto c = latest(session);
    if (!key.empty() && key == c.key) return c.count;
    entries_.enqueue(session, std::to_string(turn.fence()) + ' ' + std::to_string(++c.count) + ' ' + key);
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

  counter latest(const std::string& session) {
    const std::scoped_lock lock(mutex_);
    std::error_code gap;  // what is older than the journal is forgotten
    while (entries_.process(
               1000, [this](auto batch) { return store(batch); }, gap) > 0 ||
           gap == coterie::errc::retention_gap) {
    }
    return read(std::ifstream(files_ / session));
  }

  // In the same order on all hosts. Who had lost the lock when it wrote comes with an older fence, and changes nothing.
  coterie::processed store(std::span<const coterie::journal_entry> batch) {
    for (const auto& e : batch) {
      const auto file = files_ / e.type;
      if (read(std::istringstream(e.message)).fence >= read(std::ifstream(file)).fence)
        std::ofstream(file) << e.message;
    }
    return coterie::processed::all();
  }

  coterie::node& node_;
  coterie::journal entries_;
  const std::filesystem::path files_;
  std::mutex mutex_;
};

struct reply {
  unsigned status = 200;
  std::string body{};
  std::vector<std::string> cookies{};
};

class site {
 public:
  explicit site(coterie::node& n) : node_(n), counters_(n) {}

  /// A thread for each connection, because a POST may wait for its lock.
  void open(const std::string& address) {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_port = htons(8080);
    if (inet_pton(AF_INET, address.c_str(), &at.sin_addr) == 1)
      server_ = MHD_start_daemon(MHD_USE_THREAD_PER_CONNECTION | MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_POLL, 0,
                                 nullptr, nullptr, &site::answer, this,  //
                                 MHD_OPTION_SOCK_ADDR, &at,              //
                                 MHD_OPTION_CONNECTION_LIMIT, 500u,      //
                                 MHD_OPTION_CONNECTION_TIMEOUT, 60u,     //
                                 MHD_OPTION_NOTIFY_COMPLETED, &site::completed, this, MHD_OPTION_END);
    if (server_ == nullptr) throw std::runtime_error("can't serve HTTP at " + address + ":8080");
  }

  /// Takes no more connections, and answers what is under way.
  void close() {
    const auto listening = MHD_quiesce_daemon(server_);
    for (int n = 0; (n = under_way_) > 0;) under_way_.wait(n);
    MHD_stop_daemon(server_);
    ::close(listening);
  }

 private:
  static std::string value(MHD_Connection* c, MHD_ValueKind kind, const char* name) {
    const char* const v = MHD_lookup_connection_value(c, kind, name);
    return v == nullptr ? "" : v;
  }

  reply respond(MHD_Connection* c, const std::string& path, const std::string& method) {
    if (path == "/health/ready")  // a busy node may be behind the log for a moment
      return node_.gate() && node_.wait_ready(100ms) ? reply{200, "ready\n"} : reply{503, "not ready\n"};
    if (!node_.gate()) return {503, "nothing was done: ask another host\n"};  // balancers do that
    if (path != "/") return {404, "there is only /\n"};
    const bool adds = method == "POST";
    if (!adds && method != "GET" && method != "HEAD") return {405, "GET or POST\n"};

    reply r;
    auto session = value(c, MHD_COOKIE_KIND, "session");
    if (session.size() != 32 || session.find_first_not_of("0123456789abcdef") != session.npos) {
      session = new_session();
      r.cookies.push_back("session=" + session);
    }
    const auto key = value(c, MHD_HEADER_KIND, "Idempotency-Key");
    if (key.size() > 200) return {400, "the key is too long\n"};
    const auto here = value(c, MHD_COOKIE_KIND, "node"), owner = node_.owner_of(session);
    if (here != owner) r.cookies.push_back("node=" + owner);
    // While the owner stood still another host may have added: the visitor's last count tells.
    const auto last = value(c, MHD_COOKIE_KIND, "count");
    const bool at_home = here == node_.name();
    auto count = adds ? counters_.add(session, key) : at_home ? counters_.get(session) : counters_.get(session, 100ms);
    if (!adds && at_home && std::to_string(count) != last) count = counters_.get(session, 400ms);
    if (std::to_string(count) != last) r.cookies.push_back("count=" + std::to_string(count));
    r.body = std::to_string(count) + "\n";
    return r;
  }

  static std::string new_session() {
    static constexpr char digits[] = "0123456789abcdef";
    std::random_device random;
    std::string s(32, '0');
    for (auto& c : s) c = digits[random() % 16];
    return s;
  }

  /// Called when the headers are there, for each piece of the body (nothing here reads it), and at the end.
  static MHD_Result answer(void* self, MHD_Connection* c, const char* path, const char* method, const char*,
                           const char*, std::size_t* more, void** begun) noexcept try {
    auto& s = *static_cast<site*>(self);
    if (*begun == nullptr) {
      *begun = self;
      ++s.under_way_;
      return MHD_YES;
    }
    if (std::exchange(*more, 0) > 0) return MHD_YES;
    reply r;
    try {
      r = s.respond(c, path, method);
    } catch (const coterie::error& e) {
      // 503 promises that nothing was done. After 504 that is not known, and only a request with a key may be repeated.
      r = {e.code() == coterie::errc::passive ? 503u : 504u, std::string(e.what()) + "\n"};
    }
    auto* const response = MHD_create_response_from_buffer(r.body.size(), r.body.data(), MHD_RESPMEM_MUST_COPY);
    MHD_add_response_header(response, "Cache-Control", "no-store");
    MHD_add_response_header(response, "X-Node", s.node_.name().c_str());
    for (const auto& cookie : r.cookies)
      MHD_add_response_header(response, "Set-Cookie", (cookie + "; Path=/; HttpOnly; SameSite=Lax").c_str());
    const auto done = MHD_queue_response(c, r.status, response);
    MHD_destroy_response(response);
    return done;
  } catch (const std::exception& e) {
    std::cerr << "web_host: " << e.what() << std::endl;
    return MHD_NO;  // ends the connection
  }

  static void completed(void* self, MHD_Connection*, void** begun, MHD_RequestTerminationCode) noexcept {
    auto& s = *static_cast<site*>(self);
    if (std::exchange(*begun, nullptr) == nullptr) return;
    --s.under_way_;
    s.under_way_.notify_all();
  }

  coterie::node& node_;
  counters counters_;
  std::atomic<int> under_way_ = 0;
  MHD_Daemon* server_ = nullptr;
};

}  // namespace

int main(int count, char** words) try {
  if (count < 5) throw std::runtime_error("usage: web_host NAME ADDRESS HOME SEED...");
  sigset_t ends;  // blocked in all threads, and waited for below
  sigemptyset(&ends);
  sigaddset(&ends, SIGTERM);
  sigaddset(&ends, SIGINT);
  pthread_sigmask(SIG_BLOCK, &ends, nullptr);

  auto node = coterie::node::start({.name = words[1],
                                    .cluster = "web",
                                    .seeds = {words + 4, words + count},
                                    .bind = words[2],
                                    .local_home = words[3],
                                    .log = [](const std::string& line) { std::cerr << line << std::endl; },
                                    .insecure = true});  // between the hosts: a network that you trust
  site web(node);
  web.open(words[2]);

  int signal = 0;
  sigwait(&ends, &signal);
  std::error_code ignored;
  node.passivate(10s, ignored);  // the balancers hear of it first, then the gate closes
  web.close();
  node.stop();
  return 0;
} catch (const std::exception& e) {
  std::cerr << "web_host: " << e.what() << std::endl;
  return 1;
}
