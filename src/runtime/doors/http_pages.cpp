#include "runtime/doors/http_pages.hpp"

#include <fmt/format.h>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include "http/cluster.hpp"
#include "http/documents.hpp"
#include "http/metrics.hpp"
#include "net/endpoint.hpp"
#include "net/sockets.hpp"
#include "threads/threads.hpp"

namespace coterie::runtime {

namespace {

constexpr std::chrono::milliseconds patience(1'000), impatience(20), gate_patience(4'000);

struct listening {
  int socket = -1;
  std::string at;
};

result<listening> listen_at(const std::string& text) {
  const auto at = coterie::address::parse(text);
  if (!at) return tl::unexpected(at.error());
  const auto found = net::resolve_now(at->host);
  if (!found) return tl::unexpected(found.error());
  asio::io_context none;
  asio::ip::tcp::acceptor a(none);
  const asio::ip::tcp::endpoint where(found->front(), at->port);
  auto ec = net::open_socket(a, where.protocol());
  if (!ec) a.set_option(asio::socket_base::reuse_address(true), ec);
  if (!ec) a.bind(where, ec);
  if (!ec) a.listen(asio::socket_base::max_listen_connections, ec);
  if (!ec) a.non_blocking(true, ec);
  if (ec) return fail(errc::unavailable, fmt::format("--http can't listen on {}: {}", text, ec.message()));
  listening l{-1, net::to_address(a.local_endpoint()).str()};
  l.socket = a.release();
  return l;
}

}  // namespace

result<std::unique_ptr<http_pages>> http_pages::start(node n, const std::string& at) {
  auto where = listen_at(at);
  if (!where) return tl::unexpected(where.error());
  std::unique_ptr<http_pages> p(new http_pages(std::move(n)));
  p->address_ = where->at;
  const signals_blocked deaf;
  auto s = http::server::start(where->socket, [self = p.get()](std::string_view path) { return self->page(path); });
  if (!s) return tl::unexpected(s.error());
  p->server_ = std::move(*s);
  return p;
}

template <class Answer>
result<Answer> http_pages::ask(wire::request r, std::chrono::milliseconds within) {
  auto a = node_.ask(std::move(r), within);
  if (!a) return tl::unexpected(std::move(a.error()));
  if (auto* wanted = std::get_if<Answer>(&*a)) return std::move(*wanted);
  return fail(errc::unavailable, "an answer of another kind");
}

/// The node's loop itself has to answer: a thread that always runs would say nothing.
template <class Answer>
result<Answer> http_pages::ask_loop(wire::request r) {
  const bool first = !waits_.exchange(true);
  auto a = ask<Answer>(std::move(r), silent_ && !first ? impatience : patience);
  if (!first) return a;
  silent_ = !a && a.error().code == errc::indeterminate;
  waits_ = false;
  return a;
}

http::reply http_pages::page(std::string_view path) {
  const auto json = [](const http::json& j) {
    return http::reply{200, j.dump(2, ' ', false, http::json::error_handler_t::replace) + "\n", "application/json"};
  };
  if (path == "/health/replaceable") {
    const auto gate = ask<wire::replaceable_info>(wire::get_replaceable{}, gate_patience);
    return gate && gate->is ? http::reply{200, "replaceable\n"}
                            : http::reply{503, (gate ? gate->why : gate.error().message) + "\n"};
  }
  const bool health = path == "/health/live" || path == "/health/ready" || path == "/health/gate";
  if (path == "/") return {200, std::string(http::page), "text/html; charset=utf-8"};
  if (!health && path != "/status" && path != "/members" && path != "/cluster" && path != "/metrics")
    return {404,
            "there are /, /health/live, /health/ready, /health/replaceable, /health/gate, /status, /members, /cluster "
            "and /metrics\n"};
  const auto s = ask_loop<wire::status_info>(wire::get_status{});
  const auto now = node_.state();
  if (!s) return {503, fmt::format("{}\n", now.over ? now.state : "the node does not answer")};
  if (path == "/health/live") return {200, "live\n"};
  if (health) {
    const bool good = path == "/health/gate" ? now.gate : s->ready;
    auto state = fmt::format("{}{}\n", to_string(s->state),
                             s->ready || s->quorum || s->state != wire::node_phase::active ? "" : ", no quorum");
    for (const auto& o : s->other_clusters)
      state += fmt::format("{} at {} is in another cluster of this name\n", o.node, o.at.str());
    return {good ? 200u : 503u, state};
  }
  if (path == "/status") return json(http::to_json(*s));
  const auto all = ask_loop<wire::member_list>(wire::get_members{});
  if (!all) return {503, "the node does not answer\n"};
  if (path == "/members") return json(http::to_json(*all));
  const auto services = ask_loop<wire::services_info>(wire::get_services{});
  if (!services) return {503, "the node does not answer\n"};
  if (path == "/cluster") return json(http::cluster(*s, *all, *services));
  const auto successes = ask_loop<wire::job_successes>(wire::get_successes{});
  if (!successes) return {503, "the node does not answer\n"};
  return {200, http::metrics(*s, *all, services->queues, successes->jobs), http::metrics_type};
}

}  // namespace coterie::runtime
