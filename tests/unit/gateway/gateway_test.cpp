// What the HTTP API does with time, with clients that go or are slow, and with a node that stops
// (docs/how-to/use-the-http-api.md).
#include <fmt/format.h>

#include "catch.hpp"
#include "gateway/problems.hpp"
#include "gateway/routes.hpp"
#include "secure/tokens.hpp"
#include "services/jobs/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "services/tokens/protocol.hpp"
#include "unit/gateway/stage.hpp"

using namespace coterie;
using test::player;
using test::stage;

namespace {

std::string asking(std::string_view line, std::string_view body = {}) {
  return fmt::format("{} HTTP/1.1\r\nContent-Length: {}\r\n\r\n{}", line, body.size(), body);
}

wire::lock_renewed in_5_s(const stage& s) { return {(s.age + 5s).count(), (s.age + 5s).count()}; }

void grant(stage& s) {
  const auto [raw, boot] = in_5_s(s);
  s.answer<wire::acquire_lock>(wire::lock_granted{7, session_epoch(1), raw, boot});
}

void give_run(stage& s, std::uint64_t fence) {
  wire::run_job run;
  run.run.fence = fence;
  run.run.session = session_epoch(1);
  s.answer<wire::add_runner>(run);
}

std::string result_for(int piece, std::string_view query = {}) {
  return asking(fmt::format("POST /v1/results{}", query),
                fmt::format(R"({{"ticket":"w0-1.{}","what":"done"}})", piece));
}

}  // namespace

TEST_CASE("api: a hold that is not renewed is told so a second before the lease ends") {
  stage s;
  player c(s, asking("POST /v1/locks/a"));
  s.pass(1min);
  CHECK(c.got.empty());
  grant(s);
  CHECK(c.has(R"("fence":"7","valid_ms":4000,"at_ms":60000)"));
  s.pass(2s);
  s.answer<wire::acquire_lock>(in_5_s(s));
  s.pass(3999ms);
  CHECK(!c.has("lock_lost"));
  s.pass(1ms);
  CHECK(c.has("lock_lost"));
  CHECK(s.cancelled == std::vector{s.last<wire::acquire_lock>()});
  CHECK(s.last<wire::release_lock>() == 0);
}

