#include "run/local_cluster.hpp"

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <system_error>

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands.hpp"
#include "connection/client.hpp"
#include "settings/environment.hpp"

namespace coterie::command {

using namespace std::chrono_literals;
namespace fs = std::filesystem;
using clock = std::chrono::steady_clock;

namespace {

bool is_free(int type, std::uint16_t port) {
  const int fd = ::socket(AF_INET, type | SOCK_CLOEXEC, 0);
  const int yes = 1;
  if (type == SOCK_STREAM) ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  sockaddr_in a{};
  a.sin_family = AF_INET;
  a.sin_port = htons(port);
  a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool free = ::bind(fd, reinterpret_cast<const sockaddr*>(&a), sizeof a) == 0;
  ::close(fd);
  return free;
}

fs::path make_directory(const std::string& data, const std::string& cluster) {
  if (!data.empty()) {
    fs::create_directories(data);
    return data;
  }
  return temporary_directory(cluster);
}

spawn_options run_node(const local_node& n, const std::vector<std::string>& seeds, const std::string& cluster) {
  auto run = run_here(n, seeds, cluster);
  run.command.insert(run.command.end(), {"--data", n.home.string()});
  if (seeds.size() == 1 && seeds.front() == n.address())
    run.command.insert(run.command.end(), {"--bootstrap", "single"});
  return run;
}

}  // namespace

fs::path temporary_directory(const std::string& name) {
  auto path = (fs::temp_directory_path() / fmt::format("coterie-{}-XXXXXX", name)).string();
  if (::mkdtemp(path.data()) == nullptr)
    throw command_error(failed, "cannot create a temporary directory: set TMPDIR to a writable directory");
  return path;
}

spawn_options run_here(const local_node& n, const std::vector<std::string>& seeds, const std::string& cluster) {
  return {{"/proc/self/exe", "run", "--name", n.name, "--bind", n.address(), "--seeds",
           fmt::format("{}", fmt::join(seeds, ",")), "--cluster", cluster}};
}

std::uint16_t port_of_this_process() {
  constexpr int first = 10'000, last = 30'000, apart = 64;  // below the ports that the kernel gives to connections
  return static_cast<std::uint16_t>(first + ::getpid() % ((last - first) / apart) * apart);
}

port_reservation::port_reservation(std::uint16_t port) : fd_(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  if (fd_ < 0) return;
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  fmt::format_to_n(&address.sun_path[1], sizeof address.sun_path - 1, "coterie-local-port-{}", port);
  is_held_ = ::bind(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

port_reservation::~port_reservation() {
  if (fd_ >= 0) ::close(fd_);
}

local_cluster::local_cluster(local_options o)
    : opt_(std::move(o)), directory_(make_directory(opt_.data, opt_.cluster)) {
  if (opt_.data.empty()) cleanup_.emplace(directory_);
  std::error_code ec;
  if (opt_.keyed && !fs::exists(key_file(), ec)) key_generate({}, key_file());
  for (unsigned i = 0; i < opt_.nodes; ++i) {
    const auto& n = add();
    if (i < opt_.seeds) seeds_.push_back(n.address());
  }
}

// A free port may belong to another cluster's node that has stopped or has not started yet. Its peers still gossip to
// that port, so a new node there would join their cluster.
std::uint16_t local_cluster::reserve_port(std::uint16_t first) {
  constexpr std::uint16_t last = 65'000;
  for (auto port = first; port <= last; ++port) {
    const auto& reservation = reservations_.emplace_back(port);
    if (reservation.is_held() && is_free(SOCK_STREAM, port) && is_free(SOCK_DGRAM, port)) return port;
    reservations_.pop_back();
  }
  throw command_error(failed, fmt::format("cannot bind any port from {} to {} on 127.0.0.1: {}", first, last,
                                          std::generic_category().message(errno)));
}

local_node& local_cluster::add() {
  const auto port = reserve_port(nodes_.empty() ? opt_.first_port : nodes_.back().port + 1);
  constexpr std::size_t letters = 26;
  std::string name(1, static_cast<char>('a' + nodes_.size() % letters));
  if (nodes_.size() >= letters) name += fmt::format("{}", nodes_.size() / letters);
  return nodes_.emplace_back(local_node{name, port, directory_ / name});
}

local_cluster::~local_cluster() { end(); }

void local_cluster::start() {
  for (auto& n : nodes_) start(n);
}

void local_cluster::start(local_node& n) {
  const int log = ::open((directory_ / (n.name + ".log")).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  const int nothing = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  auto o = opt_.command ? opt_.command(n, seeds_) : run_node(n, seeds_, opt_.cluster);
  if (opt_.keyed) o.command.insert(o.command.end(), {"--key", key_file().string()});
  if (!opt_.shown) {
    fs::create_directories(n.home);
    o.environment.emplace_back("XDG_RUNTIME_DIR", n.home.string());
  }
  o.not_inherited = settings::all_variables();  // They are meant for another node, and could name real seeds.
  o.input = nothing;
  o.output = o.error = log;
  n.process = std::make_unique<child_process>(o);
  n.pid = n.process->pid();
  n.gone = false;
  ::close(log);
  ::close(nothing);
}

void local_cluster::signal(const local_node& n, int s) const {
  if (n.process && !n.process->try_wait()) ::kill(n.pid, s);
}

std::vector<local_node*> local_cluster::reap() {
  std::vector<local_node*> r;
  for (auto& n : nodes_)
    if (n.pid > 0 && !n.gone && n.process->try_wait()) {
      n.gone = true;
      if (const auto error = n.process->wait().start_error) throw *error;
      r.push_back(&n);
    }
  return r;
}

void local_cluster::wait_gone(local_node& n) {
  if (!n.process) return;
  n.process->wait();
  n.gone = true;
}

void local_cluster::end(const signal_queue* signals) noexcept {
  for (const auto& n : nodes_) {
    signal(n, SIGTERM);
    signal(n, SIGCONT);  // one that is stopped hears it too
  }
  const auto until = clock::now() + 5s;
  for (auto& n : nodes_) {
    while (n.pid > 0 && !n.gone) {
      n.gone = n.process->try_wait().has_value();
      if (n.gone) break;
      if (clock::now() >= until) n.process->signal(SIGKILL);
      pollfd p{signals ? signals->fd() : -1, POLLIN, 0};
      ::poll(&p, 1, signals ? 50 : 5);
      if (const int s = signals ? signals->next() : 0; s != 0 && s != SIGCHLD)
        n.process->signal(SIGKILL);  // asked twice
    }
  }
}

std::string local_cluster::last_log(const local_node& n) const {
  std::ifstream log(directory_ / (n.name + ".log"));
  std::string last;
  for (std::string s; std::getline(log, s);) last = s;
  return last.empty() ? "" : ": " + last;
}

}  // namespace coterie::command
