// An application that follows docs/reference/session-protocol.md with engine requests. It outlives its nodes, moves
// between them and freezes. Its requests may be delayed, and its responses may be lost. Its clock is exact.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "services/clients/protocol.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

class workload;

class session_client {
 public:
  session_client(world& w, workload& work, std::uint64_t seed) : world_(w), work_(work), random_(seed) {}
  /// Opens a session if there is none, and otherwise does what `x` draws.
  void perform(const operation&);
  /// The process stops for good without closing its session.
  void fall_silent() { is_silent_ = true; }

 private:
  struct reply {
    wire::response what = failure{errc::indeterminate, "the attempt got no response"};
    log_index committed{};  ///< It is zero unless this is the committed outcome of a write.
  };
  using reply_handler = std::function<void(const reply&)>;
  struct lock_request {
    std::string name;
    log_index committed{};
    std::uint64_t fence = 0;
    std::uint64_t hold = 0;  ///< The lock checker's id, or 0 if it does not judge this request.
  };
  struct session {
    machine::client_header header;
    wire::milliseconds ttl{0};
    virtual_time began{}, valid_until{};
    request_seq last_seq;
    std::set<request_seq> unresolved;
    wire::client_state newest;
    std::map<request_seq, lock_request> locks;
    std::vector<wire::delivery_id> known;
    std::set<wire::delivery_id> started;  ///< These deliveries have no confirmed result yet.
    std::set<std::uint64_t> handlers;     ///< The queue checker's ids of the entries that are being processed.
    std::map<std::string, std::uint32_t> busy_slots;  ///< By queue.
    bool wants_drain = false;                         ///< The next handler outlasts a drain.
  };

  struct keyed_write {
    wire::request request;
    session_epoch sent_in;
    log_index seen;  ///< The highest index that the client had seen before the first attempt.
  };

  // session_client.cpp has the session and its requests.
  /// Calls the function once the process runs, provided that the current session is still valid then.
  void later(duration, std::function<void()>);
  void attempt(wire::request, duration wait, reply_handler);
  void write(wire::request, reply_handler = {});
  void send_write(wire::request, reply_handler);
  void open();
  void renew();
  void poll();
  void on_state(const wire::client_state&);
  void lapse();

  // session_client_work.cpp has what the application does with the session.
  void act(const operation&);
  void register_workers();
  void increment();
  void acquire(const std::string& name, bool try_only, duration release_after);
  void on_granted(lock_request&, std::uint64_t fence);
  void update_locks();
  void release(request_seq);
  void break_lock(std::size_t node);
  void start(const wire::delivered_entry&);
  duration drain();
  void start_stage(const wire::delivered_entry&);
  void end_delivery(const std::string& queue, const machine::entry_end&);
  void start(const wire::delivered_run&);

  // session_client_resends.cpp has keyed writes, and the cursors of their journal.
  void write_keyed(rng&);
  void send_keyed(keyed_write);
  void resend_keyed();
  void take_new_cursor();

  world& world_;
  workload& work_;
  rng random_;
  std::optional<session> session_;
  std::uint64_t generation_ = 0;                // It increases whenever a session lapses.
  std::map<std::uint64_t, keyed_write> keyed_;  // They have no outcome yet, and outlive their session.
  std::uint64_t last_keyed_ = 0;
  std::size_t node_ = 0;
  virtual_time frozen_until_{};
  bool is_silent_ = false;
};

}  // namespace coterie::sim
