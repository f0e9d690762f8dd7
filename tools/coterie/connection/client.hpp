// The command's side of the control socket: finds a node of this user, sends requests, waits for answers. Blocking, one
// connection, one thread. Knows sockets and frames, not what commands make of the answers.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/result.hpp"
#include "base/time.hpp"
#include "shell/errors.hpp"
#include "wire/codec.hpp"
#include "wire/parts.hpp"
#include "wire/request.hpp"

namespace coterie::command {

using deadline = std::chrono::steady_clock::time_point;
inline deadline in(ms d) { return std::chrono::steady_clock::now() + saturated(d); }
/// Waits for poll(2)'s events, or for an error that the next call will report. Returns false at the deadline, or one
/// second after the descriptor `interrupt` has become readable.
bool wait_for(int fd, short what, deadline, int interrupt = -1);

/// A running node: the name that it gave its socket, and where that is.
struct found_node {
  std::string name;
  std::filesystem::path socket;
};
/// Returns the running nodes of this session or, if none of them has the name, all of this user's. For root, those
/// include the packaged node.
std::vector<found_node> running_nodes(const std::string& name = {});
/// Returns the value of --node, or else that of COTERIE_NODE, or an empty string.
std::string named_node(const std::string& option);
/// Returns whether the user's text starts with a URL scheme, and so cannot mean a control socket.
bool is_url(std::string_view);
/// Returns the error of a command that was asked to use the HTTP API, but does not support it.
command_error needs_control_connection();
/// Returns the error for a request that changes nothing and got no response in time.
command_error timeout_error(ms timeout);
/// The socket for what the user said: a path, a directory, a name or an address; the only running node when it is
/// empty. For root, a name or an address that none of running_nodes() has can select another user's node.
std::filesystem::path find_node(const std::string& said, ms patience);
/// From now on nodes are reached on other machines, by the address of their --control. Throws what is wrong with the
/// file.
void use_cluster_key(const std::string& file);
/// Connects to a Unix socket of a node, and returns the blocking descriptor, or -1 with errno set.
int connect_to(const std::filesystem::path& socket);
/// The directory of the node's data, which holds its socket or is linked from there; nothing when it is elsewhere.
std::optional<std::filesystem::path> home_of(const std::filesystem::path& socket);

class client {
 public:
  struct answer {
    std::uint64_t call = 0;
    bool last = true;
    wire::response what;
  };
  /// Throws command_error(no_node).
  explicit client(std::filesystem::path socket);
  client(const client&) = delete;
  client(client&&) noexcept;
  client& operator=(client&& o) noexcept {
    std::swap(fd_, o.fd_);
    std::swap(interrupt_, o.interrupt_);
    std::swap(socket_, o.socket_);
    std::swap(last_call_, o.last_call_);
    std::swap(in_, o.in_);
    std::swap(out_, o.out_);
    std::swap(taken_, o.taken_);
    return *this;
  }
  ~client();

  /// Sends; the number of the call.
  std::uint64_t send(const wire::request&, std::optional<ms> timeout = {});
  /// The same, but it may wait for others that go with it: for flush(), or the next call of send().
  std::uint64_t queue(const wire::request&, std::optional<ms> timeout = {});
  void flush();
  /// No more answers to this call.
  void cancel(std::uint64_t call);
  /// The next answer to any call; nothing when the deadline is reached first. Throws command_error(no_node) when the
  /// connection ends.
  std::optional<answer> next(deadline);
  /// The next answer of that kind to a call that streams. Throws its failure.
  template <class T>
  T next_of() {
    for (;;) {
      auto a = next(deadline::max());
      if (!a) continue;
      if (const auto* f = get_if<failure>(&a->what)) raise(*f);
      if (auto* x = get_if<T>(&a->what)) return std::move(*x);
    }
  }
  /// What has come already; never waits.
  std::optional<answer> poll() { return next(deadline::min()); }
  /// Sends a request and returns its response, or throws its failure. If no response arrives in time, it throws
  /// unknown_outcome for a request that writes, and timed_out otherwise.
  template <wire::declared_request Request>
  wire::response_to<Request> ask(Request r, ms timeout) {
    const bool writes = r.traits().writes();
    return expect<wire::response_to<Request>>(exchange(std::move(r), timeout, writes));
  }
  /// Reads what a preceding write has changed. A timeout then must not suggest that nothing was done.
  template <wire::declared_request Request>
  wire::response_to<Request> read_back(Request r, ms timeout) {
    return expect<wire::response_to<Request>>(exchange(std::move(r), timeout, true));
  }
  /// A whole list, in parts.
  template <wire::declared_request Request>
  wire::response_to<Request> ask_all(Request r, ms patience) {
    const auto until = in(patience);
    const auto left = [&] { return std::max(std::chrono::ceil<ms>(until - std::chrono::steady_clock::now()), ms(0)); };
    wire::list_in_parts<Request> parts(std::move(r));
    while (parts.add(ask(parts.next(), left()))) continue;
    return parts.take();
  }
  /// Returns the response, or throws if it has another type.
  template <class Response>
  static Response expect(wire::response r) {
    if (auto* wanted = get_if<Response>(&r)) return std::move(*wanted);
    throw command_error(
        failed, "the node sent an unexpected type of response: check that the CLI and the node have the same version");
  }
  /// While this descriptor is readable, each wait for the node times out after a second.
  void interrupt_by(int fd) { interrupt_ = fd; }
  int fd() const { return fd_; }
  const std::filesystem::path& socket() const { return socket_; }

 private:
  wire::response exchange(const wire::request&, ms patience, bool changes);
  void write(byte_view, deadline);
  bool read_more(deadline);
  std::optional<answer> take_frame();

  std::filesystem::path socket_;
  int fd_ = -1, interrupt_ = -1;
  std::uint64_t last_call_ = 0;
  bytes in_, out_;
  std::size_t taken_ = 0;  ///< of in_
};

}  // namespace coterie::command
