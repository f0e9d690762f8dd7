#include "doctor/seed_probe.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "connection/tcp.hpp"
#include "net/connect_now.hpp"
#include "net/host_names.hpp"
#include "secure/tls.hpp"
#include "wire/codec.hpp"

namespace coterie::command {

namespace {

/// What a node says over a connection, decrypted where there are keys.
class listener {
 public:
  listener(int fd, const secure::tls_setup* keys, deadline until) : fd_(fd), until_(until) {
    if (keys != nullptr) tls_.emplace(*keys, secure::tls_end::role::dials);
  }
  /// False at the deadline, or when the other side has closed, or does not trust us.
  bool read_exactly(std::span<std::byte> to) {
    if (tls_ && tls_->now() == secure::tls_end::state::shaking_hands) tls_->take({});
    while (come_.size() < to.size())
      if (!more()) return false;
    std::copy_n(come_.begin(), to.size(), to.begin());
    come_.erase(come_.begin(), come_.begin() + static_cast<std::ptrdiff_t>(to.size()));
    return true;
  }
  bool silent() const { return silent_; }
  std::string refusal() const { return tls_ ? tls_->reason() : ""; }

 private:
  bool more() {
    if (tls_ && !send()) return false;
    if (!wait_for(fd_, POLLIN, until_)) return false;
    std::array<std::byte, 16u << 10> part;
    const auto n = ::recv(fd_, part.data(), part.size(), MSG_DONTWAIT);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) return true;
    if (n <= 0) return false;
    silent_ = false;
    const auto in = byte_view(part).first(static_cast<std::size_t>(n));
    if (!tls_) {
      come_.insert(come_.end(), in.begin(), in.end());
      return true;
    }
    tls_->take(in);
    std::array<std::byte, secure::tls_end::most_at_once> plain;
    while (const auto size = tls_->read(plain)) come_.insert(come_.end(), plain.begin(), plain.begin() + size);
    return tls_->now() != secure::tls_end::state::failed;
  }
  bool send() {
    const auto out = std::exchange(tls_->outgoing(), {});
    return ::send(fd_, out.data(), out.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(out.size());  // a new buffer
  }

  const int fd_;
  const deadline until_;
  std::optional<secure::tls_end> tls_;
  bytes come_;
  bool silent_ = true;
};

void listen_to_it(listener& node, seed_answer& a, const secure::tls_setup* keys) {
  constexpr std::size_t longest = 1u << 20;
  bytes header(wire::header_size);
  if (!node.read_exactly(header)) {
    a.why = !node.refusal().empty() ? node.refusal()
            : !node.silent()        ? "the program that answers is not a coterie node"
            : keys == nullptr
                ? "it does not respond: it hangs, requires a key, admits only its own user, or is not a coterie node"
                : "it does not respond: it hangs, has no key, or is not a coterie node";
    return;
  }
  a.why = "the program that answers is not a coterie node";
  const auto h = wire::parse_header(header);
  if (!h || h->kind != wire::frame_kind::peer || h->body_size() > longest) return;
  bytes body(h->body_size());
  if (!node.read_exactly(body) || !wire::verify(*h, header, body)) return;
  auto said = wire::decode_peer(body);
  if (!said) return;
  if (auto* hello = get_if<swim::hello>(&said->body)) {
    a.hello = std::move(*hello);
    a.why.clear();
  }
}

/// Tries the routes as a node does, until one of them leads to a hello.
void connect_to(seed_answer& a, const probe_options& o) {
  const auto all = net::routes_to(a.addresses, a.at.port, o.bound);
  if (all.empty()) a.why = net::other_family;
  const auto timeout = o.until - std::chrono::steady_clock::now();
  const auto end = o.until + timeout;
  for (auto routes = all; !routes.empty() && !a.hello;) {
    auto c = net::connect_now(std::move(routes), timeout, end);
    const owned_socket s(c.fd);
    if (s.fd < 0) {
      if (!a.connected) a.why = reason(c.error);
      return;
    }
    a.connected = true;
    a.took = std::chrono::ceil<ms>(std::chrono::steady_clock::now() - c.began);
    if (o.own_user_only) a.owner = net::socket_owners().check_connection(s.fd, true);
    if (a.owner.is_refused()) {
      routes = std::move(c.others);
      continue;
    }
    listener node(s.fd, o.tls.get(), std::min(c.began + timeout, end));
    listen_to_it(node, a, o.tls.get());
    if (a.hello) a.datagrams = probe_datagrams({c.taken.to, all, o.bound, s.fd, *a.hello, o.keys});
    routes = std::move(c.others);
    if (!node.silent()) std::erase_if(routes, [&](const net::route& r) { return r.to == c.taken.to; });
  }
}

std::vector<seed_answer> ask_seed(const address& at, const probe_options& o, const std::function<void()>& on_resolved) {
  auto found = look_up_host(at.host);
  on_resolved();
  if (o.each_address)
    if (const auto each = net::expand_seed(at, found.all, o.bound); !each.empty()) return probe(each, o);
  seed_answer a;
  a.at = at;
  a.resolved = !found.all.empty();
  a.addresses = std::move(found.all);
  a.why = std::move(found.error);
  if (a.resolved) connect_to(a, o);
  return {std::move(a)};
}

}  // namespace

std::vector<std::string> addresses_of(const std::string& host) { return look_up_host(host).all; }

std::vector<seed_answer> probe(const std::vector<address>& seeds, const probe_options& o) {
  // A thread that a name server holds up is abandoned, so it shares the ownership of its results.
  struct board {
    std::mutex mutex;
    std::condition_variable change;
    std::vector<std::vector<seed_answer>> answers;
    std::size_t resolving = 0, probing = 0;
  };
  const auto b = std::make_shared<board>();
  b->resolving = seeds.size();
  for (const auto& s : seeds) {
    auto& a = b->answers.emplace_back(1).front();
    a.at = s;
    a.why = "the name server does not answer";
  }
  for (std::size_t i = 0; i < seeds.size(); ++i)
    std::thread([b, i, o, at = seeds[i]] {
      auto answers = ask_seed(at, o, [&] {
        const std::scoped_lock lock(b->mutex);
        --b->resolving;
        ++b->probing;
        b->change.notify_one();
      });
      const std::scoped_lock lock(b->mutex);
      b->answers[i] = std::move(answers);
      --b->probing;
      b->change.notify_one();
    }).detach();
  std::unique_lock lock(b->mutex);
  b->change.wait_until(lock, o.until + ms(200), [&] { return b->resolving == 0; });
  b->change.wait(lock, [&] { return b->probing == 0; });  // each step of a probe has a deadline
  std::vector<seed_answer> all;
  for (const auto& some : b->answers) all.insert(all.end(), some.begin(), some.end());
  return all;
}

}  // namespace coterie::command
