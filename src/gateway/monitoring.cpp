#include "gateway/monitoring.hpp"

#include <memory>
#include <utility>

#include <fmt/format.h>

#include "gateway/exchange.hpp"
#include "node/protocol.hpp"
#include "render/metrics.hpp"

namespace coterie::gateway {

namespace {

constexpr duration loop_timeout = 1s, replaceable_timeout = 4s;

void reply_plain(exchange& x, unsigned status, std::string_view line, std::string_view headers = {}) {
  x.reply("text/plain; charset=utf-8", fmt::format("{}\n", line), headers, status);
}

void reply_unavailable(exchange& x, std::string_view why) {
  const auto health = x.all.options.monitoring();
  reply_plain(x, 503, health.has_stopped ? health.state : why);
}

/// Passes the node's response to `then`, or replies with 503. The deadline is kept here, because a loop that hangs
/// cannot time out its own calls.
template <wire::declared_request Request>
void query_loop(exchange& x, Request r, std::function<void(const wire::response_to<Request>&)> then,
                duration timeout = loop_timeout) {
  const auto deadline =
      std::make_shared<alarm>(x.all, x.guarded([&x] { reply_unavailable(x, "the node does not answer"); }));
  deadline->set_in(timeout);
  x.follow(std::move(r), [&x, deadline, next = std::move(then)](const wire::response& a, bool) {
    if (const auto* wanted = get_if<wire::response_to<Request>>(&a)) return next(*wanted);
    if (const auto* f = get_if<failure>(&a)) reply_unavailable(x, f->message);
  });
}

void reply_readiness(exchange& x, bool is_good, const wire::status_info& s) {
  const bool lacks_quorum = !s.ready && !s.quorum && s.state == wire::node_phase::active;
  auto text = fmt::format("{}{}", to_string(s.state), lacks_quorum ? ", no quorum" : "");
  for (const auto& o : s.other_clusters)
    text += fmt::format("\n{} at {} is in another cluster of this name", o.node, o.at.str());
  reply_plain(x, is_good ? 200 : 503, text);
}

void reply_metrics(exchange& x, const wire::status_info& s) {
  query_loop(x, wire::get_members{}, [&x, s](const wire::member_list& m) {
    query_loop(x, wire::get_services{}, [&x, s, m](const wire::services_info& all) {
      query_loop(x, wire::get_successes{}, [&x, s, m, all](const wire::job_successes& successes) {
        x.reply(render::metrics_type, render::metrics(s, m, all, successes.jobs), "");
      });
    });
  });
}

}  // namespace

void serve_monitoring(exchange& x) {
  if (x.asked.method != "GET" && x.asked.method != "HEAD")
    return reply_plain(x, 405, "method not allowed: use GET or HEAD", "Allow: GET, HEAD\r\n");
  const auto path = decoded(x.asked.path());
  const auto with_status = [&x](auto then) { query_loop(x, wire::get_status{}, then); };
  if (path == "/health/live") return with_status([&x](const auto&) { reply_plain(x, 200, "live"); });
  if (path == "/health/ready") return with_status([&x](const auto& s) { reply_readiness(x, s.ready, s); });
  if (path == "/health/gate")
    return with_status([&x](const auto& s) { reply_readiness(x, x.all.options.monitoring().accepts_requests, s); });
  if (path == "/health/replaceable")
    return query_loop(
        x, wire::get_replaceable{},
        [&x](const auto& r) { reply_plain(x, r.is ? 200 : 503, r.is ? "replaceable" : r.why); }, replaceable_timeout);
  if (path == "/metrics") return with_status([&x](const auto& s) { reply_metrics(x, s); });
  reply_plain(x, 404,
              "not found: --http serves only /health/live, /health/ready, /health/replaceable, /health/gate and "
              "/metrics. For the dashboard, run coterie dashboard, or open the address of --api. For /v1/status, "
              "/v1/members and /v1/cluster, use --api with a token.");
}

}  // namespace coterie::gateway
