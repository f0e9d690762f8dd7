#include "gateway/routes/work.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "gateway/routes/table.hpp"

namespace coterie::gateway {

namespace {

/// A ticket is the name of its stream, a dot, and the number of a piece; 0 is the stream itself.
std::pair<std::string_view, std::uint64_t> parts_of_ticket(std::string_view ticket) {
  const auto dot = ticket.find('.');
  const auto n = decimal_in(ticket.substr(dot + 1));
  if (!ticket.starts_with('w') || dot == ticket.npos || !n)
    refuse(errc::bad_argument,
           "'ticket' is malformed: copy it unchanged from a 'work' or 'ready' line of the worker's response stream");
  return {ticket.substr(0, dot), *n};
}

work_result::kind result_kind_named(std::string_view name) {
  if (name == "done") return work_result::kind::done;
  if (name == "retry") return work_result::kind::retry;
  if (name == "reject") return work_result::kind::reject;
  if (name == "requeue") return work_result::kind::requeue;
  if (name == "postpone") return work_result::kind::postpone;
  if (name == "lost") return work_result::kind::lost;
  refuse(errc::bad_argument,
         fmt::format("unknown outcome '{}': 'what' must be one of done, retry, reject, requeue, postpone, lost",
                     name.substr(0, 64)));
}

machine::work_outcome queue_outcome_of(work_result::kind kind) {
  switch (kind) {
    case work_result::kind::done:
      return machine::work_outcome::done;
    case work_result::kind::retry:
      return machine::work_outcome::failed;
    case work_result::kind::reject:
      return machine::work_outcome::refused;
    case work_result::kind::requeue:
      return machine::work_outcome::handed_back;
    case work_result::kind::postpone:
      return machine::work_outcome::postponed;
    case work_result::kind::lost:
      break;
  }
  return machine::work_outcome::lost;
}

machine::failure_part failure_part_in(const arguments& a) {
  return {a.text("type"), a.text("message"), a.text("stack")};
}

problem node_is_passive() {
  return {"passive", "this node is passive and does not deliver queue entries or job runs: use another node"};
}

[[noreturn]] void is_not_out() {
  refuse(errc::lock_lost,
         "the ticket is not active on this node: the work has already finished, its stream has closed, or another node "
         "issued it");
}

}  // namespace

work_result result_in(const arguments& a) {
  a.need({"what"});
  work_result r{result_kind_named(lowered(a.text("what"))), a.bytes("message").value_or(""), a.span("pause_ms")};
  if (a.has("upto")) r.upto = a.number("upto");
  if (const auto raised = a.object("failure", "failure")) {
    r.failure.push_back(failure_part_in(*raised));
    for (const auto& cause : raised->list("causes", "cause")) r.failure.push_back(failure_part_in(cause));
  }
  return r;
}

machine::entry_end entry_end_of(std::uint64_t id, std::uint64_t fence, work_result r) {
  return {id, fence, queue_outcome_of(r.what), std::move(r.message), r.pause, std::move(r.failure)};
}

machine::outcome run_outcome_of(work_result::kind kind, bool is_stopped) {
  if (kind == work_result::kind::done) return machine::outcome::success;
  if (is_stopped || kind == work_result::kind::lost) return machine::outcome::aborted;
  return kind == work_result::kind::requeue ? machine::outcome::unavailable : machine::outcome::failed;
}

work::work(exchange& of, bool needs_activity)
    : activity(of),
      tickets_begin_(fmt::format("w{:x}-{}", x.all.options.nonce, ++x.all.last_worker)),
      needs_activity_(needs_activity),
      renewal_(x.all, x.guarded([this] { beat(); })) {
  if (!x.asked.body.empty())
    refuse(errc::bad_argument,
           "a worker's request may have a body only with Transfer-Encoding: chunked; set that header, or omit the body "
           "and send results with POST /v1/results");
  if (needs_activity_ && x.all.is_passive()) throw node_is_passive();
  x.be_named(tickets_begin_);
}

std::string work::ticket(std::uint64_t number) const { return fmt::format("{}.{}", tickets_begin_, number); }

void work::say_ready() { x.say({{"type", "ready"}, {"ticket", ticket(0)}}); }

void work::give(std::uint64_t number, piece p, const char* kind, json what, session_epoch under) {
  p.has_lease = bool(under);
  if (under) epoch_ = under;
  json line{{"type", "work"}, {"ticket", nullptr}};
  line[kind] = std::move(what);
  if (under) add_validity(line);
  give_line(number, std::move(p), std::move(line));
}

void work::give_line(std::uint64_t number, piece p, json line) {
  p.began = x.all.node.now().wall;
  out_.emplace(number, std::move(p));
  line["ticket"] = ticket(number);
  x.say(line);
}

void work::say_stop(std::uint64_t number) {
  const auto it = out_.find(number);
  if (it != out_.end() && !std::exchange(it->second.is_stopped, true))
    x.say({{"type", "stop"}, {"ticket", ticket(number)}});
}

// The node renews its lease when a third of it is over.
void work::add_validity(json& line) {
  const auto now = x.all.now();
  const auto valid = std::max(x.all.node.lease_left(epoch_) - x.all.grace(), duration(0));
  told_ = std::max(told_, now + valid);
  line["valid_ms"] = valid / 1ms;
  line["at_ms"] = x.age_ms();
  renewal_.set(now + std::clamp<duration>(valid / 4, 20ms, 1s));
}

void work::beat() {
  if (!x.has_client()) return;
  json line{{"type", "beat"}};
  const auto needs_lease = [](const auto& p) { return p.second.has_lease && !p.second.is_stopped; };
  const bool runs = std::ranges::any_of(out_, needs_lease);
  // A client whose time ran out has stopped by itself, whatever the lease does afterwards.
  if (runs && told_ > x.all.now()) {
    add_validity(line);
  } else {
    for (const auto& p : out_)
      if (needs_lease(p)) say_stop(p.first);
  }
  if (!x.is_slow()) x.say(line);
}

std::optional<wire::request> work::settle(std::uint64_t number, const arguments& a) {
  const auto r = result_in(a);
  if (number == 0) {
    if (!std::exchange(has_enough_, true)) on_enough();
    return std::nullopt;
  }
  const auto it = out_.find(number);
  if (it == out_.end()) is_not_out();
  auto word = on_result(number, it->second, r);
  out_.erase(it);
  return word;
}

void work::no_more_comes() {
  more_comes_ = false;
  end_if_over();
}

void work::end_if_over() {
  if (!out_.empty()) return;
  if (needs_activity_ && x.all.is_passive() && !std::exchange(has_enough_, true)) {
    is_sent_away_ = true;
    on_enough();
  }
  if (has_enough_) on_idle();
  if (!more_comes_ && results_under_way_ == 0) is_sent_away_ ? x.fail(node_is_passive()) : x.end();
}

void work::on_line(std::string_view line) {
  const auto a = arguments::of_json(line, "result");
  const auto said = a.text("ticket");
  const auto tell = [this, said](const problem& p) {
    x.say({{"type", "refused"}, {"ticket", said}, {"error", document_of(p)}});
  };
  try {
    const auto [stream, number] = parts_of_ticket(said);
    if (stream != tickets_begin_) is_not_out();
    if (auto word = settle(number, a)) {
      ++results_under_way_;
      x.note("result for " + ticket(number));
      x.ask_any(std::move(*word), [this, tell](const wire::response& r, bool) {
        --results_under_way_;
        if (const auto* f = get_if<failure>(&r)) tell(problem_of(*f));
        end_if_over();
      });
    }
  } catch (const problem& p) {
    tell(p);
  }
  end_if_over();
}

namespace {

void take_result(exchange& x) {
  const auto a = x.body("result");
  a.need({"ticket"});
  const auto said = a.text("ticket");
  const auto [stream, number] = parts_of_ticket(said);
  const auto found = x.all.named.find(stream);
  if (found == x.all.named.end()) is_not_out();
  const auto giver = found->second->shared_from_this();
  if (!x.has_caller_of(*giver))
    refuse(errc::not_owner,
           "the ticket was issued to another caller: send the result with the token or user that opened the stream");
  auto& w = *static_cast<work*>(giver->doing());
  if (auto word = w.settle(number, a))
    x.execute(std::move(*word), [&x] { x.reply(); });
  else
    x.reply();
  w.end_if_over();
}

}  // namespace

std::span<const route> result_routes() {
  // clang-format off
  static constexpr route rows[] = {
      // A result completes work that was admitted earlier.
      {.method = "POST", .path = "results", .needs = role::write, .serve = take_result,
       .help = "Report the outcome of a work item to the node that delivered it.", .required = "body",
       .body = "result", .status = 204,
       .most_body = 4u << 20, .sheddable = false},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
