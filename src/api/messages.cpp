// Messages behind the public API: limits checked here, the rest is the engine's (bus). Keeps nothing.
#include "api/core/callback_owner.hpp"
#include "api/core/node_core.hpp"
#include "services/messages/message_rules.hpp"
#include "services/messages/protocol.hpp"

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

namespace {

result<void> publish_on(detail::node_core& n, std::string_view channel, std::string_view body) {
  if (n.life.over()) return fail(errc::closed, "the node has stopped");
  for (const auto& ok : {check_channel(n.messages, channel), check_body(n.messages, body)})
    if (!ok) return ok;
  return n.calls.tell(wire::publish{std::string(channel), std::string(body)});
}

}  // namespace

messenger::messenger(std::shared_ptr<detail::node_core> c) noexcept : core_(std::move(c)) {}

void messenger::publish(std::string_view channel, std::string_view body) {
  or_throw(publish_on(*core_, channel, body));
}
void messenger::publish(std::string_view channel, std::string_view body, std::error_code& ec) {
  or_code(publish_on(*core_, channel, body), ec);
}

subscription messenger::listen(std::string_view channel, std::function<void(const message&)> f, executor e) {
  return listen_with_gaps(channel, std::move(f), {}, std::move(e));
}

subscription messenger::listen_with_gaps(std::string_view channel, std::function<void(const message&)> on_message,
                                         std::function<void()> on_gap, executor e) {
  or_throw(check_channel(core_->messages, channel));
  const wire::listen request{std::string(channel), false, on_gap != nullptr};
  // A null message stands for a gap.
  std::function<void(const message*)> f = [on_message = std::move(on_message),
                                           on_gap = std::move(on_gap)](const message* m) {
    if (m != nullptr) return on_message(*m);
    if (on_gap) on_gap();
  };
  detail::callback_owner owner(f, e);
  auto calls = core_->host->make_strand(std::move(e), "listener of channel '" + std::string(channel) + "'");
  // The calls are numbered, because a full strand drops the oldest ones, including the notices of gaps.
  const auto deliver = [f = std::move(f), last = std::make_shared<std::uint64_t>()](std::uint64_t n, const message* m) {
    if (std::exchange(*last, n) + 1 != n && m != nullptr) f(nullptr);
    f(m);
  };
  // From when the node has said that it listens.
  const auto stream =
      core_->calls.open_anywhere(request, [calls, deliver, host = core_->host.get(), count = std::uint64_t{0},
                                           dropped = std::uint64_t{0}](const wire::response& r, bool) mutable {
        if (holds_alternative<wire::message_gap>(r)) calls->post([deliver, n = ++count] { deliver(n, nullptr); });
        const auto* out = get_if<wire::message_out>(&r);
        if (out == nullptr) return;
        message m{out->channel, out->body, out->sender, out->boot, out->seq};
        calls->post([deliver, n = ++count, m = std::move(m)] { deliver(n, &m); }, out->body.size());
        if (const auto total = calls->dropped(); std::exchange(dropped, total) != total)
          host->log_slow_subscriber(out->channel);
      });
  if (!stream && stream.error().code == errc::limit) runtime::raise(stream.error());
  const auto id = stream ? stream->id : engine::call_id();  // a node that has stopped hears nothing
  return owner.subscribe(
      std::make_shared<runtime::strand_subscription>(calls, [c = core_, id] { c->calls.cancel(id); }));
}

}  // namespace coterie
