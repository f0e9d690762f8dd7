// What all connections of the API share: the node, the time, the tokens, and what is held. The API is a state machine
// like the engine: bytes, answers and time come in, and it knows no socket and no thread. For one thread only.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/log.hpp"
#include "base/slow_subscribers.hpp"
#include "base/time.hpp"
#include "gateway/http_date.hpp"
#include "gateway/monitoring.hpp"
#include "gateway/quotas.hpp"
#include "services/tokens/types.hpp"
#include "wire/request.hpp"

namespace coterie::gateway {

class exchange;
class hub;
class instance_feed;
class local_clients;
class shared_lines;
struct problem;
struct route;

/// Numbers the calls of one hub.
using call_number = std::uint64_t;

/// The node, as the API sees it. It calls nothing of the hub from inside these.
class surroundings {
 public:
  /// The answers go to hub::on_answer under that number. Gives the node's own number for the call.
  virtual std::uint64_t submit(call_number, wire::request, std::optional<std::chrono::milliseconds> timeout) = 0;
  /// These two as runtime::driver has them, by the node's number.
  virtual void cancel(std::uint64_t call) = 0;
  virtual void end_runner(std::uint64_t call) = 0;
  virtual times now() = 0;
  /// For how long the node's session of that epoch is sure.
  virtual duration lease_left(session_epoch) = 0;
  /// Returns the identity of a local process, an empty text if it has exited, or nothing if that is unknown.
  virtual std::optional<std::string> process_identity(int pid) = 0;
  virtual void log(log_level, std::string) = 0;
  /// hub::next_wake() has come nearer.
  virtual void wake_sooner() = 0;

 protected:
  ~surroundings() = default;
};

struct hub_options {
  duration session_ttl = 5s;
  std::vector<std::string> names{};  ///< by which clients reach the port
  bool audit = false;                ///< each change and refusal is logged
  bool has_port = false;             ///< then the tokens are followed
  std::uint64_t nonce = 0;           ///< tickets of other nodes, and of earlier starts, have another one
  std::shared_ptr<memory_budget> budget = std::make_shared<memory_budget>();
  std::size_t max_connections = 20'000;  ///< the size of the table that tokens share
  health_source monitoring{};            ///< if set, the hub serves the pages of `--http` instead of the API
  /// Receives the duration of each authenticated request to a route, except for streams and long polls.
  std::function<void(const route&, duration)> observe_latency{};
};

/// Calls its function once when the time has come that it was set to last.
class alarm {
 public:
  alarm(hub& h, std::function<void()> f) : hub_(h), f_(std::move(f)) {}
  ~alarm() { set(never); }
  alarm(const alarm&) = delete;
  alarm& operator=(const alarm&) = delete;
  void set(instant);
  void set_in(duration);

 private:
  friend hub;
  hub& hub_;
  std::function<void()> f_;
  instant at_ = never;
};

/// Connections end before their hub.
class hub {
 public:
  using on_answer_of = std::function<void(const wire::response&, bool last)>;
  /// The hub calls a copy, so that the function may end its call. It therefore cannot keep state of its own.
  using receiver = std::function<void(call_number, const wire::response&, bool last)>;

  hub(surroundings&, hub_options);
  ~hub();
  hub(const hub&) = delete;
  hub& operator=(const hub&) = delete;

  // ---- for its driver ----
  void on_answer(call_number, const wire::response&, bool last);
  /// Calls that fail from now on may have been carried out.
  void on_halted() { halted_ = true; }
  void on_passive(bool is);
  void tick();
  instant next_wake() const { return alarms_.empty() ? never : alarms_.begin()->first; }

  // ---- for connections, exchanges and routes ----
  surroundings& node;
  const hub_options options;
  instant now() const { return node.now().steady; }
  bool has_halted() const { return halted_; }
  bool is_passive() const { return passive_; }

  call_number call(wire::request&&, std::optional<std::chrono::milliseconds> timeout, receiver);
  /// Nobody waits for the answer.
  void tell(wire::request);
  /// No answer comes any more. With `cancel` the node ends the call, too.
  void forget(call_number, bool cancel);
  void end_runner(call_number);

  /// As this node has them; null when it knows none of that id.
  const machine::token_record* token(std::string_view id) const;
  /// How often they have changed.
  std::uint64_t token_lists() const { return token_lists_; }
  /// So long before the node's lease ends a client is told that it is over, so that it knows before anybody else owns
  /// what it had.
  duration grace() const { return std::min<duration>(1s, options.session_ttl / 5); }
  /// At most some lines a second: who is refused decides how often.
  void log_refusal(std::string);
  /// Logs that a subscriber has lost a message, within the limits of slow_subscribers.
  void log_slow_subscriber(std::string_view channel);

  /// Counts a refusal, and returns a `limit` with Retry-After.
  problem overloaded_by(std::string detail) const;
  problem out_of_memory() const;
  /// Returns true if data that cannot wait has taken a caller beyond the whole budget. Its slow streams then end.
  bool is_overdrawn(const account&) const;

  budget_queue memory{options.budget, [this] { admit_.set(now()); }};
  quotas shares{memory, options.max_connections};
  struct open_view {
    quotas::slot slot;
    instant expiry;
  };
  /// These are the views in which callers list keys with one request for each page.
  std::map<std::uint64_t, open_view> views;
  /// Exchanges that are not finished, which may outlive their connections.
  std::list<std::shared_ptr<exchange>> exchanges;
  /// Those that other requests can name: holds by their lock and fence, work by its ticket.
  std::map<std::string, exchange*, std::less<>> named;
  /// The lists of instances that are being read for watchers, by caller, token prefixes and request target.
  using feed_key = std::tuple<const void*, std::vector<std::string>, std::string>;
  std::map<feed_key, std::weak_ptr<instance_feed>> instance_feeds;
  std::uint64_t last_worker = 0;
  http_date date;
  std::unique_ptr<local_clients> processes;
  std::unique_ptr<shared_lines> lines;

 private:
  friend alarm;
  struct open_call {
    std::uint64_t of_node = 0;
    receiver answer;
    std::optional<std::string> awaited_lock{};  // the lock that the call waits for, until its first answer
  };
  void follow_tokens();
  void admit_waiting();
  void release_unseen(call_number, const wire::response&);

  std::set<std::pair<instant, alarm*>> alarms_;
  std::unordered_map<call_number, open_call> calls_;
  // The most recently cancelled waits for locks, whose grants may already be on their way from the node.
  static constexpr std::size_t max_cancelled_waits = 1'024;
  std::deque<std::pair<call_number, std::string>> cancelled_waits_;
  call_number last_call_ = 0;
  std::map<std::string, machine::token_record, std::less<>> tokens_;
  alarm ask_again_{*this, [this] { follow_tokens(); }};
  alarm admit_{*this, [this] { admit_waiting(); }};
  instant logged_{};
  slow_subscribers slow_subscribers_{"an HTTP subscriber"};
  std::uint64_t token_lists_ = 0;
  bool halted_ = false, passive_ = false;
};

}  // namespace coterie::gateway
