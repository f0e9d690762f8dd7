// One request and its answer, as routes see them: what was asked and by whom, the calls to the node, and one reply or a
// stream of lines. When it is finished none of its functions is called any more, and its streams at the node end.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "gateway/access.hpp"
#include "gateway/arguments.hpp"
#include "gateway/hub.hpp"
#include "gateway/problems.hpp"
#include "gateway/read_turn.hpp"
#include "gateway/request.hpp"
#include "gateway/requester.hpp"
#include "gateway/routes.hpp"
#include "gateway/shared_lines.hpp"
#include "services/locks/types.hpp"

namespace coterie::gateway {

class connection;

/// What goes on for as long as a request is open. Its exchange owns it.
class activity {
 public:
  explicit activity(exchange& of) : x(of) {}
  virtual ~activity() = default;
  activity(const activity&) = delete;
  activity& operator=(const activity&) = delete;

  /// Nothing reaches the client any more. `in_order`: it has closed, and so knows. The exchange is to be finished, now
  /// or later.
  virtual void on_gone(bool in_order);
  /// The client has taken all that it was sent.
  virtual void on_drained() {}
  /// The node puts its work down.
  virtual void on_passive() {}
  /// Of a body that goes on.
  virtual void on_line(std::string_view) {}
  /// Nothing was said for some seconds.
  virtual void beat();
  virtual bool ends_with_token() const { return true; }

 protected:
  exchange& x;
};

class exchange : public std::enable_shared_from_this<exchange> {
 public:
  exchange(hub&, connection&, request&&);
  /// Creates an item of a batch. It has the same caller as the batch, and cannot stream. The batch fills in `asked`.
  exchange(const exchange& batch, requester&);

  hub& all;
  request asked;
  caller who;
  bool needs_answer = false;  ///< A GET waits for the node's answer even if its client has gone, as a write does.
  std::string name;           ///< of routes that have one
  arguments query;
  machine::client_header session;  ///< Every call to the node carries it.
  const int peer_pid;

  // ---- what was asked ----
  arguments body(std::string_view shape) const { return arguments::of_json(asked.body, shape); }
  /// Refuses a name that the caller's token does not reach; an empty one is a prefix of all.
  void check_reach(std::string_view) const;
  /// The same token; or the same user at the same kind of socket.
  bool has_caller_of(const exchange&) const;
  std::optional<wire::staleness> staleness() const;
  std::optional<machine::lock_guard> guard() const;
  std::uint32_t limit() const;
  /// Returns the parameter `client`, by which a client library identifies itself without a session.
  std::string client_id() const;

  // ---- the node ----
  /// One answer. A failure becomes the exchange's own.
  template <wire::declared_request Request, class F>
  void ask(Request r, F then, std::optional<milliseconds> timeout = {}) {
    constexpr auto kind =
        std::is_trivially_copyable_v<wire::response_to<Request>> ? expects::fixed_size : expects::any_size;
    call(std::move(r), timeout, kind, [this, then = std::move(then)](const wire::response& a, bool) mutable {
      if (const auto* wanted = get_if<wire::response_to<Request>>(&a)) return then(*wanted);
      if (const auto* f = get_if<failure>(&a)) fail(*f);
    });
  }
  /// The same for a request that is chosen at run time and returns no value.
  void execute(wire::request r, std::function<void()> then, std::optional<milliseconds> timeout = {}) {
    call(std::move(r), timeout, expects::fixed_size, [this, then = std::move(then)](const wire::response& a, bool) {
      if (const auto* f = get_if<failure>(&a)) return fail(*f);
      then();
    });
  }
  /// One answer, which may be a failure.
  void ask_any(wire::request r, hub::on_answer_of f) { call(std::move(r), {}, expects::any_size, std::move(f)); }
  /// All answers, failures too. Returns the number for cancel(), or 0 for a read that needs a reservation.
  call_number follow(wire::request r, hub::on_answer_of f) {
    return call(std::move(r), {}, expects::stream, std::move(f));
  }
  /// The node ends the call, and no answer comes any more.
  void cancel(call_number);
  /// Reserves memory for a response of this size, and calls `then`, now or later. The request is refused if it waits
  /// too long, unless its stream has begun. Reads do this by themselves, so an exchange makes one large read at a time.
  void reserve_response(std::size_t size, std::function<void()> then);
  void release_response() { response_memory_.release(); }
  /// Returns false if an event of this size should wait, or be dropped, because the caller holds too much memory.
  bool has_room_for(std::size_t size) const;
  /// Returns null if the caller already has its share of the table.
  quotas::slot take_slot(shared_table t) { return all.shares.take(t, account_); }
  const std::shared_ptr<account>& payer() const { return account_; }
  /// For an alarm of its activity.
  std::function<void()> guarded(std::function<void()>);

  // ---- the answer: each of these three finishes the exchange ----
  /// With the route's status; null is no body. A large response to a read becomes 429 if its caller is over its share.
  void reply(const json& = nullptr);
  void reply(std::string_view type, std::string_view body, std::string_view headers, unsigned status = 0);
  /// As the answer, or as the last line.
  void fail(const problem&);
  void fail(const failure&);

