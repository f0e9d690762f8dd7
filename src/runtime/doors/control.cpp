#include "runtime/doors/control.hpp"

#include <chrono>
#include <map>
#include <unordered_map>
#include <utility>
#include <vector>

#include <unistd.h>

#include <fmt/format.h>
#include <asio/io_context.hpp>
#include <asio/local/stream_protocol.hpp>
#include <asio/steady_timer.hpp>

#include "base/oldest_first.hpp"
#include "base/slow_subscribers.hpp"
#include "net/frame_stream.hpp"
#include "net/sockets.hpp"
#include "runtime/clocks.hpp"
#include "secure/tls.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "wire/codec.hpp"
#include "wire/request.hpp"

namespace coterie::runtime {

using local = asio::local::stream_protocol;

namespace {
constexpr auto accept_pause = std::chrono::milliseconds(100);  // when descriptors have run out
constexpr std::chrono::milliseconds max_wait_for_memory{5'000};
constexpr std::size_t descriptors_kept = 64;  // by clients, for the store and the other nodes
constexpr std::size_t most_surplus = 16;      // of these

/// Returns the memory to reserve before a read of a list. Calls that may wait indefinitely reserve nothing, and neither
/// do reads of single values, which clients pipeline by the thousand.
std::size_t memory_for(const wire::request& r) {
  const auto* get = get_if<wire::get_kv>(&r);
  const auto* journal = get_if<wire::read_journal>(&r);
  if ((get != nullptr && !get->prefix) || (journal != nullptr && journal->wait) ||
      holds_alternative<wire::begin_process>(r))
    return 0;
  const auto size = wire::response_limit(r);
  return size > wire::small_payload ? size * wire::payload_copies : 0;
}
}  // namespace

struct control_server::impl : std::enable_shared_from_this<control_server::impl> {
  struct large_read {
    explicit large_read(std::shared_ptr<budget_account> a) : memory(std::move(a)) {}
    reservation memory;
    std::unique_ptr<asio::steady_timer> deadline;  // while it waits for the memory
  };
  struct client {
    std::shared_ptr<net::frame_stream> stream;
    std::map<std::uint64_t, engine::call_id> calls;  // by the client's numbers; zero while it is being submitted
    std::unique_ptr<asio::steady_timer> proof;       // until it has shown a key
    std::shared_ptr<budget_account> account;
    std::map<std::uint64_t, large_read> reads;  // by the client's numbers
    std::string channel;                        // of its last message, if it is a subscriber

    /// As calls.find(): most clients count their calls upwards.
    auto newest_first(std::uint64_t call) {
      if (calls.empty() || calls.rbegin()->first < call) return calls.end();
      return calls.rbegin()->first == call ? std::prev(calls.end()) : calls.find(call);
    }
  };

  impl(asio::io_context& io, int listening, handlers h, control_options o)
      : opt_(std::move(o)),
        on_(std::move(h)),
        acceptor_(io),
        pause_(io),
        group_(std::make_shared<net::stream_group>(on_.exception)) {
    use(opt_.keys);
    take(listening);
  }

  void take(int listening);
  void listen(int);
  void use(std::shared_ptr<const secure::keyring> keys);
  void on_trusted(std::uint64_t id);
  void end_oldest_stranger();
  bool is_full(int newest) const;
  void accept();
  void accepted(std::uint64_t id, local::socket);
  void on_frame(std::uint64_t id, wire::frame_kind, const bytes&);
  void on_request(std::uint64_t id, client&, const bytes&);
  void reserve(std::uint64_t id, client&, wire::decoded_request, std::size_t size);
  void submit(std::uint64_t id, client&, wire::decoded_request&&);
  void flush();
  void on_answer(std::uint64_t id, std::uint64_t call, const wire::response&, bool last);
  void on_overflow(std::uint64_t id);
  void end(std::uint64_t id, const char* counter);
  void stop();

