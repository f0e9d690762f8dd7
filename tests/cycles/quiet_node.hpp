// A cluster of one real engine with the real store, on a virtual clock and in the caller's thread. It keeps nothing of
// a call that has ended, so that it does not grow by itself. It must not know which costs a test measures.
#pragma once

#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "node/engine.hpp"
#include "store/store.hpp"

namespace coterie::test {

/// Every function fails the test if the node stops, or if a call gets an error that the test did not expect.
class quiet_node {
 public:
  struct options {
    coterie::engine::options engine;
    coterie::store::options store;
  };
  static constexpr const char* name = "quiet";

  /// Starts or restarts the node in this directory, and returns when it is active.
  quiet_node(const std::filesystem::path& directory, const options&, wall_time now);

  /// Sends a request that has one response, and returns that.
  template <class Request>
  wire::response_to<Request> ask(Request r, const machine::client_header& client = {}) {
    const auto call = start(std::move(r), client);
    auto response = next<wire::response_to<Request>>(call);
    close(call);
    return response;
  }
  /// Sends a request whose call stays open until close().
  engine::call_id start(wire::request, const machine::client_header& = {});
  /// Waits for the call's next response of this type, and drops those before it.
  template <class Response>
  Response next(engine::call_id call) {
    return get<Response>(next(call, [](const wire::response& r) { return holds_alternative<Response>(r); }));
  }
  /// Cancels the call unless it has ended, and drops its responses.
  void close(engine::call_id);

  /// Lets time pass. Timers may fire up to 250 ms late, which saves most turns of an idle node.
  void run(duration);
  /// Lets enough time pass for the node to save its state.
  void rest() { run(1s); }
  /// Reads everything except the log from the store, as a snapshot or a comparison does. Returns the number of rows.
  std::size_t read_all_rows();

  wall_time now() const { return clocks().wall; }
  /// Returns the size of the rows that went to the write-ahead log.
  std::size_t logged_bytes() const { return logged_bytes_; }

  /// The types of the requests that were sent.
  std::set<std::string_view> sent;

 private:
  struct open_call {
    std::string_view type;
    std::vector<wire::response> responses{};
    bool has_ended = false;
  };

  times clocks() const;
  wire::response next(engine::call_id, bool (*is_wanted)(const wire::response&));
  void wake_by(instant latest, duration shortest_sleep = 1ms);
  void handle(engine::event);
  void write(const engine::write&);
  store::page read(const store::query&);
  void perform(engine::action&);

  const wall_time started_;
  instant steady_{1h};
  std::unique_ptr<store> store_;
  std::optional<engine::engine> engine_;
  std::vector<engine::event> events_;
  std::map<engine::call_id, open_call> calls_;
  engine::call_id last_call_;
  std::size_t logged_bytes_ = 0;
};

}  // namespace coterie::test
