// Questions behind the public API: answers gathered, and the host's functions called. The rest is the engine's
// (questions).
#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

#include "api/core/callback_owner.hpp"
#include "api/core/under_way.hpp"
#include "base/assert.hpp"
#include "base/sort.hpp"
#include "services/messages/protocol.hpp"
#include "threads/call_limit.hpp"

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

namespace {

using answers = std::vector<wire::node_answer>;

static_assert(static_cast<int>(node_answer::kind::busy) == static_cast<int>(wire::answer_kind::busy));

std::vector<node_answer> from_wire(answers&& all) {
  std::vector<node_answer> r;
  r.reserve(all.size());
  for (auto& a : all) r.push_back({std::move(a.node), static_cast<node_answer::kind>(a.what), std::move(a.body)});
  return r;
}

/// `done` is called once, on the loop thread, or at once when the node takes no question.
engine::call_id gather(detail::node_core& n, wire::ask_nodes q, std::optional<ms> timeout,
                       std::function<void(result<answers>)> done) {
  return n.calls.submit(
      std::move(q),
      [done = std::move(done), all = answers()](const wire::response& r, bool last) mutable {
        if (const auto* a = get_if<wire::node_answer>(&r)) all.push_back(*a);
        if (!last) return;
        if (const auto* f = get_if<failure>(&r)) return done(tl::unexpected(*f));
        sort_by(all, &wire::node_answer::node);
        done(std::move(all));
      },
      timeout);
}

result<answers> ask_and_wait(detail::node_core& n, wire::ask_nodes q, std::optional<ms> timeout) {
  if (auto ok = n.calls.may_wait(); !ok) return tl::unexpected(ok.error());
  auto promise = std::make_shared<std::promise<result<answers>>>();
  auto all = promise->get_future();
  gather(n, std::move(q), timeout ? timeout : runtime::call_limit(),
         [promise](result<answers> r) { promise->set_value(std::move(r)); });
  return all.get();
}

errc code_of(const wire::node_answer& a) {
  switch (a.what) {
    case wire::answer_kind::nobody:
      return errc::not_found;
    case wire::answer_kind::late:
      return a.sent ? errc::indeterminate : errc::timeout;
    case wire::answer_kind::gone:
      return a.sent ? errc::indeterminate : errc::unavailable;
    case wire::answer_kind::busy:
      return errc::limit;
    case wire::answer_kind::answered:
    case wire::answer_kind::failed:
    case wire::answer_kind::outdated:
      break;
  }
  return errc::unavailable;
}

result<std::string> only_answer(answers all) {
  COTERIE_ASSERT(all.size() == 1);
  auto& a = all.front();
  if (a.what != wire::answer_kind::answered) return fail(code_of(a), a.node + ": " + a.body);
  return std::move(a.body);
}

tl::unexpected<failure> names_no_node() {
  return fail(errc::bad_argument,
              "the request needs a node name: specify one, or use ask_all to send the request to every node");
}

result<std::string> ask_one(detail::node_core& n, std::string_view node, std::string_view channel,
                            std::string_view body, std::optional<ms> timeout) {
  if (node.empty()) return names_no_node();
  return ask_and_wait(n, {std::string(node), std::string(channel), std::string(body)}, timeout).and_then(only_answer);
}

/// `make` takes the answers.
template <class T, class Make>
async_call<T> ask_later(const std::shared_ptr<detail::node_core>& n, wire::ask_nodes q, Make make) {
  return detail::beginning_with<T>(
      *n, detail::effect::some, [n, q = std::move(q), make](std::optional<ms> limit, detail::finish<T> f) {
        const auto question = std::make_shared<detail::open_call<T>>(n, std::move(f));
        question->has_asked(
            gather(*n, q, limit, [question, make](result<answers> r) { question->end(std::move(r).and_then(make)); }));
        return detail::made<pending_call>(question);
      });
}

std::string request_handler_of(std::string_view channel) {
  return "request handler of channel '" + std::string(channel) + "'";
}

/// Calls the host's function, if somebody still waits for what it says. After `deadline`, an exception would reach no
/// caller, so it passes through to the strand, which logs it.
wire::answer_question answer_to(const wire::question_out& q, const std::function<std::string(const message&)>& f,
                                std::chrono::steady_clock::time_point deadline) {
  wire::answer_question a{q.question, false, {}};
  try {
    a.body = f({q.channel, q.body, q.sender});
  } catch (const std::exception& e) {
    if (std::chrono::steady_clock::now() >= deadline) throw;
    a = {q.question, true, e.what()};
  } catch (...) {
    runtime::rethrow_thread_exit();
    if (std::chrono::steady_clock::now() >= deadline) throw;
    a = {q.question, true, "the handler threw " + runtime::describe_thrown_object()};
  }
  return a;
}

}  // namespace

