// Messages behind the public API: limits checked here, the rest is the engine's (bus). Keeps nothing.
#include "api/core/callback_owner.hpp"
#include "api/core/node_core.hpp"
#include "services/messages/message_rules.hpp"
#include "services/messages/protocol.hpp"

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

namespace {

/// Named as hosts know the options.
result<void> told(const detail::node_core& n, result<void> r) {
  return r ? r : tl::unexpected(n.host->worded(r.error()));
}

result<void> publish_on(detail::node_core& n, std::string_view channel, std::string_view body) {
  if (n.life.over()) return fail(errc::closed, "the node has stopped");
  for (const auto& ok : {check_channel(n.messages, channel), check_body(n.messages, body)})
    if (!ok) return told(n, ok);
  return told(n, n.calls.tell(wire::publish{std::string(channel), std::string(body)}));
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
  or_throw(told(*core_, check_channel(core_->messages, channel)));
  detail::callback_owner owner(f, e);
  auto calls = core_->host->make_strand(std::move(e), "listener of channel '" + std::string(channel) + "'");
  // From when the node has said that it listens.
  const auto stream = core_->calls.open_anywhere(
      wire::listen{std::string(channel)}, [calls, f = std::move(f)](const wire::response& r, bool) {
        if (const auto* m = get_if<wire::message_out>(&r))
          calls->post([f, m = message{m->channel, m->body, m->sender, m->boot, m->seq}] { f(m); }, m->body.size());
      });
  if (!stream && stream.error().code == errc::limit) runtime::raise(stream.error());
  const auto id = stream ? stream->id : engine::call_id();  // a node that has stopped hears nothing
  return owner.subscribe(
      std::make_shared<runtime::strand_subscription>(calls, [c = core_, id] { c->calls.cancel(id); }));
}

}  // namespace coterie
