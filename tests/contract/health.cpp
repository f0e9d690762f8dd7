// Tests node::health().
#include "api/edge.hpp"
#include "contract/hosts.hpp"
#include "runtime/driver.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

static_assert(sizeof(health_status) == 2 * sizeof(void*));

std::optional<health_condition> condition_with(const health_status& health, const std::string& code) {
  for (const auto& c : health.conditions())
    if (c.code() == code) return c;
  return std::nullopt;
}

}  // namespace

TEST_CASE("health reports a condition with its subjects, and each member's lag") {
  hosts nodes(2);
  auto q = nodes[0].open_queue("mail");
  q.add(queue_item());
  q.pause();
  std::optional<health_condition> found;
  REQUIRE(eventually([&] { return (found = condition_with(nodes[1].health(), "queue_paused")).has_value(); }));
  const auto& paused = *found;
  CHECK(paused.severity() == health_severity::notice);
  CHECK(paused.subject_type() == "queue");
  CHECK(paused.subjects() == std::vector<std::string>{"mail"});
  CHECK(paused.count() == 1);
  CHECK(paused.summary().find("mail") != std::string::npos);
  CHECK(paused.remedy().find("resume") != std::string::npos);

  CHECK(eventually([&] { return nodes[0].health().members().at(1).lag().value_or(1); }, 0));
  mailbox<call_result<health_status>> results;
  nodes[0].async_health().start([&](call_result<health_status> r) { results.put(std::move(r)); });
  const auto members = results.take().value().members();
  REQUIRE(members.size() == 2);
  CHECK(members[0].member().self);
  CHECK(members[0].log_index() > 0);
  CHECK(members[1].member().name == "b");

  nodes[1].stop();
  std::error_code ec;
  CHECK(nodes[1].health(ec).members().empty());
  CHECK(ec == errc::closed);
}

TEST_CASE("health works without a quorum") {
  const temporary_directory home;
  runtime::driver_options o;  // Unlike a node, a driver can end without handing over its vote.
  o.engine.name = "founder";
  o.engine.bootstrap_single = true;
  o.engine.call_timeout = o.engine.session_ttl = 60s;
  o.log = [](const log_line&) {};
  o.bind = {"127.0.0.1", 0};
  o.home = home.path() / "founder";
  auto founder = runtime::driver::start(std::move(o)).value();
  auto n = start_node("second", home, {founder->bound().str()});
  REQUIRE(n.wait_ready(patience));
  CHECK(n.health().members().size() == 2);
  founder.reset();
  REQUIRE(eventually([&] { return condition_with(n.health(), "no_quorum").has_value(); }));
  CHECK(n.health().conditions().at(0).severity() == health_severity::critical);
  CHECK(
      eventually([&] { return std::ranges::count(n.health().members().at(0).conditions(), "member_unreachable"); }, 1));
}

// Links cannot be broken on loopback. The engine's tests cover their detection.
TEST_CASE("a member's measurements are those that the engine reports") {
  wire::member_info info;
  info.lag = 17;
  info.broken_links = {{"b", true, false, true, "UDP is blocked"}, {"c", false, false, false, ""}};
  const auto m = detail::maker::wrap<member_health>(info);
  CHECK(m.lag() == 17U);
  const auto links = m.broken_links();
  REQUIRE(links.size() == 2);
  CHECK((links[0].to() == "b" && links[0].tcp() && !links[0].udp() && links[0].one_way()));
  CHECK(links[0].text() == "UDP is blocked");
  CHECK((!links[1].tcp() && !links[1].one_way()));
}
