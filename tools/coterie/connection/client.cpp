#include "connection/client.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <system_error>

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <fmt/format.h>

#include "connection/remote.hpp"
#include "connection/tcp.hpp"
#include "net/control_place.hpp"

namespace coterie::command {

namespace fs = std::filesystem;

// ---- finding a node ------------------------------------------------------------------------------------------------

namespace {

/// NAME-PID.sock or NAME-PID-N.sock; a name may have dashes itself.
std::string node_of(const fs::path& socket) {
  auto s = socket.stem().string();
  const auto number_at = [&](std::size_t dash) {
    return dash != std::string::npos && dash + 1 < s.size() &&
           s.find_first_not_of("0123456789", dash + 1) == std::string::npos;
  };
  const auto dash = s.rfind('-');
  if (number_at(dash)) s.resize(dash);
  return s;
}

std::string list(const std::vector<found_node>& nodes) {
  std::string r;
  for (const auto& n : nodes) r += fmt::format("\n  {}  {}", n.name, n.socket.string());
  return r;
}

std::optional<fs::path> by_address(const std::vector<found_node>& nodes, const std::string& said, ms patience) {
  const auto at = address::parse(said);
  if (!at) return std::nullopt;
  for (const auto& n : nodes) {
    try {
      client c(n.socket);
      for (const auto& m : c.ask(wire::get_members{}, patience).members)
        if (m.self && m.at == *at) return n.socket;
    } catch (const command_error&) {  // another one may be it
    }
  }
  return std::nullopt;
}

std::vector<found_node> nodes_in(const std::vector<fs::path>& directories, net::node_owner owner) {
  std::vector<found_node> r;
  for (const auto& d : directories)
    for (auto& p : net::live_sockets(d, owner)) r.push_back({node_of(p), p});
  return r;
}

/// Returns the socket of the node with this name or address, and throws if several nodes have the name.
std::optional<fs::path> select_node(const std::vector<found_node>& nodes, const std::string& said, ms patience) {
  std::vector<found_node> named;
  std::copy_if(nodes.begin(), nodes.end(), std::back_inserter(named), [&](const auto& n) { return n.name == said; });
  if (named.size() > 1)
    throw command_error(
        wrong_usage, fmt::format("{} nodes are called {}: choose one by passing its socket to --node:{}", named.size(),
                                 said, list(named)));
  if (named.size() == 1) return named.front().socket;
  return said.find(':') != std::string::npos ? by_address(nodes, said, patience) : std::nullopt;
}

command_error no_own_node() {
  if (const char* api = std::getenv("COTERIE_API"); api != nullptr && is_url(api))
    return {no_node, fmt::format("no node of this user is running, and {}", needs_control_connection().what())};
  if (const auto others = nodes_in(net::control_directories(), net::node_owner::others); !others.empty())
    return {no_node,
            "no node of this user is running, and neither is the packaged one: start it, or pass the socket "
            "of one of these other users' nodes to --node:" +
                list(others)};
  return {no_node, fmt::format("no node of this user is running (looked in {}): start one with `coterie run`, or "
                               "specify its socket with --node",
                               net::control_directory().string())};
}

}  // namespace

std::vector<found_node> running_nodes(const std::string& name) {
  auto near = nodes_in({net::control_directory()}, net::node_owner::own);
  const bool found =
      std::any_of(near.begin(), near.end(), [&](const auto& n) { return name.empty() || n.name == name; });
  return found ? near : nodes_in(net::control_directories(), net::node_owner::own);
}

std::string named_node(const std::string& option) {
  const char* environment = std::getenv("COTERIE_NODE");
  return !option.empty() ? option : environment != nullptr ? environment : "";
}

bool is_url(std::string_view text) {
  const auto scheme_end = text.find("://");
  return scheme_end != text.npos && scheme_end < text.find('/');
}

command_error needs_control_connection() {
  return {wrong_usage,
          "this command needs a node's control socket or the cluster key, because only members, status, events and "
          "cluster voters can use the HTTP API: run it on a node's machine, or pass --cluster-key FILE and the "
          "address of a node's --control listener as --node HOST:PORT"};
}

command_error timeout_error(ms timeout) {
  return {timed_out,
          fmt::format("no answer within {} ms: see coterie status, or wait longer with --timeout", timeout.count())};
}

fs::path find_node(const std::string& given, ms patience) {
  const auto said = named_node(given);
  if (is_url(said)) throw needs_control_connection();
  if (is_remote()) {
    if (said.empty())
      throw command_error(wrong_usage,
                          "--cluster-key requires --node HOST:PORT, the address of a node's --control listener");
    return said;
  }
  std::error_code ec;
  if (said.find('/') != std::string::npos || said.ends_with(".sock"))
    return fs::is_directory(said, ec) ? fs::path(said) / "control.sock" : fs::path(said);
  auto nodes = running_nodes(said);
  if (said.empty()) {
    if (nodes.empty()) throw no_own_node();
    if (nodes.size() > 1)
      throw command_error(wrong_usage,
                          fmt::format("{} nodes of this user are running: choose one with --node or COTERIE_NODE:{}",
                                      nodes.size(), list(nodes)));
    return nodes.front().socket;
  }
  if (auto p = select_node(nodes, said, patience)) return *p;
  const auto others = nodes_in(net::control_directories(), net::node_owner::others);
  if (auto p = select_node(others, said, patience)) return *p;
  nodes.insert(nodes.end(), others.begin(), others.end());
  // A name without a dot or a colon may be a host, but is more likely a local node that is stopped.
  const bool is_address = said.find_first_of(".:") != std::string::npos;
  throw command_error(
      no_node, fmt::format("no node '{}' is running here{}. To reach another machine, add --cluster-key FILE, or use "
                           "--node https://HOST:PORT with a token for members, status, events and cluster voters{}{}",
                           said, nodes.empty() && !is_address ? ": start it with `coterie run`" : "",
                           nodes.empty() ? "" : ". The running nodes are:", list(nodes)));
}

int connect_to(const fs::path& socket) {
  sockaddr_un a{};
  a.sun_family = AF_UNIX;
  auto text = socket.native();
  // A node whose data directory has a long path listens elsewhere, and leaves a link there.
  std::error_code no_link;
  if (text.size() > net::max_socket_path()) text = fs::read_symlink(socket, no_link);
  // If the node was given a shorter path, the socket itself is there.
  const owned_socket directory(
      no_link == std::errc::invalid_argument ? ::open(socket.parent_path().c_str(), O_PATH | O_CLOEXEC) : -1);
  if (directory.fd >= 0) text = fmt::format("/proc/self/fd/{}/{}", directory.fd, socket.filename().string());
  if (text.empty() || text.size() > net::max_socket_path()) {
    errno = no_link == std::errc::no_such_file_or_directory ? ENOENT : ENAMETOOLONG;
    return -1;
  }
  std::memcpy(a.sun_path, text.data(), text.size());
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  if (::connect(fd, reinterpret_cast<const sockaddr*>(&a), sizeof a) == 0) return fd;
  const int why = errno;
  ::close(fd);
  errno = why;
  return -1;
}

std::optional<fs::path> home_of(const fs::path& socket) {
  std::error_code ec;
  const auto real = fs::weakly_canonical(socket, ec);
  if (ec || real.filename() != "control.sock") return std::nullopt;
  return real.parent_path();
}

// ---- one connection ------------------------------------------------------------------------------------------------

client::client(fs::path socket)
    : socket_(std::move(socket)), fd_(is_remote() ? connect_remotely(socket_.string()) : connect_to(socket_)) {
  if (fd_ < 0)
    throw command_error(no_node,
                        fmt::format("no node answers at {} ({}): is it running?", socket_.string(), reason(errno)));
}

client::client(client&& o) noexcept
    : socket_(std::move(o.socket_)),
      fd_(std::exchange(o.fd_, -1)),
      interrupt_(o.interrupt_),
      last_call_(o.last_call_),
      in_(std::move(o.in_)),
      out_(std::move(o.out_)),
      taken_(o.taken_) {}

client::~client() {
  if (fd_ >= 0) ::close(fd_);
}

std::uint64_t client::send(const wire::request& r, std::optional<ms> timeout) {
  const auto call = queue(r, timeout);
  flush();
  return call;
}

std::uint64_t client::queue(const wire::request& r, std::optional<ms> timeout) {
  const auto frame = wire::encode(++last_call_, r, timeout);
  if (frame.size() > wire::header_size + wire::max_frame_body(wire::frame_kind::request))
    throw command_error(failed,
                        fmt::format("the request has {} bytes, which is over the limit of {}", frame.size(),
                                    wire::max_frame_body(wire::frame_kind::request)),
                        errc::limit);
  out_.insert(out_.end(), frame.begin(), frame.end());
  return last_call_;
}

void client::flush() {
  write(out_, in(ms(10'000)));
  out_.clear();
}

void client::cancel(std::uint64_t call) { write(wire::encode_cancel(call), in(ms(1'000))); }

bool wait_for(int fd, short what, deadline until, int interrupt) {
  for (;;) {
    const auto now = std::chrono::steady_clock::now();
    const auto left = std::chrono::ceil<ms>(std::clamp(until, now, now + ms(1'000'000)) - now);
    std::array p{pollfd{fd, what, 0}, pollfd{interrupt, POLLIN, 0}};
    const int n = ::poll(p.data(), p.size(), static_cast<int>(left.count()));
    if (n > 0) return p[0].revents != 0 || wait_for(fd, what, std::min(until, in(ms(1'000))));
    if (n < 0 && errno != EINTR) return true;  // the read or write says why
    if (until <= now) return false;
  }
}

void client::write(byte_view b, deadline until) {
  while (!b.empty()) {
    const auto n = ::send(fd_, b.data(), b.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n > 0) {
      b = b.subspan(static_cast<std::size_t>(n));
    } else if (n < 0 && errno == EAGAIN) {
      if (!wait_for(fd_, POLLOUT, until, interrupt_))
        throw command_error(
            timed_out,
            "the node does not read its control socket: it may be hung or overloaded, so run coterie doctor");
    } else if (errno != EINTR) {
      throw command_error(no_node,
                          "the connection to the node ended: the node stopped or crashed, or this client read its "
                          "responses too slowly");
    }
  }
}

bool client::read_more(deadline until) {
  if (!wait_for(fd_, POLLIN, until, interrupt_)) return false;
  std::array<std::byte, 65'536> room;  // what is not read into is not looked at
  const auto n = ::recv(fd_, room.data(), room.size(), MSG_DONTWAIT);
  const int why = errno;
  in_.erase(in_.begin(), in_.begin() + static_cast<std::ptrdiff_t>(std::exchange(taken_, 0)));
  in_.insert(in_.end(), room.begin(), room.begin() + std::max<ssize_t>(n, 0));
  if (n == 0 || (n < 0 && why != EAGAIN && why != EINTR))
    throw command_error(
        no_node,
        "the connection to the node ended: the node stopped or crashed, or this client read its responses too slowly");
  return true;
}

std::optional<client::answer> client::take_frame() {
  const auto all = byte_view(in_).subspan(taken_);
  if (all.size() < wire::header_size) return std::nullopt;
  const auto strange = [] {
    return command_error(failed,
                         "cannot decode the node's response: check that the CLI and the node have the same version");
  };
  const auto header = all.first(wire::header_size);
  const auto h = wire::parse_header(header);
  if (!h || h->kind != wire::frame_kind::response) throw strange();
  if (all.size() < wire::header_size + h->body_size()) return std::nullopt;
  const auto body = all.subspan(wire::header_size, h->body_size());
  if (!wire::verify(*h, header, body)) throw strange();
  auto r = wire::decode_response(body);
  if (!r) throw strange();
  taken_ += wire::header_size + h->body_size();
  return answer{r->call, r->last, std::move(r->what)};
}

std::optional<client::answer> client::next(deadline until) {
  for (;;) {
    if (auto a = take_frame()) return a;
    if (!read_more(until)) return std::nullopt;
  }
}

wire::response client::exchange(const wire::request& r, ms patience, bool changes) {
  // The node keeps the time-out and knows what is certain; the margin is for a node that does not answer at all.
  const auto until = in(patience + ms(1'000));
  const auto call = send(r, patience);
  try {
    while (auto a = next(until)) {
      if (a->call != call) continue;
      if (const auto* f = get_if<failure>(&a->what)) raise(*f);
      return std::move(a->what);
    }
  } catch (const command_error& e) {
    if (!changes || e.exit_status() != no_node) throw;
    throw command_error(
        unknown_outcome,
        fmt::format("{}; the outcome is unknown: check whether the change was made before you retry", e.what()),
        errc::closed);
  }
  if (changes)
    throw command_error(unknown_outcome,
                        fmt::format("no answer within {} ms, so the outcome is unknown: check whether the change was "
                                    "made before you retry, or wait longer with --timeout",
                                    patience.count()));
  throw timeout_error(patience);
}

}  // namespace coterie::command
