#include "gateway/connection.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/compile.h>
#include <fmt/format.h>

#include "gateway/exchange.hpp"
#include "gateway/local_clients.hpp"
#include "wire/request.hpp"

namespace coterie::gateway {

namespace {

constexpr duration time_to_send = 10s, time_to_idle = 120s;
constexpr std::size_t most_ahead = 64u << 10;  // of requests behind the one that is being answered
constexpr std::size_t most_unsent = 1u << 20;

std::string_view phrase_of(unsigned status) {
  using phrase = std::pair<unsigned, std::string_view>;
  static constexpr auto all = std::to_array<phrase>({{200, "OK"},
                                                     {201, "Created"},
                                                     {202, "Accepted"},
                                                     {204, "No Content"},
                                                     {304, "Not Modified"},
                                                     {400, "Bad Request"},
                                                     {401, "Unauthorized"},
                                                     {403, "Forbidden"},
                                                     {404, "Not Found"},
                                                     {405, "Method Not Allowed"},
                                                     {409, "Conflict"},
                                                     {410, "Gone"},
                                                     {412, "Precondition Failed"},
                                                     {413, "Content Too Large"},
                                                     {429, "Too Many Requests"},
                                                     {431, "Request Header Fields Too Large"},
                                                     {503, "Service Unavailable"},
                                                     {504, "Gateway Timeout"}});
  const auto* found = std::ranges::find(all, status, &phrase::first);
  return found == all.end() ? "" : found->second;
}

/// Health checks in shell scripts often end lines with LF alone (RFC 9112, 2.2). Only for requests without a body.
std::string with_crlf(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '\n') out += '\r';
    if (c != '\r') out += c;
  }
  return out;
}

}  // namespace

connection::connection(hub& h, link& l, door d)
    : hub_(h),
      link_(l),
      door_(std::move(d)),
      late_(h, [this] { on_late(); }),
      account_(h.shares.account_of(door_.role ? door_.peer : "", false)),
      is_known_(door_.role && !door_.is_surplus) {
  late_.set_in(is_known_ ? time_to_idle : time_to_send);
}

// Only the client's own kernel closes a Unix socket. A reset of TCP may come from anything between.
connection::~connection() {
  leave_exchange(door_.role.has_value());
  hub_.processes->on_disconnected(door_.pid);
}

// The exchange reserves the memory for a whole body. Only the unfinished line of a streamed body is counted here.
void connection::count_buffers() { buffers_.resize((as_it_comes_ ? body_.size() : 0) + link_.unsent()); }

void connection::charge_to(const std::shared_ptr<account>& caller_account) {
  if (slot_ && caller_account == account_) return;
  slot_.reset();
  slot_ = hub_.shares.take(shared_table::connections, caller_account);
  if (!slot_) {
    keeps_alive_ = false;
    throw hub_.overloaded_by("this token has reached its connection quota on this node: close unused connections");
  }
  account_ = caller_account;
  buffers_.move_to(account_);
}

void connection::leave_exchange(bool in_order) {
  if (const auto x = std::exchange(exchange_, nullptr)) x->on_gone(in_order);
}

void connection::close() {
  stage_ = stage::closed;
  late_.set(never);
  link_.close();
}

// ---- requests ------------------------------------------------------------------------------------------------------

void connection::on_bytes(std::string_view more) {
  if (stage_ == stage::closed) return;
  in_ += hub_.options.monitoring ? std::string_view(with_crlf(more)) : more;
  advance();
}

void connection::on_last_byte() {
  all_read_ = true;
  advance();
}

void connection::on_drained() {
  count_buffers();
  if (const auto x = exchange_) x->on_drained();
  advance();
}

void connection::on_late() {
  if (stage_ == stage::head && !parser_) return close();
  give_up({"timeout", "the complete request did not arrive within 10 s"});
}

void connection::advance() {
  if (std::exchange(advancing_, true)) return;
  // A client that takes no answers is not read, either.
  const auto reads_head = [&] { return stage_ == stage::head && !is_slow(); };
  const auto reads_body = [&] { return stage_ == stage::body || (stage_ == stage::answer && parser_ && !is_slow()); };
  while ((reads_head() && read_head()) || (reads_body() && read_more_body())) continue;
  const bool lasts = exchange_ && exchange_->lasts();
  if (all_read_ && stage_ != stage::closed && (reads_head() || stage_ == stage::body || lasts)) {
    close();
    leave_exchange(true);
  }
  if (in_.empty() || stage_ == stage::closed) std::string().swap(in_);
  link_.pause(in_.size() > (stage_ == stage::admission ? 0 : most_ahead));
  count_buffers();
  advancing_ = false;
}

bool connection::read_head() {
  if (!parser_) in_.erase(0, in_.find_first_not_of("\r\n"));
  if (in_.empty()) return false;
  const bool begins = !parser_;
  if (begins) parser_ = std::make_unique<parser>();
  const auto used = parser_->take(in_, body_);
  if (!used) {
    auto why = problem_of(used.error());
    if (why.too_large != 0) why.too_large = 431;
    return give_up(why), false;
  }
  in_.erase(0, *used);
  if (begins && !parser_->has_all()) late_.set_in(time_to_send);
  if (!parser_->has_head()) return false;

  auto& head = parser_->head();
  keeps_alive_ = head.keep_alive && !door_.is_surplus;
  is_old_ = head.is_old;
  head_only_ = head.method == "HEAD"sv;
  stage_ = stage::admission;
  const auto x = exchange_ = std::make_shared<exchange>(hub_, *this, std::move(head));
  if (parser_->has_all()) {
    parser_.reset();
    late_.set(never);
  }
  x->admit();
  return true;
}