TEST_CASE("api: a hold is given back when its client closes, or after its delay") {
  stage s;
  const auto delay = GENERATE(0, 3'000);
  player c(s, asking(fmt::format("POST /v1/locks/a?delay_ms={}", delay)));
  grant(s);
  c.talk->on_last_byte();
  if (delay > 0) {
    s.pass(2999ms);
    CHECK(s.last<wire::release_lock>() == 0);
    s.pass(1ms);
  }
  CHECK(s.asked<wire::release_lock>().fence == 7);
  CHECK(s.hub->exchanges.empty());
}

TEST_CASE("api: a grant that arrives after its client has closed is released at once") {
  stage s;
  player c(s, asking(GENERATE("POST /v1/locks/a?delay_ms=3000", "POST /v1/elections/a")));
  c.talk->on_last_byte();
  REQUIRE(s.cancelled == std::vector{s.last<wire::acquire_lock>()});
  grant(s);
  CHECK(s.asked<wire::release_lock>().name == "a");
  CHECK(s.asked<wire::release_lock>().fence == 7);
}

TEST_CASE("api: the holds of a node that stops may be finished") {
  stage s;
  player c(s, asking("POST /v1/locks/a"));
  grant(s);
  s.pass(1s);
  s.answer<wire::acquire_lock>(failure{errc::closed, "the node is stopping"}, true);
  CHECK(c.has(R"({"type":"ending","left_ms":3000})"));
  SECTION("who closes lets the node go") {
    c.talk->on_last_byte();
    CHECK(s.asked<wire::release_lock>().fence == 7);
  }
  SECTION("who stays gets the last line") {
    s.pass(3s);
    CHECK(c.has(R"("code":"closed")"));
  }
}

TEST_CASE("api: a change that is under way when the node halts may have been made") {
  stage s;
  player refused(s, asking("PUT /v1/values/a", "1"));
  s.answer<wire::set_kv>(failure{errc::closed, "the node is stopping"}, true);
  CHECK(refused.has(R"("repeat":"safe")"));
  player change(s, asking("PUT /v1/values/a", "1")), read(s, asking("GET /v1/values/a"));
  s.hub->on_halted();
  s.answer<wire::set_kv>(failure{errc::closed, "the node has stopped"}, true);
  s.answer<wire::get_kv>(failure{errc::closed, "the node has stopped"}, true);
  CHECK(change.has(R"("code":"indeterminate")"));
  CHECK(read.has(R"("repeat":"safe")"));
}

TEST_CASE("api: an invalidation that is under way when the node halts is safe to repeat") {
  stage s;
  player invalidation(s, asking("DELETE /v1/caches/c"));
  s.hub->on_halted();
  s.answer<wire::invalidate_cache>(failure{errc::closed, "the node has stopped"}, true);
  CHECK(invalidation.has(R"("code":"closed")"));
  CHECK(invalidation.has(R"("repeat":"safe")"));
}

TEST_CASE("api: a request has 10 s, however it trickles, and an idle connection 2 minutes") {
  stage s;
  player head(s, "GET /v1/st"), body(s, "PUT /v1/values/a HTTP/1.1\r\nContent-Length: 20\r\n\r\n"), idle(s);
  for (int i = 0; i < 10; ++i) {
    CHECK(!(head.closed || body.closed));
    head.talk->on_bytes("a");
    body.talk->on_bytes("a");
    s.pass(1s);
  }
  CHECK((head.closed && body.closed && body.has("504")));
  s.pass(109s);
  CHECK(!idle.closed);
  s.pass(1s);
  CHECK(idle.closed);
  CHECK(s.calls.empty());
}

TEST_CASE("api: an empty chunked body may arrive byte by byte") {
  stage s;
  player c(s);
  for (const char b : std::string_view("PUT /v1/values/a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"))
    c.talk->on_bytes({&b, 1});
  CHECK(s.asked<wire::set_kv>().change.key == "a");
}

TEST_CASE("api: a request is the same byte by byte") {
  stage s;
  player c(s);
  for (const char b : std::string_view("PUT /v1/values/a%20b+c HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
                                       "2\r\nab\r\n1;x=y\r\nc\r\n0\r\nIf-Match: 3\r\n\r\n"))
    c.talk->on_bytes({&b, 1});
  const auto& change = s.asked<wire::set_kv>().change;
  CHECK(change.key == "a b+c");
  CHECK(change.value == "abc");
  CHECK(!change.expected);
}

TEST_CASE("api: what a proxy might read in another way ends the connection") {
  stage s;
  const std::string headers = GENERATE("Transfer-Encoding: gzip", "Transfer-Encoding: chunked\r\nContent-Length: 1",
                                       "Content-Length: 1\r\nContent-Length: 2", "Host: a\r\nHost: b");
  const player c(s, "PUT /v1/values/a HTTP/1.1\r\n" + headers + "\r\n\r\n" + asking("GET /v1/status"));
  CHECK((c.closed && c.has("HTTP/1.1 400")));
  CHECK(s.calls.empty());
}

TEST_CASE("api: a slow client's watch ends behind a whole revision, and goes on from there") {
  stage s;
  player c(s, asking("GET /v1/values?watch=true&after=4"));
  s.answer<wire::watch_kv>(wire::kv_list{{}, 4});
  c.behind = 2u << 20;
  s.answer<wire::watch_kv>(wire::kv_out{"a", "1", 5, false, true});
  CHECK(s.cancelled.empty());
  s.answer<wire::watch_kv>(wire::kv_out{"b", "1", 5});
  CHECK(s.cancelled.size() == 1);
  const auto size = c.got.size();
  s.pass(1min);
  CHECK(c.got.size() == size);
  c.behind = 0;
  c.talk->on_drained();
  CHECK(s.asked<wire::watch_kv>().after == 5);
}

TEST_CASE("api: a slow client's membership watch starts again with a snapshot") {
  stage s;
  player c(s, asking("GET /v1/members?watch=true"));
  const wire::membership_event snapshot, joined{wire::membership_change::joined, {wire::member_info()}};
  s.answer<wire::watch_members>(wire::done{});
  s.answer<wire::watch_members>(snapshot);
  s.answer<wire::watch_members>(joined);
  CHECK(c.has(R"("change":"joined")"));
  c.got.clear();
  c.behind = 2u << 20;
  s.answer<wire::watch_members>(joined);
  CHECK(c.got.empty());
  REQUIRE(s.cancelled == std::vector{s.last<wire::watch_members>()});
  c.behind = 0;
  c.talk->on_drained();
  s.answer<wire::watch_members>(snapshot);
  CHECK(c.has(R"({"type":"members","items":[]})"));
}

TEST_CASE("api: a slow cache forgets everything, and again when it has caught up") {
  stage s;
  player c(s, asking("GET /v1/caches/a"));
  s.answer<wire::register_cache>(wire::done{});
  c.got.clear();
  c.behind = 2u << 20;
  s.answer<wire::register_cache>(wire::invalidation_out{"a", "k", "b"});
  CHECK(c.has("reset"));
  c.got.clear();
  s.answer<wire::register_cache>(wire::invalidation_out{"a", "k", "b"});
  CHECK(c.got.empty());
  c.behind = 0;
  c.talk->on_drained();
  CHECK(c.has("reset"));
}

TEST_CASE("api: a subscriber receives a gap line on its open stream, and a slow one when it has caught up") {
  stage s;
  player c(s, asking("GET /v1/messages/a"));
  CHECK(s.asked<wire::listen>().gaps);
  s.answer<wire::listen>(wire::done{});
  s.answer<wire::listen>(wire::message_gap{});
  CHECK(c.has(R"({"type":"gap"})"));
  c.got.clear();
  c.behind = 2u << 20;
  s.answer<wire::listen>(wire::message_gap{});
  CHECK(c.got.empty());
  c.behind = 0;
  c.talk->on_drained();
  CHECK(c.has(R"({"type":"gap"})"));
  CHECK(s.cancelled.empty());
}

TEST_CASE("api: a slow subscriber is logged once a minute for each channel, and only for 20 channels") {
  stage s;
  player c(s, asking("GET /v1/messages/a"));
  s.answer<wire::listen>(wire::done{});
  const auto logged_for = [&](const std::string& channel) {
    s.answer<wire::listen>(wire::message_out{channel, "m", "b", 1, 1});
    return std::exchange(s.last_logged, {});
  };
  CHECK(logged_for("a").empty());
  c.behind = 2u << 20;
  CHECK(logged_for("a").starts_with(R"(an HTTP subscriber of the channel "a" is too slow)"));
  CHECK(logged_for("a").empty());
  CHECK(logged_for("b\n\xff").find(R"("b\n\xff")") != std::string::npos);
  for (int i = 3; i <= 21; ++i) CHECK(logged_for(std::to_string(i)).empty() == (i > 20));
  s.pass(1min);
  CHECK_FALSE(logged_for("a").empty());
}

TEST_CASE("api: Allow lists HEAD unless the route has only a stream") {
  stage s;
  CHECK(player(s, asking("PUT /v1/status")).has("Allow: GET, HEAD\r\n"));
  CHECK(player(s, asking("PUT /v1/members")).has("Allow: GET, HEAD\r\n"));
  CHECK(player(s, asking("PUT /v1/messages/a")).has("Allow: POST, GET\r\n"));
}

TEST_CASE("api: OpenAPI offers no header for the minimal status, which would not fit the response's schema") {
  const auto status = gateway::json::parse(gateway::openapi()).at("paths").at("/v1/status").at("get");
  for (const auto& parameter : status.at("parameters")) CHECK(parameter.at("name") != "Prefer");
  CHECK(status.at("responses").at("200").at("content").at("application/json").at("schema").contains("$ref"));
}

TEST_CASE("api: a minimal status does not compute the health report") {
  stage s;
  const player c(s, "GET /v1/status HTTP/1.1\r\nPrefer: wait=1, return=minimal\r\n\r\n");
  CHECK(s.last<wire::get_status>() == 0);
  wire::status_info status;
  status.node = "a";
  status.state = wire::node_phase::active;
  status.quorum = true;
  s.answer<wire::get_brief_status>(status, true);
  CHECK(c.has(R"({"node":"a","state":"active","ready":false,"quorum":true})"));
}

TEST_CASE("api: a run is stopped when the lease is not renewed") {
  stage s;
  player c(s, asking("POST /v1/work/jobs/r"));
  give_run(s, 9);
  s.pass(1min);
  CHECK(!c.has("stop"));
  s.lease = 1s;
  s.pass(4s);
  CHECK(c.has(R"({"type":"stop")"));
}

TEST_CASE("api: a run is not given up while a client that was cut off may go on with it") {
  stage s;
  player c(s, "POST /v1/work/jobs/r HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n");
  give_run(s, 9);
  c.talk->on_bytes("no chunk\r\n");
  CHECK(s.runners_ended.size() == 1);
  s.answer<wire::add_runner>(wire::done{}, true);
  s.pass(4999ms);
  CHECK(s.last<wire::finish_job>() == 0);
  s.pass(1ms);
  CHECK(s.asked<wire::finish_job>().run.what == machine::outcome::aborted);
  CHECK(s.hub->exchanges.empty());
}

TEST_CASE("api: a runner that wants no more still hears that its run is to stop") {
  stage s;
  const player c(s, asking("POST /v1/work/jobs/r"));
  give_run(s, 9);
  const player enough(s, result_for(0));
  CHECK(s.runners_ended.empty());
  give_run(s, 10);
  CHECK(s.asked<wire::finish_job>().run.what == machine::outcome::unavailable);
  const player wrong(s, result_for(9, "?timeout_ms=5s")), right(s, result_for(9));
  CHECK(wrong.has("bad_argument"));
  CHECK(s.asked<wire::finish_job>().run.fence == 9);
  CHECK(s.runners_ended.size() == 1);
}

TEST_CASE("api: an interrupted run is cut off, and only an unstarted one is handed back") {
  stage s;
  const player c(s, asking("POST /v1/work/jobs/r"));
  for (std::uint64_t fence = 1; fence <= 6; ++fence) give_run(s, fence);
  const auto report = [&](const std::string& body) {
    const player result(s, asking("POST /v1/results", body));
    const auto run = s.asked<wire::finish_job>().run;
    return std::tuple(run.fence, run.what, run.cut_off);
  };
  using enum machine::outcome;
  CHECK(report(R"({"ticket":"w0-1.1","what":"lost"})") == std::tuple(1U, aborted, true));
  const player enough(s, result_for(0));
  CHECK(report(R"({"ticket":"w0-1.2","what":"requeue","message":"closing"})") == std::tuple(2U, unavailable, false));
  CHECK(report(R"({"ticket":"w0-1.3","what":"requeue"})") == std::tuple(3U, unavailable, false));
  CHECK(report(R"({"ticket":"w0-1.4","what":"requeue","message_hex":"41"})") == std::tuple(4U, unavailable, false));
  CHECK(report(R"({"ticket":"w0-1.5","what":"retry"})") == std::tuple(5U, failed, false));
  CHECK(report(R"({"ticket":"w0-1.6","what":"reject"})") == std::tuple(6U, failed, false));
}

TEST_CASE("api: each outcome name has its effect on a queue entry") {
  using enum machine::work_outcome;
  const std::map<std::string, machine::work_outcome> outcomes{
      {"done", done}, {"retry", failed}, {"reject", refused}, {"requeue", handed_back}, {"lost", lost}};
  for (const auto& outcome : outcomes) {
    CAPTURE(outcome.first);
    stage s;
    const player worker(s, asking("POST /v1/work/queues/q"));
    wire::entry_given given;
    given.entry.fence = 9;
    s.answer<wire::work_queue>(given);
    const player misspelled(s, asking("POST /v1/results", R"({"ticket":"w0-1.9","what":"refuse"})"));
    CHECK(misspelled.has("unknown outcome 'refuse'"));
    const player report(s,
                        asking("POST /v1/results", fmt::format(R"({{"ticket":"w0-1.9","what":"{}"}})", outcome.first)));
    CHECK(s.asked<wire::end_entry>().end.what == outcome.second);
  }
}

TEST_CASE("api: OpenAPI declares the statuses 304, 413 and 431 where they occur") {
  const auto value = gateway::json::parse(gateway::openapi()).at("paths").at("/v1/values/{name}");
  CHECK(value.at("get").at("responses").contains("304"));
  CHECK(value.at("get").at("responses").contains("431"));
  CHECK(value.at("put").at("responses").contains("413"));
  CHECK_FALSE(value.at("put").at("responses").contains("304"));
}

TEST_CASE("api: OpenAPI declares its server, and the header that marks a committed outcome") {
  const auto document = gateway::json::parse(gateway::openapi());
  CHECK(document.at("servers").at(0).at("url").get<std::string>() == "/");
  const auto& value = document.at("paths").at("/v1/values/{name}");
  CHECK(value.at("put").at("responses").at("200").at("headers").contains("Coterie-Index"));
  CHECK_FALSE(value.at("get").at("responses").at("200").at("headers").contains("Coterie-Index"));
  CHECK(document.at("components").at("responses").at("problem").at("headers").contains("Coterie-Index"));
}

TEST_CASE("api: a request that ends another's hold does not serve that one's next request") {
  stage s;
  player holder(s, asking("POST /v1/locks/a") + asking("GET /v1/status"));
  grant(s);
  const player other_user(s, asking("DELETE /v1/locks/a?fence=7"), {"uid 5", machine::role::write});
  CHECK(other_user.has("not_owner"));
  const player same_user(s, asking("DELETE /v1/locks/a?fence=7"));
  CHECK(holder.has(R"("error":null)"));
  CHECK(s.last<wire::get_status>() == 0);
  holder.talk->on_drained();
  CHECK(s.last<wire::get_status>() > s.last<wire::release_lock>());
}

TEST_CASE("api: a token that is removed while a body comes begins nothing") {
  stage s({.has_port = true});
  const auto token = secure::new_token("web");
  s.answer<wire::follow_tokens>(wire::token_list{{{"web", secure::hash_of_token(token), machine::role::write}}});
  player c(s, "POST /v1/elections/a HTTP/1.1\r\nContent-Length: 1\r\nAuthorization: Bearer " + token + "\r\n\r\n",
           {"far", {}});
  CHECK(c.got.empty());
  s.answer<wire::follow_tokens>(wire::token_list{});
  c.talk->on_bytes("x");
  CHECK(c.has("no_token"));
  CHECK(s.last<wire::acquire_lock>() == 0);
}

TEST_CASE("api: the view of a list is closed though its client went before the first page") {
  stage s;
  player c(s, asking("GET /v1/values?watch=true"));
  wire::kv_list page;
  page.values.emplace_back();
  page.more = true;
  s.answer<wire::get_kv>(page, true);
  c.talk->on_last_byte();
  page.view = 5;
  s.answer<wire::page_kv>(page, true);
  CHECK(s.asked<wire::close_pages>().view == 5);
}

TEST_CASE("api: a JSON string ends at its first quote that is not escaped") {
  const auto message_of = [](std::string_view literal) {
    stage s;
    const player c(s, asking("POST /v1/queue-batches/q",
                             fmt::format(R"({{"entries":[{{"type":{},"message":"a  b"}}]}})", literal)));
    if (s.last<wire::add_entries>() == 0) return std::string("refused");
    const auto& item = s.asked<wire::add_entries>().items.at(0);
    return item.type + '|' + item.message;
  };
  // Runs of spaces are shortened outside strings only.
  CHECK(message_of(R"("")") == "|a  b");
  CHECK(message_of(R"("\"  \\")") == R"("  \|a  b)");
  CHECK(message_of(R"("\\\"  ")") == R"(\"  |a  b)");
  CHECK(message_of(R"("\")") == "refused");
}