const char* to_string(node_answer::kind k) noexcept {
  switch (k) {
    case node_answer::kind::answered:
      return "answered";
    case node_answer::kind::failed:
      return "failed";
    case node_answer::kind::nobody:
      return "nobody";
    case node_answer::kind::late:
      return "late";
    case node_answer::kind::gone:
      return "gone";
    case node_answer::kind::outdated:
      return "outdated";
    case node_answer::kind::busy:
      return "busy";
  }
  return "?";
}

subscription messenger::answer(std::string_view channel, std::function<std::string(const message&)> f, executor e) {
  detail::callback_owner owner(f, e);
  auto calls = core_->host->make_strand(std::move(e), request_handler_of(channel));
  const auto stream =
      core_->calls.open_anywhere(wire::take_questions{std::string(channel)},
                                 [calls, weak = std::weak_ptr(core_),
                                  f = std::make_shared<const std::function<std::string(const message&)>>(std::move(f))](
                                     const wire::response& r, bool) {
                                   const auto* q = get_if<wire::question_out>(&r);
                                   if (q == nullptr) return;
                                   const auto until = std::chrono::steady_clock::now() + q->patience;
                                   calls->post(
                                       [weak, f, q = *q, until] {
                                         if (std::chrono::steady_clock::now() >= until)
                                           return;  // nobody waits any more
                                         auto a = answer_to(q, *f, until);
                                         if (const auto core = weak.lock()) core->calls.submit(std::move(a));
                                       },
                                       q->body.size());
                                 });
  if (!stream && stream.error().code != errc::closed) runtime::raise(stream.error());
  const auto id = stream ? stream->id : engine::call_id();  // a node that has stopped is asked nothing
  return owner.subscribe(
      std::make_shared<runtime::strand_subscription>(calls, [c = core_, id] { c->calls.cancel_and_wait(id); }));
}

std::string messenger::ask(std::string_view node, std::string_view channel, std::string_view body,
                           std::optional<ms> timeout) {
  return or_throw(ask_one(*core_, node, channel, body, timeout));
}
std::string messenger::ask(std::string_view node, std::string_view channel, std::string_view body,
                           std::optional<ms> timeout, std::error_code& ec) {
  return or_code(ask_one(*core_, node, channel, body, timeout), ec);
}

std::vector<node_answer> messenger::ask_all(std::string_view channel, std::string_view body,
                                            std::optional<ms> timeout) {
  return from_wire(or_throw(ask_and_wait(*core_, {"", std::string(channel), std::string(body)}, timeout)));
}
std::vector<node_answer> messenger::ask_all(std::string_view channel, std::string_view body, std::optional<ms> timeout,
                                            std::error_code& ec) {
  return from_wire(or_code(ask_and_wait(*core_, {"", std::string(channel), std::string(body)}, timeout), ec));
}

async_call<std::string> messenger::async_ask_one(std::string_view node, std::string_view channel,
                                                 std::string_view body) {
  if (node.empty()) return not_waiting(core_, detail::errand<std::string>(names_no_node()));
  return ask_later<std::string>(core_, {std::string(node), std::string(channel), std::string(body)}, only_answer);
}

async_call<std::vector<node_answer>> messenger::async_ask_all(std::string_view channel, std::string_view body) {
  return ask_later<std::vector<node_answer>>(core_, {"", std::string(channel), std::string(body)}, [](answers all) {
    return result<std::vector<node_answer>>(from_wire(std::move(all)));
  });
}

}  // namespace coterie
