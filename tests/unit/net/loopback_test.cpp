// When a node's own address counts as unreachable for its seeds.
#include "net/loopback.hpp"

#include <map>

#include "catch.hpp"

TEST_CASE("a loopback address is a problem only if a seed is on another machine") {
  using Catch::Matchers::ContainsSubstring;
  const auto resolve = [](const std::string& host) {
    const std::map<std::string, std::vector<std::string>> names{
        {"self", {"127.0.1.1"}}, {"both", {"127.0.1.1", "10.0.0.1"}}, {"far", {"10.0.0.2"}}, {"unknown", {}}};
    return names.contains(host) ? names.at(host) : std::vector{host};
  };
  const auto problem = [&](const std::string& bind, const std::string& advertise, const std::string& seed) {
    const auto p = coterie::net::find_loopback({{bind, 1}, {advertise, 1}, resolve(bind).front()},
                                               {{"self", 1}, {seed, 1}}, resolve);
    return p ? (p->certain ? "certain: " : "likely: ") + p->what : "";
  };
  CHECK_THAT(problem("self", "self", "far"),
             ContainsSubstring("certain: the bind address self:1 resolves to the loopback address 127.0.1.1"));
  CHECK_THAT(problem("127.0.0.1", "10.0.0.1", "far"), ContainsSubstring("certain: the bind address 127.0.0.1:1 is a"));
  CHECK_THAT(problem("::", "::ffff:127.0.0.1", "10.0.0.2"), ContainsSubstring("certain: the advertised address"));
  CHECK_THAT(problem("0.0.0.0", "self", "far"), ContainsSubstring("likely: the advertised address self:1 resolves"));
  for (const char* seed : {"127.0.0.2", "both", "unknown"}) CHECK(problem("self", "self", seed).empty());
  for (const char* advertise : {"10.0.0.1", "both", "unknown"}) CHECK(problem("0.0.0.0", advertise, "far").empty());
}