  // ---- a stream ----
  template <class Activity, class... Arguments>
  Activity& start(Arguments&&... a) {
    if (asked.method == "HEAD") refuse(errc::bad_argument, "HEAD is not supported for streaming responses: use GET");
    refuse_as_item();
    auto made = std::make_unique<Activity>(*this, std::forward<Arguments>(a)...);
    auto& it = *made;
    activity_ = std::move(made);
    return it;
  }
  /// The first line does that by itself.
  void begin();
  void say(const json& line) { say_text(text_of(line)); }
  void say_text(std::string_view line);
  /// Sends the document that `build` returns, for an event that other streams may send too. See shared_lines.hpp.
  template <class Build>
  void say_shared(const line_source& source, Build build) {
    if (const auto* kept = all.lines->find(source)) return say_text(*kept);
    auto line = text_of(build());
    say_text(line);
    all.lines->offer(source, std::move(line));
  }
  /// Sends a part of a stream that does not consist of JSON lines. It has no heartbeats and no last line.
  void send_part(std::string_view type, std::string_view data);
  /// Says the last line, and finishes.
  void end();
  /// Says why, and is to its activity as if the client had vanished.
  void cut(const problem&);
  bool is_slow() const;
  bool is_streaming() const { return streams_; }
  bool has_client() const { return client_ != nullptr; }
  /// Since the request came: so a client sees by how much a line was late.
  std::int64_t age_ms() const;
  /// Other requests find it under that in hub::named, until it is finished.
  void be_named(std::string);
  activity* doing() const { return activity_.get(); }
  /// With `api-audit`: what the log says of it beside its route.
  void note(std::string_view);
  void finish();

  // ---- for its connection and its hub ----
  void admit();
  /// Like reserve_response(). The memory stays reserved until the node has answered.
  void reserve_body(std::size_t size, std::function<void()> then);
  void serve(std::string body);
  void on_lines(std::string_view);
  void on_drained();
  void on_gone(bool in_order);
  void on_passive();
  void check_token();
  /// It goes on until the client closes.
  bool lasts() const { return activity_ != nullptr; }

 private:
  enum class expects : std::uint8_t { fixed_size, any_size, stream };
  struct open_call {
    call_number number;
    bool is_stream;
    std::shared_ptr<hub::on_answer_of> then;  // It is shared, because the function may end its own call.
  };
  /// Admits a call to the node. Every route's reads pass through here, and its response through reply().
  call_number call(wire::request&&, std::optional<milliseconds> timeout, expects, hub::on_answer_of&&);
  void read_in_turn(wire::request, std::optional<milliseconds> timeout, hub::on_answer_of);
  void read_reserved(wire::request, std::optional<milliseconds> timeout, bool is_stream, hub::on_answer_of);
  void deliver_read(const hub::on_answer_of&, const wire::response&, bool last);
  call_number submit(wire::request, std::optional<milliseconds> timeout, bool is_stream, hub::on_answer_of);
  void on_answer(call_number, const wire::response&, bool last);
  void reserve(reservation&, std::size_t size, std::function<void()> then);
  void limit_wait();
  void on_waited_too_long();
  bool may_refuse() const;
  bool exceeds_share(std::size_t response_size) const;
  void shed_if_backlogged();
  void watch_expiry();
  template <class F>
  void guard_run(F);
  void on_alarm(void (exchange::*handler)());
  void refuse_as_item() const;
  void find_route();
  void look_up_token();
  void let_in();
  void read_session();
  bool requires_quorum() const;
  bool acts_before_quorum() const;
  void follow_quorum(bool is_admitted);
  void read_body();
  void need_token();
  void write_end(const problem*);
  void log(unsigned status, std::string_view more);
  void on_beat();
  void observe_latency() const;

  requester* client_;             // null when it is answered, or the client is gone
  connection* const connection_;  // It is valid as long as client_ is set, and null for an item of a batch.
  std::string peer_;
  const route* route_ = nullptr;
  std::span<const std::string_view> parameters_;  // those that the route accepts
  const instant began_;
  std::optional<milliseconds> timeout_;
  std::uint64_t token_lists_ = 0;  // as the hub counted them when the token was taken
  std::vector<open_call> calls_;
  std::optional<std::list<std::shared_ptr<exchange>>::iterator> in_hub_;  // admit() sets it.
  std::string named_, other_methods_;
  std::string commit_header_;  // marks the response as the committed outcome of a session's write
  std::shared_ptr<account> account_;
  std::optional<std::list<instant>::iterator> unanswered_;  // its entry in the account
  reservation body_memory_{account_}, response_memory_{account_};
  std::size_t admitted_response_ = 0;  // the largest reservation that was granted for the response
  read_turn turn_{all};
  alarm beat_{all, [this] { on_alarm(&exchange::on_beat); }};
  alarm memory_deadline_{all, [this] { on_alarm(&exchange::on_waited_too_long); }};
  alarm token_expiry_{all, [this] { on_alarm(&exchange::watch_expiry); }};
  bool is_in_ = false, streams_ = false, has_spoken_ = false, is_finished_ = false, is_long_poll_ = false;
  bool has_lines_ = true, is_reading_in_turn_ = false;
  bool has_written_ = false;  // The node has received a call that may change something.
  std::unique_ptr<activity> activity_;
};

/// `{"items", "next"}`, and how old that is.
json page_of(json items, json next = nullptr, const std::optional<wire::as_of>& = {});
json with_age(json, const std::optional<wire::as_of>&);

}  // namespace coterie::gateway