void connection::read_body(std::size_t most, bool as_it_comes) {
  const auto x = exchange_;
  is_known_ = is_known_ || !x->who.id.empty();
  most_body_ = most;
  as_it_comes_ = as_it_comes;
  if (!as_it_comes) check_body_size(x->asked, most);
  has_reserved_ = false;
  x->asked.length > wire::small_payload ? reserve_body(x->asked.length) : begin_body();
}

// The time that the client has for sending does not run while the node makes it wait.
void connection::reserve_body(std::size_t size) {
  stage_ = stage::admission;
  has_reserved_ = true;
  late_.set(never);
  std::shared_ptr(exchange_)->reserve_body(size, [this] {
    late_.set_in(time_to_send);
    body_.reserve(exchange_->asked.length);
    begin_body();
  });
}

void connection::begin_body() {
  const auto x = exchange_;
  if (std::exchange(x->asked.expects_continue, false) && parser_ && !is_old_)
    link_.write("HTTP/1.1 100 Continue\r\n\r\n");
  stage_ = parser_ && !as_it_comes_ ? stage::body : stage::answer;
  if (stage_ == stage::answer) {
    late_.set(never);
    x->serve({});
  }
  advance();
}

bool connection::read_more_body() {
  if (in_.empty()) return false;
  const auto used = parser_->take(in_, body_);
  if (!used) return give_up(problem_of(used.error())), false;
  in_.erase(0, *used);
  const auto x = exchange_;
  const bool has_all = parser_->has_all();
  if (has_all) parser_.reset();
  if (as_it_comes_) {
    const auto end = has_all ? body_.size() : body_.rfind('\n') + 1;
    const auto lines = body_.substr(0, end);
    body_.erase(0, end);
    x->on_lines(lines);
  }
  if (body_.size() > most_body_)
    return give_up(oversized(
               fmt::format("the body or streamed line is too large: this route accepts at most {} bytes", most_body_))),
           false;
  if (body_.size() > wire::small_payload && !has_all && !has_reserved_) {
    if (!as_it_comes_)
      reserve_body(most_body_);  // a chunked body does not announce its size
    else if (hub_.is_overdrawn(*account_))
      return give_up(hub_.out_of_memory()), false;
  }
  if (has_all && !as_it_comes_) {
    stage_ = stage::answer;
    late_.set(never);
    x->serve(std::exchange(body_, {}));
  }
  return has_all || *used > 0;
}

/// Nobody knows where the next request begins.
void connection::give_up(const problem& why) {
  keeps_alive_ = false;
  if (const auto x = exchange_) return x->cut(why);
  answer_problem(why);
}

// ---- answers -------------------------------------------------------------------------------------------------------

void connection::write_head(unsigned status, std::string_view type, std::string_view headers,
                            std::optional<std::size_t> length) {
  keeps_alive_ = keeps_alive_ && status != 401 && (!parser_ || streams_);
  fmt::memory_buffer head;
  const fmt::appender out(head);
  fmt::format_to(out, FMT_COMPILE("HTTP/1.1 {} {}\r\nDate: {}\r\n"), status, phrase_of(status),
                 hub_.date.at(hub_.node.now().wall));
  if (!type.empty()) fmt::format_to(out, FMT_COMPILE("Content-Type: {}\r\n"), type);
  head.append("Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"sv);
  if (!keeps_alive_) head.append("Connection: close\r\n"sv);
  head.append(headers);
  if (length) fmt::format_to(out, FMT_COMPILE("Content-Length: {}\r\n"), *length);
  head.append("\r\n"sv);
  link_.write({head.data(), head.size()});
}

void connection::answer(unsigned status, std::string_view type, std::string_view body, std::string_view headers) {
  write_head(status, type, headers, status == 204 || status == 304 ? std::nullopt : std::optional(body.size()));
  if (!head_only_) link_.write(body);
  on_answered();
}

void connection::begin_stream(std::string_view type) {
  streams_ = true;
  // nginx would keep lines back.
  write_head(200, type,
             is_old_ ? "X-Accel-Buffering: no\r\n" : "X-Accel-Buffering: no\r\nTransfer-Encoding: chunked\r\n");
}

void connection::write_part(std::string_view data, std::string_view suffix) {
  link_.write(is_old_ ? fmt::format("{}{}", data, suffix)
                      : fmt::format("{:x}\r\n{}{}\r\n", data.size() + suffix.size(), data, suffix));
  count_buffers();
}

void connection::end_stream() {
  if (!is_old_) link_.write("0\r\n\r\n");
  on_answered();
}

bool connection::is_slow() const {
  return link_.unsent() > (account_->is_over_share() ? wire::small_payload : most_unsent);
}

// The next request is read when this answer has gone out. Here it might end another client's stream, whose next request
// ends a third one, and so on, all on one stack.
void connection::on_answered() {
  exchange_.reset();
  std::string().swap(body_);
  streams_ = head_only_ = false;
  if (keeps_alive_ && !parser_) {
    stage_ = stage::head;
    late_.set_in(is_known_ ? time_to_idle : time_to_send);
  } else {
    close();
  }
  count_buffers();
}

}  // namespace coterie::gateway