  const control_options opt_;
  const handlers on_;
  local::acceptor acceptor_;
  asio::steady_timer pause_;
  std::shared_ptr<net::stream_group> group_;
  std::shared_ptr<const secure::tls_setup> tls_;  // null without keys
  budget_queue memory_{opt_.budget};
  std::unordered_map<std::uint64_t, client> clients_;
  std::map<std::uint64_t, reservation> unsent_;  // by client, for those whose responses may still be queued
  std::map<std::uint64_t, int> surplus_;         // clients beyond a limit, with their descriptors: who asks is told so
  std::uint64_t last_client_ = 0;
  counters stats_;
  slow_subscribers slow_subscribers_{"a CLI subscriber"};
  bool stopped_ = false;
};

void control_server::impl::take(int listening) {
  if (listening < 0) return;
  std::error_code ec;
  acceptor_.assign(local(), listening, ec);
  if (ec) ::close(listening);
}

void control_server::impl::listen(int listening) {
  const bool accepts = acceptor_.is_open();
  std::error_code ec;
  acceptor_.close(ec);  // who waits there goes on with the new one
  take(listening);
  if (!accepts) accept();
}

/// Who got in by a key that is gone goes with it.
void control_server::impl::use(std::shared_ptr<const secure::keyring> keys) {
  if (!keys) return;
  tls_ = std::make_shared<const secure::tls_setup>(std::move(keys), secure::tls_setup::purpose::control);
  std::vector<std::uint64_t> over;
  for (const auto& [id, c] : clients_)
    if (!c.stream->trusted_by(tls_.get())) over.push_back(id);
  for (const auto id : over) end(id, "control.stranger");
}

void control_server::impl::on_trusted(std::uint64_t id) {
  const auto it = clients_.find(id);
  if (it == clients_.end()) return;
  if (!it->second.stream->trusted_by(tls_.get())) return end(id, "control.stranger");
  it->second.proof.reset();
}

void control_server::impl::end_oldest_stranger() {
  std::uint64_t oldest = 0;
  for (const auto& [id, c] : clients_)
    if (c.proof && (oldest == 0 || id < oldest)) oldest = id;
  if (oldest != 0) end(oldest, "control.stranger");
}

bool control_server::impl::is_full(int newest) const {
  return clients_.size() - surplus_.size() >= opt_.max_clients || net::few_descriptors_left(newest, descriptors_kept);
}

void control_server::impl::accept() {
  net::accept_one(acceptor_, [self = shared_from_this()](const std::error_code& ec, local::socket s) {
    if (self->stopped_ || ec == asio::error::bad_descriptor) return;
    if (!ec) {
      const auto id = ++self->last_client_;
      if (!self->group_->contain([&] { self->accepted(id, std::move(s)); })) self->end(id, "control.closed");
      return self->accept();
    }
    self->pause_.expires_after(accept_pause);
    self->pause_.async_wait([self](const std::error_code&) {
      if (!self->stopped_) self->accept();
    });
  });
}

void control_server::impl::accepted(std::uint64_t id, local::socket s) {
  const auto socket = s.native_handle();
  if (is_full(socket)) end_oldest_stranger();
  if (is_full(socket)) {
    if (net::few_descriptors_left(socket, descriptors_kept - most_surplus)) return stats_.add("control.too_many");
    if (surplus_.size() >= most_surplus) end(surplus_.begin()->first, "control.too_many");
    surplus_.emplace(id, socket);
  }
  std::weak_ptr<impl> weak = weak_from_this();
  auto stream = std::make_shared<net::frame_stream>(
      net::frame_stream::socket(std::move(s)), group_,
      net::frame_stream::options{
          .max_queued = opt_.max_queued, .kinds = {wire::frame_kind::request, wire::frame_kind::cancel}, .tls = tls_},
      net::frame_stream::handlers{[weak, id](wire::frame_kind kind, bytes body) {
                                    if (const auto self = weak.lock()) self->on_frame(id, kind, body);
                                  },
                                  [weak, id](const net::stream_end& e) {
                                    const auto self = weak.lock();
                                    if (!self) return;
                                    if (e.why == net::stream_end::cause::overflow) return self->on_overflow(id);
                                    self->end(id, e.why == net::stream_end::cause::not_trusted ? "control.stranger"
                                                                                               : "control.closed");
                                  },
                                  [weak, id] {
                                    if (const auto self = weak.lock()) self->on_trusted(id);
                                  }});
  clients_[id].stream = stream;
  clients_[id].account = std::make_shared<budget_account>(memory_);
  if (tls_) {
    auto& proof = clients_[id].proof = std::make_unique<asio::steady_timer>(pause_.get_executor(), opt_.proof_timeout);
    proof->async_wait([weak, id](const std::error_code& ec) {
      if (const auto self = weak.lock(); self && !ec) self->end(id, "control.stranger");
    });
  }
  stream->start();
}

void control_server::impl::on_frame(std::uint64_t id, wire::frame_kind kind, const bytes& body) {
  const auto it = clients_.find(id);
  if (stopped_ || it == clients_.end()) return;
  if (kind == wire::frame_kind::request) return on_request(id, it->second, body);
  const auto call = wire::decode_cancel(body);
  if (!call) return end(id, "control.bad_frame");
  const auto known = it->second.calls.find(*call);
  if (known == it->second.calls.end()) return;  // answered meanwhile
  const auto ours = known->second;
  it->second.calls.erase(known);
  it->second.reads.erase(*call);
  if (ours) on_.cancel(ours);
}

void control_server::impl::on_request(std::uint64_t id, client& c, const bytes& body) {
  auto r = wire::decode_request(body);
  if (!r && r.error().first != 0) {  // the client's number: it is told what is wrong with its words
    stats_.add("control.refused");
    c.stream->send(wire::encode(r.error().first, failure{r.error().code, r.error().message}, true));
    return;
  }
  if (!r || c.newest_first(r->call) != c.calls.end()) return end(id, "control.bad_frame");
  const auto call = r->call;
  const auto surplus = surplus_.find(id);
  if (surplus != surplus_.end() && !is_full(surplus->second)) {  // others have left
    surplus_.erase(surplus);
  } else if (surplus != surplus_.end()) {
    stats_.add("control.too_many");
    const auto many = fmt::format("this node has reached its limit of {} connections to its control socket: close some",
                                  clients_.size() - surplus_.size());
    c.stream->send(wire::encode(call, failure{errc::limit, many}, true));
    return;
  }
  if (c.calls.size() >= opt_.max_calls) {
    stats_.add("control.limit");
    c.stream->send(wire::encode(
        call, failure{errc::limit, "too many calls on one connection: wait for responses, or open another connection"},
        true));
    return;
  }
  if (opt_.read_only && traits_of(r->what).access != wire::access_mode::read) {
    stats_.add("control.read_only");
    c.stream->send(wire::encode(
        call, failure{errc::bad_argument, "this socket is read-only: use the node's control socket"}, true));
    return;
  }
  c.calls.try_emplace(c.calls.end(), call);
  if (const auto size = memory_for(r->what)) return reserve(id, c, std::move(*r), size);
  submit(id, c, std::move(*r));
}

void control_server::impl::reserve(std::uint64_t id, client& c, wire::decoded_request r, std::size_t size) {
  auto& read = c.reads.try_emplace(r.call, c.account).first->second;
  if (read.memory.try_reserve(size)) return submit(id, c, std::move(r));
  read.deadline = std::make_unique<asio::steady_timer>(
      pause_.get_executor(), std::min(r.timeout.value_or(max_wait_for_memory), max_wait_for_memory));
  read.deadline->async_wait([weak = weak_from_this(), id, call = r.call](const std::error_code& ec) {
    const auto self = weak.lock();
    if (!self || ec) return;
    ++self->opt_.budget->refused;
    self->on_answer(
        id, call,
        failure{errc::limit,
                "the node's memory budget is in use by other requests: retry later, or raise --memory-budget"},
        true);
  });
  read.memory.wait_for(size, [this, id, &c, &read, waiting = std::move(r)]() mutable {
    read.deadline.reset();
    c.stream->contain([&] { submit(id, c, std::move(waiting)); });
  });
}

void control_server::impl::submit(std::uint64_t id, client& c, wire::decoded_request&& r) {
  const auto call = r.call;
  const auto ours = on_.submit(
      std::move(r.what),
      [weak = weak_from_this(), id, call](const wire::response& what, bool last) {
        if (const auto self = weak.lock()) self->on_answer(id, call, what, last);
      },
      r.timeout);
  // Unless it is answered already.
  if (const auto it = c.newest_first(call); it != c.calls.end()) it->second = ours;
}

void control_server::impl::on_answer(std::uint64_t id, std::uint64_t call, const wire::response& what, bool last) {
  const auto it = clients_.find(id);
  if (stopped_ || it == clients_.end()) return;
  auto& calls = it->second.calls;
  const auto open = find_oldest_first(calls, call);
  if (open == calls.end()) return;
  if (last) calls.erase(open);
  auto& c = it->second;
  if (last) c.reads.erase(call);
  if (const auto* message = get_if<wire::message_out>(&what)) c.channel = message->channel;
  c.stream->contain([&] {
    c.stream->send(wire::encode(call, what, last));
    if (const auto n = c.stream->unsent(); n > wire::small_payload)
      unsent_.try_emplace(id, c.account).first->second.resize(n);
  });
}

void control_server::impl::flush() {
  group_->flush();
  for (auto& [id, memory] : unsent_) memory.resize(clients_.at(id).stream->unsent());
  std::erase_if(unsent_, [](const auto& u) { return u.second.size() == 0; });
  memory_.admit();
}

void control_server::impl::on_overflow(std::uint64_t id) {
  if (const auto it = clients_.find(id); it != clients_.end() && !it->second.channel.empty() && on_.warn)
    if (const auto line = slow_subscribers_.on_loss(it->second.channel, read_steady())) on_.warn(*line);
  end(id, "control.overflow");
}

/// The client is gone: so is whatever it holds or waits for.
void control_server::impl::end(std::uint64_t id, const char* counter) {
  surplus_.erase(id);
  const auto it = clients_.find(id);
  if (stopped_ || it == clients_.end()) return;
  stats_.add(counter);
  const auto gone = std::move(it->second);
  clients_.erase(it);
  unsent_.erase(id);
  gone.stream->abort();
  for (const auto& [call, ours] : gone.calls)
    if (ours) on_.cancel(ours);
}

void control_server::impl::stop() {
  stopped_ = true;
  std::error_code ec;
  acceptor_.close(ec);
  pause_.cancel();
  for (auto& [id, c] : clients_) c.stream->close();
  clients_.clear();
  unsent_.clear();
}

control_server::control_server(asio::io_context& io, int listening, handlers h, control_options o)
    : impl_(std::make_shared<impl>(io, listening, std::move(h), std::move(o))) {}
control_server::~control_server() {
  impl_->stop();
  impl_->group_->flush();
}
void control_server::use(std::shared_ptr<const secure::keyring> keys) { impl_->use(std::move(keys)); }
void control_server::start() { impl_->accept(); }
void control_server::listen(int fd) { impl_->listen(fd); }
void control_server::flush() { impl_->flush(); }
std::size_t control_server::clients() const { return impl_->clients_.size(); }
const counters& control_server::stats() const { return impl_->stats_; }

}  // namespace coterie::runtime
