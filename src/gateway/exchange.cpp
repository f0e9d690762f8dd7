#include "gateway/exchange.hpp"

#include <algorithm>
#include <exception>

#include <fmt/compile.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/limit_kind.hpp"
#include "gateway/connection.hpp"
#include "gateway/page.hpp"
#include "gateway/route_index.hpp"
#include "gateway/session_headers.hpp"
#include "gateway/shapes.hpp"
#include "render/items.hpp"
#include "services/clients/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "services/tokens/protocol.hpp"
#include "wire/request.hpp"

namespace coterie::gateway {

namespace {
constexpr duration beat_period = 4s;  // a quiet stream is found after two of these at most
constexpr std::string_view version_1 = "/v1/";
constexpr std::size_t most_unwanted_body = 1'024;
constexpr milliseconds max_wait_for_memory = 5s;
constexpr std::size_t usual_response = 128u << 10;
constexpr std::size_t unreserved_item_response = 4u << 10;  // A full batch stays within 1 MiB.
constexpr std::size_t small_item_response = 1u << 10;
constexpr std::size_t max_waiting_bodies = 256;  // for each caller; each has been read up to 64 KiB
constexpr std::size_t sizeable_body = 1'024, backlog_requests = 64;
constexpr duration backlog_age = 1s;

/// Returns the size limit of a read whose size the engine can check before it builds the response, or null.
std::uint32_t* max_bytes_of(wire::request& r) {
  if (auto* get = get_if<wire::get_kv>(&r)) return &get->max_bytes;
  if (auto* poll = get_if<wire::client_poll>(&r)) return &poll->max_bytes;
  auto* journal = get_if<wire::read_journal>(&r);
  return journal != nullptr ? &journal->max_bytes : nullptr;
}

/// Returns true if the caller has asked the node to hold the request until something happens.
bool waits_for_event(const wire::request& r) {
  if (const auto* poll = get_if<wire::client_poll>(&r)) return poll->wait > 0ms;
  if (const auto* journal = get_if<wire::read_journal>(&r)) return journal->wait;
  return holds_alternative<wire::wait_entry>(r);
}

/// Percent-encodes all but printable ASCII, so that a client cannot write control characters to the log.
std::string loggable(std::string_view text) {
  std::string out;
  for (const char c : text.substr(0, 300))
    out += c >= ' ' && c <= '~' ? std::string(1, c) : fmt::format("%{:02X}", static_cast<unsigned char>(c));
  return out;
}
}  // namespace

void activity::on_gone(bool) { x.finish(); }
void activity::beat() { x.say_text(R"({"type":"beat"})"); }

exchange::exchange(hub& h, connection& c, request&& r)
    : all(h),
      asked(std::move(r)),
      peer_pid(c.entrance().pid),
      client_(&c),
      connection_(&c),
      peer_(c.entrance().peer),
      began_(h.now()),
      account_(c.payer()) {}

exchange::exchange(const exchange& batch, requester& item)
    : all(batch.all),
      who(batch.who),
      peer_pid(batch.peer_pid),
      client_(&item),
      connection_(nullptr),
      peer_(batch.peer_),
      began_(batch.began_),
      token_lists_(batch.token_lists_),
      account_(batch.account_) {}

template <class F>
void exchange::guard_run(F f) {
  if (is_finished_) return;
  const auto alive = shared_from_this();
  try {
    f();
  } catch (const problem& p) {
    cut(p);
  } catch (const std::exception& e) {
    all.node.log(log_level::error, fmt::format("internal error in the HTTP API at {} {}: {}", asked.method,
                                               loggable(asked.path()), e.what()));
    cut({"indeterminate", "an internal error interrupted the request: see the node's log"});
  }
}

std::function<void()> exchange::guarded(std::function<void()> f) {
  return [this, f = std::move(f)] { guard_run(f); };
}

void exchange::on_alarm(void (exchange::*handler)()) { guard_run(std::bind_front(handler, this)); }

// ---- the way in ----------------------------------------------------------------------------------------------------

void exchange::admit() {
  in_hub_ = all.exchanges.insert(all.exchanges.end(), shared_from_this());
  guard_run([this] {
    if (all.options.monitoring) return serve_monitoring(*this);
    if (connection_ == nullptr) {
      find_route();
      return let_in();
    }
    const auto& door = connection_->entrance();
    if (door.is_surplus)
      throw all.overloaded_by("this node has reached its connection limit: retry later, or use another node");
    check_site(asked, door, all.options.names);
    if (asked.path() == "/" && (asked.method == "GET" || asked.method == "HEAD")) return serve_page(*this);
    find_route();
    if (door.role) who.may = *door.role;
    if (door.role || (route_ != nullptr && !route_->needs)) return let_in();
    who = shown_in(asked);
    look_up_token();
  });
}

void exchange::refuse_as_item() const {
  if (connection_ == nullptr)
    refuse(errc::bad_argument, "a batch cannot contain a stream, a wait, a renewal or HEAD: send this request alone");
}

void exchange::find_route() {
  if (!asked.target.starts_with(version_1)) return;
  const auto path = asked.path().substr(version_1.size());
  const auto method = asked.method == "HEAD"sv ? "GET"sv : asked.method;
  const auto named_apart = [&] {
    return asked.target.find("?name=") != path.npos || asked.target.find("&name=") != path.npos;
  };
  for (const auto& [r, parameters] : routes_near(path)) {
    const bool fits =
        r->has_name() ? path.starts_with(r->path) || (path == r->path.substr(0, r->path.size() - 1) && named_apart())
                      : path == r->path;
    if (!fits) continue;
    if (r->method == method) {
      route_ = r;
      parameters_ = parameters;
    } else if (route_ == nullptr) {
      other_methods_.append(other_methods_.empty() ? "" : ", ").append(r->method);
      // A route that has only a stream refuses HEAD.
      if (r->method == "GET" && (r->lines.empty() || !r->answer.empty())) other_methods_.append(", HEAD");
    }
  }
}

// A token that was made a moment ago may not have reached this node.
void exchange::look_up_token() {
  const auto take = [this](const machine::token_record* known) {
    if (!is_valid(who, known, all.node.now().wall)) throw problem{"no_token", "the token is unknown or has expired"};
    who = *known;
    token_lists_ = all.token_lists();
    let_in();
  };
  if (const auto* known = all.token(who.id); known != nullptr && known->hash == who.hash) return take(known);
  ask(wire::list_tokens{}, [this, take](const wire::token_list& l) {
    const auto it = std::ranges::find(l.tokens, who.id, &machine::token_record::id);
    take(it == l.tokens.end() ? nullptr : &*it);
  });
}

void exchange::let_in() {
  is_in_ = true;
  if (connection_ != nullptr) {
    if (!who.id.empty()) account_ = all.shares.account_of(who.id, true);
    body_memory_.move_to(account_);
    response_memory_.move_to(account_);
    connection_->charge_to(account_);
  }
  if (route_ == nullptr && other_methods_.empty())
    refuse(errc::not_found, "there is no such route: /v1/openapi.json lists all routes");
  if (route_ == nullptr)
    throw problem{"other_method", "the method is not allowed: this path supports " + other_methods_};
  if (route_->needs && who.may < *route_->needs)
    throw problem{"not_allowed", fmt::format("permission denied: this route requires the role {}",
                                             render::role_names.at(static_cast<std::size_t>(*route_->needs)))};
  if (!route_->may_be_item || asked.method == "HEAD"sv) refuse_as_item();
  const auto path = asked.path();
  if (const auto rest = std::string_view(asked.target).substr(path.size()); rest.size() > 1)
    query = arguments::of_query(rest.substr(1), parameters_);
  timeout_ = query.span("timeout_ms");
  if (route_->has_name()) {
    name = decoded(path.substr(std::min(version_1.size() + route_->path.size(), path.size())));
    if (!name.empty() && query.has("name"))
      refuse(errc::bad_argument, "the resource name is specified in both the URL path and ?name=: remove one of them");
    if (name.empty()) name = query.text("name");
    if (name.empty())
      refuse(errc::bad_name, "the resource name is empty: append it to the URL path, or pass it as ?name=");
  }
  // A condition or a key that is passed over would make a change that was not meant.
  for (const auto& [header, said] : {std::pair("If-Match", &asked.if_match),
                                     {"If-None-Match", &asked.if_none_match},
                                     {"Coterie-If-Duplicate", &asked.if_duplicate},
                                     {"Idempotency-Key", &asked.idempotency_key}})
    if (*said && route_->method != "GET" && route_->options.find(header) == path.npos)
      refuse(errc::bad_argument, fmt::format("this route does not support the {} header: remove it", header));
  if (route_->needs && (route_->has_name() || route_->sees_all)) check_reach(name);
  read_session();
  requires_quorum() && !acts_before_quorum() ? follow_quorum(false) : read_body();
}

bool exchange::requires_quorum() const {
  if (!asked.require_quorum) return false;
  const auto value = lowered(*asked.require_quorum);
  if (value != "true" && value != "false") refuse(errc::bad_argument, "Coterie-Require-Quorum must be true or false");
  return value == "true";
}

bool exchange::acts_before_quorum() const { return route_->acts_before_wait && query.flag("wait"); }

// A change that the node has received keeps its own outcome, because `no_quorum` promises that nothing was done.
void exchange::follow_quorum(bool is_admitted) {
  follow(wire::follow_quorum{}, [this, is_admitted](const wire::response& r, bool) mutable {
    const auto* f = get_if<failure>(&r);
    if (!std::exchange(is_admitted, true)) return f != nullptr ? fail(problem_of(*f)) : read_body();
    if (f != nullptr && f->code == errc::no_quorum && (lasts() || !has_written_)) throw problem_of(*f);
  });
}

void exchange::read_body() {
  client_->read_body(route_->body.empty() ? most_unwanted_body : route_->most_body,
                     route_->body_goes_on && asked.chunked);
}

void exchange::read_session() {
  const auto use = route_->session;
  session = session_in(asked, who);
  if (session.session && use == session_use::none)
    refuse(errc::bad_argument, "this route does not support the Coterie-Session header: remove it");
  if (!session.session && use > session_use::optional)
    refuse(errc::bad_argument, "this route requires the header Coterie-Session: see POST /v1/sessions");
  if (session.session && !session.seq && use <= session_use::write)
    refuse(errc::bad_argument, "a session's write requires the header Coterie-Sequence with a number from 1");
  session.automatic_key = session.automatic_key && asked.idempotency_key;
}

void exchange::serve(std::string whole_body) {
  asked.body = std::move(whole_body);
  if (!is_finished_) body_memory_.resize(asked.body.size() * wire::payload_copies);
  guard_run([this] {
    need_token();  // the body may have taken its time
    // curl -d wait_ms=0 must not wait for ever.
    if (route_->body.empty() && asked.body.find_first_not_of("{} \r\n") != std::string::npos)
      refuse(errc::bad_argument, "this route does not accept a body: pass parameters in the query string");
    const bool may_shed = route_->sheddable && asked.body.size() > sizeable_body;
    if (may_shed) shed_if_backlogged();
    for (const auto required : parts_of(route_->required, ' '))
      if (required != "body") query.need({std::string(required).c_str()});
    route_->serve(*this);
    if (acts_before_quorum() && requires_quorum()) follow_quorum(true);
    if (may_shed && !is_finished_ && !lasts())
      unanswered_ = account_->unanswered.insert(account_->unanswered.end(), all.now());
    if (lasts()) body_memory_.release();
    watch_expiry();
  });
  std::string().swap(asked.body);
  asked.authorization.reset();
}

// Parsing a change that will time out anyway takes CPU time from the changes that can still succeed.
void exchange::shed_if_backlogged() {
  const auto& backlog = account_->unanswered;
  if (backlog.size() >= backlog_requests && all.now() - backlog.front() > backlog_age)
    throw all.overloaded_by("this caller sends changes faster than the cluster applies them: retry later");
}

// One that this node has not heard of yet was looked up a moment ago.
void exchange::need_token() {
  if (who.id.empty()) return;
  const auto* known = all.token(who.id);
  if (known == nullptr && all.token_lists() == token_lists_) known = &who;
  const bool exists = is_valid(who, known, all.node.now().wall);
  if (exists && !narrows(who, *known)) return void(who.ends = known->ends);
  if (has_written_ && !lasts())
    throw problem{"indeterminate",
                  "the token ended during the request, so the change may or may not have been applied"};
  // Clients retry this, and the retry is authorized with what is left of the token.
  if (exists && !lasts()) refuse(errc::unavailable, "the token was narrowed during the request: send it again");
  throw problem{"no_token", "the token has been removed or narrowed, or has expired"};
}

void exchange::check_token() {
  if (is_in_) guard_run([this] { watch_expiry(); });
}

// The wall clock may jump, so a distant expiry is checked periodically.
void exchange::watch_expiry() {
  if (client_ == nullptr || (activity_ && !activity_->ends_with_token())) return;
  need_token();
  if (who.ends != wall_time()) token_expiry_.set_in(std::min<milliseconds>(who.ends - all.node.now().wall, 4s));
}

bool exchange::has_caller_of(const exchange& other) const {
  return who.id == other.who.id &&
         (who.id.empty() ? peer_ == other.peer_ && who.may == other.who.may : who.hash == other.who.hash);
}

void exchange::check_reach(std::string_view what) const {
  if (!reaches(who, what))
    throw problem{"not_allowed", fmt::format("permission denied: this token is limited to names that begin with {}",
                                             fmt::join(who.names, " or "))};
}

std::optional<wire::staleness> exchange::staleness() const {
  const auto most = query.span("max_age_ms");
  return most || query.flag("stale") ? std::optional(wire::staleness{most}) : std::nullopt;
}

std::optional<machine::lock_guard> exchange::guard() const {
  if (!query.has("lock") && !query.has("fence")) return std::nullopt;
  query.need({"lock", "fence"});
  check_reach(query.text("lock"));
  return machine::lock_guard{query.text("lock"), query.number("fence")};
}

std::uint32_t exchange::limit() const {
  const auto n = query.number<std::uint32_t>("limit", 100);
  if (n < 1 || n > 10'000) refuse(errc::bad_argument, fmt::format("'limit' must be from 1 to 10000, but is {}", n));
  return n;
}

std::string exchange::client_id() const {
  auto id = query.text("client");
  if (id.size() > 64) refuse(errc::bad_argument, "'client' must have at most 64 characters");
  return id;
}

// ---- the memory budget ---------------------------------------------------------------------------------------------

void exchange::reserve(reservation& memory, std::size_t size, std::function<void()> then) {
  if (memory.try_reserve(size * wire::payload_copies)) return then();
  limit_wait();
  memory.wait_for(size * wire::payload_copies, guarded([this, granted = std::move(then)] {
                    memory_deadline_.set(never);
                    granted();
                  }));
}

void exchange::limit_wait() {
  memory_deadline_.set_in(std::min(timeout_.value_or(max_wait_for_memory), max_wait_for_memory));
}

void exchange::on_waited_too_long() {
  if (!streams_) fail(all.out_of_memory());
}

void exchange::reserve_body(std::size_t size, std::function<void()> then) {
  if (account_->waiting() >= max_waiting_bodies) return fail(all.out_of_memory());
  reserve(body_memory_, size, std::move(then));
}

void exchange::reserve_response(std::size_t size, std::function<void()> then) {
  admitted_response_ = std::max(admitted_response_, size * wire::payload_copies);
  reserve(response_memory_, size, std::move(then));
}

// A refusal promises that nothing was changed. Renewals and the pages of `--http` must work under any load.
bool exchange::may_refuse() const {
  return !has_written_ && !all.options.monitoring && (route_ == nullptr || route_->sheddable);
}

// A response stays in memory until its client reads it. A caller that holds next to nothing is always served.
bool exchange::exceeds_share(std::size_t response_size) const {
  const auto small = connection_ != nullptr ? wire::small_payload : small_item_response;
  return response_size > std::max(small, admitted_response_) && account_->used() > wire::small_payload &&
         account_->is_over_share();
}

bool exchange::has_room_for(std::size_t size) const {
  return size <= wire::small_payload || response_memory_.size() > 0 || !account_->is_over_share();
}

// ---- the node ------------------------------------------------------------------------------------------------------

// The turn lasts while one read leads to the next, because the route keeps the earlier responses.
void exchange::read_in_turn(wire::request r, std::optional<milliseconds> timeout, hub::on_answer_of f) {
  is_reading_in_turn_ = true;
  const hub::on_answer_of deliver = [this, then = std::move(f)](const wire::response& a, bool last) {
    is_reading_in_turn_ = false;
    then(a, last);
    if (!is_reading_in_turn_) turn_.end();
  };
  if (turn_.take(account_, *route_)) return void(submit(std::move(r), timeout, false, deliver));
  if (may_refuse()) limit_wait();
  turn_.wait(guarded([this, read = std::move(r), timeout, deliver] {
    memory_deadline_.set(never);
    submit(read, timeout, false, deliver);
  }));
}

// The connection charges the bytes that `f` writes, and `f` may begin the next read.
void exchange::deliver_read(const hub::on_answer_of& f, const wire::response& a, bool last) {
  if (last || holds_alternative<wire::entries>(a)) release_response();
  f(a, last);
}

// A read must not wait for an event while it has memory reserved.
void exchange::read_reserved(wire::request r, std::optional<milliseconds> timeout, bool is_stream,
                             hub::on_answer_of f) {
  const auto size = std::max(wire::response_limit(r), wire::small_payload);
  if (auto* journal = get_if<wire::read_journal>(&r)) journal->wait = false;
  if (auto* poll = get_if<wire::client_poll>(&r)) poll->wait = 0ms;
  reserve_response(size, [=, this, whole = std::move(r), then = std::move(f)] {
    submit(whole, timeout, is_stream, std::bind_front(&exchange::deliver_read, this, then));
  });
}

// Most reads that could be large are small. Such a read is first tried with a size limit, without waiting. Only if it
// exceeds that limit does it reserve memory for the largest response, and run again.
call_number exchange::call(wire::request&& r, std::optional<milliseconds> timeout, expects kind,
                           hub::on_answer_of&& f) {
  const bool is_stream = kind == expects::stream, is_long_poll = waits_for_event(r);
  if (is_long_poll) refuse_as_item();
  is_long_poll_ = is_long_poll_ || is_long_poll;
  const auto limit = wire::response_limit(r);
  const bool has_unknown_size = kind == expects::any_size && limit == 0 && !traits_of(r).writes();
  if (has_unknown_size && is_in_ && route_->sheddable && !lasts() && !is_finished_)
    return read_in_turn(std::move(r), timeout, std::move(f)), 0;
  // A connection has one request at a time, but a batch starts all its items, so their small responses add up.
  const bool is_small = limit <= (connection_ != nullptr ? wire::small_payload : 0);
  if (is_small || is_finished_) return submit(std::move(r), timeout, is_stream, std::move(f));
  if (max_bytes_of(r) == nullptr) return read_reserved(std::move(r), timeout, is_stream, std::move(f)), 0;
  const bool has_room = !is_long_poll && response_memory_.try_reserve(usual_response * wire::payload_copies);
  admitted_response_ = std::max(admitted_response_, response_memory_.size());
  const auto unreserved = connection_ != nullptr ? wire::small_payload : unreserved_item_response;
  auto limited = r;
  *max_bytes_of(limited) = static_cast<std::uint32_t>(has_room ? usual_response : unreserved);
  submit(std::move(limited), timeout, is_stream,
         [=, this, whole = std::move(r), then = std::move(f)](const wire::response& a, bool last) {
           const auto* why = get_if<failure>(&a);
           if (why == nullptr || !is_limit(*why, limit_kind::response_too_large)) return deliver_read(then, a, last);
           read_reserved(whole, timeout, is_stream, then);
         });
  return 0;
}

call_number exchange::submit(wire::request r, std::optional<milliseconds> timeout, bool is_stream,
                             hub::on_answer_of f) {
  if (is_finished_) return 0;
  if (timeout_) timeout = timeout_;
  r.client = session;
  // An invalidation that has reached only some nodes is as harmless as one that has reached none.
  has_written_ = has_written_ || (traits_of(r).writes() && !holds_alternative<wire::invalidate_cache>(r));
  auto then = std::make_shared<hub::on_answer_of>(std::move(f));
  const auto number = all.call(std::move(r), timeout,
                               [this](call_number n, const wire::response& a, bool last) { on_answer(n, a, last); });
  calls_.push_back({number, is_stream, std::move(then)});
  return number;
}

void exchange::on_answer(call_number number, const wire::response& a, bool last) {
  const auto open = std::ranges::find(calls_, number, &open_call::number);
  COTERIE_ASSERT(open != calls_.end());
  const auto then = open->then;
  if (last) calls_.erase(open);
  guard_run([&] {
    if (holds_alternative<wire::client_gone>(a))
      throw problem{"session_ended", "the session has expired, was closed or revoked, or belongs to another caller"};
    if (const auto* committed = get_if<wire::client_committed>(&a))
      commit_header_ = fmt::format(FMT_COMPILE("Coterie-Index: {}\r\n"), committed->index.value);
    else
      (*then)(a, last);
  });
}

void exchange::cancel(call_number number) {
  std::erase_if(calls_, [&](const auto& c) { return c.number == number; });
  all.forget(number, true);
}

void exchange::be_named(std::string as) {
  named_ = std::move(as);
  all.named[named_] = this;
}

// A request that its client abandons counts as well. Otherwise the slowest requests would be missing.
void exchange::observe_latency() const {
  if (!all.options.observe_latency || !is_in_ || route_ == nullptr || lasts() || streams_ || is_long_poll_) return;
  all.options.observe_latency(*route_, all.now() - began_);
}

void exchange::finish() {
  if (std::exchange(is_finished_, true)) return;
  observe_latency();
  for (const auto& c : std::exchange(calls_, {})) all.forget(c.number, c.is_stream);
  if (const auto it = all.named.find(named_); it != all.named.end() && it->second == this) all.named.erase(it);
  for (auto* a : {&beat_, &memory_deadline_, &token_expiry_}) a->set(never);
  body_memory_.release();
  response_memory_.release();
  turn_.end();
  if (unanswered_) account_->unanswered.erase(*unanswered_);
  if (in_hub_) all.exchanges.erase(*in_hub_);
}

// ---- the answer ----------------------------------------------------------------------------------------------------

void exchange::log(unsigned status, std::string_view more) {
  const bool is_refused = status == 401 || status == 403;
  const bool changes = route_ != nullptr && route_->method != "GET" && route_->needs != role::read &&
                       route_->session != session_use::read;
  const bool counts = all.options.audit ? changes || status >= 400 : changes && route_->needs == role::operate;
  if (!is_refused && !counts) return;
  auto line =
      fmt::format("api: {}{} {} {}{}: {}{}{}", is_in_ && !who.id.empty() ? "token " + who.id + " at " : "", peer_,
                  asked.method, loggable(asked.path()), query.has("name") ? " " + loggable(text_of(name)) : "", status,
                  more.empty() ? "" : " ", more);
  if (is_in_ && (all.options.audit || !is_refused))
    all.node.log(log_level::info, std::move(line));
  else
    all.log_refusal(std::move(line));
}

void exchange::note(std::string_view what) { log(200, what); }

void exchange::reply(const json& j) {
  j.is_null() ? reply("", "", "") : reply("application/json", text_of(j) + "\n", "");
}

void exchange::reply(std::string_view type, std::string_view content, std::string_view headers, unsigned status) {
  const auto alive = shared_from_this();
  if (status == 0) status = route_ != nullptr ? route_->status : 200;
  finish();
  if (may_refuse() && exceeds_share(content.size())) return fail(all.out_of_memory());
  log(status, "");
  if (auto* const c = std::exchange(client_, nullptr))
    c->answer(status, type, content,
              commit_header_.empty() ? headers : std::string_view(commit_header_.append(headers)));
}

void exchange::write_end(const problem* p) {
  if (p != nullptr) log(p->status(), p->code);
  auto* const c = std::exchange(client_, nullptr);
  if (c == nullptr) return;
  if (!streams_ && p != nullptr)
    return c->answer_problem(*p, p->code == "other_method" ? "Allow: " + other_methods_ + "\r\n" : commit_header_);
  if (!streams_) connection_->begin_stream();
  if (has_lines_)
    connection_->write_line(text_of({{"type", "end"}, {"error", p != nullptr ? document_of(*p) : json()}}));
  connection_->end_stream();
}

void exchange::fail(const problem& p) {
  const auto alive = shared_from_this();
  finish();
  write_end(&p);
}

void exchange::fail(const failure& f) {
  const bool changes = is_in_ && has_written_ && route_->method != "GET" && !lasts();
  if (f.code == errc::closed && changes && all.has_halted())
    return fail(problem{"indeterminate",
                        "the node stopped during the request, so the change may or may not have been applied"});
  fail(problem_of(f));
}

void exchange::end() {
  const auto alive = shared_from_this();
  finish();
  write_end(nullptr);
}

void exchange::cut(const problem& p) {
  if (!activity_ || client_ == nullptr) return fail(p);
  const auto alive = shared_from_this();
  write_end(&p);
  on_gone(false);
}

// ---- streams -------------------------------------------------------------------------------------------------------

void exchange::begin() {
  if (client_ == nullptr || std::exchange(streams_, true)) return;
  connection_->begin_stream();
  beat_.set_in(beat_period);
}

void exchange::say_text(std::string_view line) {
  if (all.is_overdrawn(*account_) && asked.method == "GET" && client_ != nullptr && connection_->is_slow())
    throw all.out_of_memory();
  begin();
  has_spoken_ = true;
  if (client_ != nullptr) connection_->write_line(line);
}

void exchange::send_part(std::string_view type, std::string_view data) {
  if (client_ == nullptr) return;
  has_lines_ = false;
  if (!std::exchange(streams_, true)) connection_->begin_stream(type);
  connection_->write_part(data);
}

bool exchange::is_slow() const { return client_ == nullptr || connection_->is_slow(); }
std::int64_t exchange::age_ms() const { return (all.now() - began_) / 1ms; }

void exchange::on_beat() {
  if (client_ == nullptr) return;
  if (!has_spoken_ && !is_slow()) activity_->beat();
  has_spoken_ = false;
  if (!is_finished_) beat_.set_in(beat_period);
}

void exchange::on_lines(std::string_view lines) {
  for (const auto line : parts_of(lines, '\n'))
    if (line != "\r" && activity_ && client_ != nullptr) guard_run([&] { activity_->on_line(line); });
}

void exchange::on_passive() {
  if (activity_) guard_run([this] { activity_->on_passive(); });
}

void exchange::on_drained() {
  if (activity_) guard_run([this] { activity_->on_drained(); });
}

void exchange::on_gone(bool in_order) {
  client_ = nullptr;
  // The node carries out a change that it has received. Its outcome belongs in the log, and its memory in the budget.
  const auto is_single = [](const auto& c) { return !c.is_stream; };
  const bool waits = needs_answer || (route_ != nullptr && route_->method != "GET");
  if (is_in_ && !activity_ && waits && std::ranges::any_of(calls_, is_single)) return;
  guard_run([&] { activity_ && !response_memory_.is_waiting() ? activity_->on_gone(in_order) : finish(); });
}

json with_age(json j, const std::optional<wire::as_of>& as_of) {
  if (as_of) j["as_of"] = render::to_json(*as_of);
  return j;
}

json page_of(json items, json next, const std::optional<wire::as_of>& as_of) {
  auto j = json::object();
  j["items"] = items.is_null() ? json::array() : std::move(items);
  j["next"] = std::move(next);
  return with_age(std::move(j), as_of);
}

}  // namespace coterie::gateway
