#include "sim/session_client.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "sim/workload.hpp"

namespace coterie::sim {

namespace {
constexpr duration client_retry_pause = 50ms;
}  // namespace

void session_client::perform(const operation& o) {
  if (is_silent_ || world_.now() < frozen_until_) return;
  if (session_ && world_.now() >= session_->valid_until) lapse();
  if (session_) {
    if (session_->header.session) act(o);
    return;
  }
  node_ = o.node;
  session_ = session();
  session_->header.credential.key = random_.next();
  session_->ttl = random_.chance(0.3) ? 2s : 6s;
  session_->began = world_.now();
  session_->valid_until = world_.now() + session_->ttl / 2;
  open();
}

void session_client::later(duration delay, std::function<void()> then) {
  world_.after(delay, [this, generation = generation_, then = std::move(then)] {
    if (is_silent_ || generation != generation_) return;
    if (world_.now() < frozen_until_) return later(frozen_until_ - world_.now(), then);
    world_.now() < session_->valid_until ? then() : lapse();
  });
}

// The handler is called once, with the response or after the timeout. The request may still arrive after that.
void session_client::attempt(wire::request request, duration wait, reply_handler then) {
  struct progress {
    engine::call_id call;
    log_index committed;
    bool is_over = false;
  };
  const auto shared = std::make_shared<progress>();
  const auto node = node_;
  const auto finish = [this, shared, node, then = std::move(then)](const reply& r) {
    if (std::exchange(shared->is_over, true)) return;
    if (holds_alternative<wire::client_gone>(r.what)) return lapse();
    if (holds_alternative<failure>(r.what) && !r.committed && node_ == node) node_ = (node + 1) % world_.size();
    then(r);
  };
  const auto latency = [this] { return random_.between(50us, random_.chance(0.02) ? 3s : 2ms); };
  const auto receive = [this, shared, finish, latency, generation = generation_](engine::call_id,
                                                                                 const wire::response& response, bool) {
    if (const auto* committed = get_if<wire::client_committed>(&response))
      shared->committed = committed->index;
    else if (generation == generation_ && !random_.chance(0.03))
      later(latency(), [finish, r = reply{response, shared->committed}] { finish(r); });
  };
  world_.after(latency(), [this, shared, node, receive, request = std::move(request)] {
    if (world_.up(node)) shared->call = work_.call(node, request, receive);
  });
  later(world_.up(node) ? wait + session_->ttl / 4 : duration(1ms), [this, shared, node, finish] {
    // Behind a proxy, the node does not notice that the client has given up.
    if (!shared->is_over && shared->call && random_.chance(0.5)) world_.cancel(node, shared->call);
    finish(reply());
  });
}

void session_client::write(wire::request request, reply_handler then) {
  request.client = session_->header;
  request.client.seq = ++session_->last_seq;
  session_->unresolved.insert(request.client.seq);
  send_write(std::move(request), std::move(then));
}

void session_client::send_write(wire::request request, reply_handler then) {
  if (!session_->unresolved.contains(request.client.seq)) return;
  request.client.ack = session_->unresolved.begin()->prev();
  attempt(request, 0s, [this, request, then](const reply& r) {
    if (!r.committed) {
      work_.clients.marks.add("world.client_retries");
      later(client_retry_pause, [this, request, then] { send_write(request, then); });
    } else if (session_->unresolved.erase(request.client.seq) != 0 && then) {
      then(r);
    }
  });
}

void session_client::open() {
  const auto credential = session_->header.credential;
  const machine::open_client command{.credential = credential,
                                     .instance = {"shop", fmt::to_string(credential.key)},
                                     .named = true,
                                     .ttl = session_->ttl};
  attempt(wire::client_open{command}, 0s, [this](const reply& r) {
    const auto* opened = get_if<wire::client_opened>(&r.what);
    if (opened == nullptr) return later(4 * client_retry_pause, [this] { open(); });
    session_->header.session = opened->session;
    session_->valid_until = session_->began + world_.on_client_clock(opened->valid);
    later(std::max<duration>(session_->began + session_->ttl / 3 - world_.now(), 0s), [this] { renew(); });
    register_workers();
    resend_keyed();
    poll();
  });
}

void session_client::renew() {
  wire::request request = wire::client_renew{};
  request.client = session_->header;
  attempt(std::move(request), 0s, [this, sent = world_.now(), before = work_.consensus.committed()](const reply& r) {
    const auto* state = get_if<wire::client_state>(&r.what);
    if (state == nullptr) return later(client_retry_pause, [this] { renew(); });
    on_state(*state);
    const auto until = session_->valid_until = sent + world_.on_client_clock(state->valid);
    for (const auto& [seq, lock] : session_->locks)
      lock.hold != 0 ? work_.locks.extended(lock.hold, until) : work_.clients.extended(lock.fence, sent);
    for (const auto handler : session_->handlers) work_.queues.extended(handler, until);
    work_.clients.renewed(state->index, log_index(before));
    later(std::max<duration>(sent + session_->ttl / 3 - world_.now(), 0s), [this] { renew(); });
  });
}

void session_client::poll() {
  const auto wait = session_->ttl / 8;
  wire::request request = wire::client_poll{session_->newest.index, session_->known, wait};
  request.client = session_->header;
  attempt(std::move(request), wait, [this](const reply& r) {
    const auto* state = get_if<wire::client_state>(&r.what);
    if (state == nullptr) return later(client_retry_pause, [this] { poll(); });
    on_state(*state);
    session_->known = state->deliveries;
    for (const auto& entry : state->entries) start(entry);
    for (const auto& run : state->runs) start(run);
    poll();
  });
}

void session_client::on_state(const wire::client_state& state) {
  if (state.index < session_->newest.index) return;
  session_->newest = state;
  update_locks();
}

void session_client::lapse() {
  for (const auto& [seq, lock] : session_->locks) work_.locks.ended(lock.hold);
  for (const auto handler : session_->handlers) work_.queues.ended(handler, false);
  if (session_->header.session) {
    work_.clients.marks.add("world.client_lapses");
    machine::close_client command;
    for (const auto& delivery : session_->started) command.started.push_back(delivery.fence);
    wire::request close = wire::client_close{std::move(command)};
    close.client = session_->header;
    world_.after(random_.between(0s, 1s), [this, close] { world_.call(node_, close); });
  }
  session_.reset();
  ++generation_;
}

}  // namespace coterie::sim
