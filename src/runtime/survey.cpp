#include "runtime/survey.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>

#include "kernel/seed_addresses.hpp"
#include "wire/codec.hpp"

namespace coterie::runtime {

namespace {

/// Opens streams, and reports the hellos of nodes that could admit this one to their cluster.
class hello_listener {
 public:
  /// The address is empty for an accepted stream.
  using handler = std::function<void(const swim::hello&, const std::optional<address>& dialled)>;

  hello_listener(const engine::options& o, handler h) : cluster_(o.cluster), seeds_(o.seeds), on_hello_(std::move(h)) {}
  ~hello_listener() {
    if (network_) network_->stop();
  }

  result<void> open(const net::transport_options& o) {
    constexpr auto ignore = [](auto&&...) {};
    auto opened = net::transport::open(
        io_, o,
        {.datagram = ignore,
         .up = ignore,
         .down = [this](std::uint64_t id, bool, const std::string&) { dials_.erase(id); },
         .frame = [this](std::uint64_t id, const bytes& body) { on_frame(id, body); },
         .unreachable = ignore,
         .dropped = ignore,
         .seed_resolved = [this](const address& seed, const auto& several) { seeds_.on_resolved(seed, several); }});
    if (!opened) return tl::unexpected(opened.error());
    network_ = std::move(*opened);
    network_->start();
    return {};
  }

  const std::vector<address>& seeds() const { return seeds_.all(); }
  bool is_dialling() const { return !dials_.empty(); }

  void dial(const std::vector<address>& all) {
    for (const auto& to : all) {
      dials_[++last_dial_] = to;
      network_->dial(last_dial_, to);
    }
  }

  /// Returns when the condition holds or the time is over.
  void run(duration limit, const std::function<bool()>& is_done) {
    const auto until = std::chrono::steady_clock::now() + limit;
    while (!is_done() && io_.run_one_until(until) > 0) network_->flush();
  }

 private:
  void on_frame(std::uint64_t id, const bytes& body) {
    const auto dialled = dials_.extract(id);
    network_->close(id);
    const auto frame = wire::decode_peer(body);
    const auto* h = frame ? get_if<swim::hello>(&frame->body) : nullptr;
    if (h != nullptr && h->cluster_known && !h->placeless && !h->asks && swim::genesis::check_kind(*h, cluster_))
      on_hello_(*h, dialled ? std::optional(dialled.mapped()) : std::nullopt);
  }

  const std::string cluster_;
  engine::seed_addresses seeds_;
  const handler on_hello_;
  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> always_{io_.get_executor()};
  std::unique_ptr<net::transport> network_;
  std::map<std::uint64_t, address> dials_;
  std::uint64_t last_dial_ = 1ull << 63;
};

}  // namespace

result<bool> await_member(const net::transport_options& network, const engine::options& o, cluster_id former) {
  constexpr int rounds = 10;
  bool has_answered = false;
  hello_listener listener(o, [&](const swim::hello& h, const std::optional<address>& dialled) {
    has_answered = has_answered || dialled || h.cluster_known == former;
  });
  if (auto ok = listener.open(network); !ok) return tl::unexpected(ok.error());
  for (int round = 0; round < rounds && !has_answered; ++round) {
    listener.dial(listener.seeds());
    listener.run(1s, [&] { return has_answered; });
  }
  return has_answered;
}

result<std::vector<address>> find_origin(const net::transport_options& network, const engine::options& o,
                                         const swim::genesis_record& copy, std::vector<address> old_voters) {
  const auto& founder = copy.seeds.front();
  const auto majority = old_voters.size() / 2 + 1;
  std::vector<address> voters, callers;
  hello_listener listener(o, [&](const swim::hello& h, const std::optional<address>& dialled) {
    if (!copy.is_copy_of(h.cluster_known)) return;
    if (dialled) voters.push_back(*dialled);
    if (h.has_quorum && h.callee && h.callee->is(founder.name, founder.at)) callers.push_back(h.advertise);
  });
  if (auto ok = listener.open(network); !ok) return tl::unexpected(ok.error());
  std::erase(old_voters, founder.at);
  listener.dial(old_voters);
  // Nobody dials a port that was free just now.
  const auto is_done = [&] {
    return voters.size() >= majority || !callers.empty() || (network.bind.port == 0 && !listener.is_dialling());
  };
  // A pause of this process ends only one step.
  constexpr int steps = 30;
  for (int step = 0; step < steps && !is_done(); ++step) listener.run(100ms, is_done);
  return voters.size() >= majority ? voters : callers;
}

}  // namespace coterie::runtime
