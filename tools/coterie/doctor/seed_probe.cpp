#include "doctor/seed_probe.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>

#include "connection/tcp.hpp"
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

void listen_to_it(int fd, seed_answer& a, const secure::tls_setup* keys, deadline until) {
  constexpr std::size_t longest = 1u << 20;
  listener node(fd, keys, until);
  bytes header(wire::header_size);
  if (!node.read_exactly(header)) {
    a.why = !node.refusal().empty() ? node.refusal()
            : !node.silent()        ? "the program that answers is not a coterie node"
            : keys == nullptr       ? "it does not respond: it hangs, requires a key, or is not a coterie node"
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

bool connect_to(const addrinfo& where, seed_answer& a, const probe_options& o) {
  const auto began = std::chrono::steady_clock::now();
  const auto [s, error] = connect_tcp(where, o.until);
  if (error != 0) {
    a.why = reason(error);
    return false;
  }
  a.connected = true;
  a.took = std::chrono::ceil<ms>(std::chrono::steady_clock::now() - began);
  listen_to_it(s.fd, a, o.tls.get(), o.until);
  if (a.hello) a.datagrams = probe_datagrams({where, s.fd, *a.hello, o.keys});
  return true;
}

using address_list = std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)>;

/// Fills in the answer's addresses, or the reason why there are none.
address_list look_up_seed(seed_answer& a) {
  addrinfo wanted{}, *found = nullptr;
  wanted.ai_socktype = SOCK_STREAM;
  const int error = ::getaddrinfo(a.at.host.c_str(), fmt::format("{}", a.at.port).c_str(), &wanted, &found);
  a.resolved = error == 0;
  if (!a.resolved) a.why = ::gai_strerror(error);
  for (const auto* i = found; i != nullptr; i = i->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(i->ai_addr, i->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) == 0 &&
        std::ranges::find(a.addresses, text.data()) == a.addresses.end())
      a.addresses.emplace_back(text.data());
  }
  return {found, &::freeaddrinfo};
}

std::vector<seed_answer> ask_seed(const address& at, const probe_options& o, const std::function<void()>& on_resolved) {
  constexpr std::size_t max_addresses = 64;
  seed_answer a;
  a.at = at;
  const auto found = look_up_seed(a);
  on_resolved();
  if (o.each_address && a.addresses.size() > 1) {
    std::ranges::sort(a.addresses);
    std::vector<address> each;
    for (const auto& host : a.addresses)
      if (each.size() < max_addresses) each.push_back({host, at.port});
    return probe(each, o);
  }
  for (const auto* i = found.get(); i != nullptr; i = i->ai_next)
    if (connect_to(*i, a, o)) break;
  return {std::move(a)};
}

}  // namespace

std::vector<std::string> addresses_of(const std::string& host) {
  seed_answer a;
  a.at.host = host;
  look_up_seed(a);
  return a.addresses;
}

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
