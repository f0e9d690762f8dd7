// Settings from typed values, from text and from environment variables.
#include "settings/assign.hpp"

#include "base/duration_text.hpp"
#include "catch.hpp"
#include "settings/environment.hpp"

using namespace coterie;
using namespace coterie::settings;

namespace {

const std::string some_key(64, 'a');

/// Returns the error message, or an empty string.
std::string apply_all(values& to, const texts& variables, used_by user = used_by::cli, const texts& fixed = {}) {
  std::vector<const char*> environment;
  for (const auto& v : variables) environment.push_back(v.c_str());
  environment.push_back(nullptr);
  const auto applied = read_environment(to, environment.data(), user, fixed);
  return applied ? "" : applied.error().message;
}

std::string error_of_variable(const std::string& variable) {
  values v;
  return apply_all(v, {variable});
}

}  // namespace

TEST_CASE("a duration may have several parts") {
  CHECK(parse_duration("1m30s") == ms(90'000));
  CHECK(parse_duration("1d2h3min4s5ms") == ms(93'784'005));
  CHECK(parse_duration("1h.5m") == ms(3'630'000));
  CHECK(parse_duration("1.5") == ms(1'500));
  CHECK(parse_duration("1e3ms") == ms(1'000));
  for (const auto* text : {"", "s", "1m30", "1m 30s", "1m-30s", "-1s", "1x", "1.2.3s", "inf", "nan", "3e6d3e6d"})
    CHECK_FALSE(parse_duration(text));
}

TEST_CASE("environment variables set each type of setting") {
  values v;
  v.bootstrap_single = true;
  v.tags = {{"old", "1"}};
  REQUIRE(apply_all(v, {"COTERIE_NODE_NAME=a", "COTERIE_NODE_DATA=/srv/a,b", "COTERIE_NODE_SEEDS=a:1, [::1]:2,",
                        "COTERIE_NODE_TAG=zone=a,x=y=z", "COTERIE_NODE_SESSION_TTL=1m30s", "COTERIE_NODE_MAX_VOTERS=3",
                        "COTERIE_NODE_NON_VOTER=Yes", "COTERIE_NODE_BOOTSTRAP=false", "COTERIE_NODE_REJOIN=5edf",
                        "COTERIE_NODE_BOOTSTRAP_EXPECT=3", "COTERIE_NODE_CLUSTER="})
              .empty());
  CHECK((v.name == "a" && v.local_home == "/srv/a,b" && v.cluster == "default"));
  CHECK(v.seeds == texts{"a:1", "[::1]:2"});
  CHECK(v.tags == pairs{{"x", "y=z"}, {"zone", "a"}});
  CHECK((v.session_ttl == ms(90'000) && v.max_voters == 3 && v.bootstrap_expect == 3));
  CHECK((v.non_voter && !v.bootstrap_single && v.rejoin && v.give_up == "5edf"));
}

TEST_CASE("an invalid variable is named, and changes nothing") {
  CHECK(error_of_variable("COTERIE_NODE_MAX_VOTERS=4") == "COTERIE_NODE_MAX_VOTERS must be 1, 3, 5 or 7, not 4");
  CHECK(error_of_variable("COTERIE_NODE_STANDBYS=4294967297") ==
        "COTERIE_NODE_STANDBYS must be 0 to 8, not '4294967297'");
  CHECK(error_of_variable("COTERIE_NODE_INSECURE=maybe") == "COTERIE_NODE_INSECURE must be true or false, not 'maybe'");
  CHECK(error_of_variable("COTERIE_NODE_TAG=zone") == "COTERIE_NODE_TAG must be KEY=VALUE pairs, not 'zone'");
  CHECK(error_of_variable("COTERIE_NODE_SEEDS=a,b:x").starts_with("COTERIE_NODE_SEEDS: address 'b:x'"));
  CHECK(error_of_variable("COTERIE_NODE_SEED=a").ends_with("did you mean COTERIE_NODE_SEEDS?"));
  CHECK(error_of_variable("COTERIE_NODE_AUTHORITY=a").ends_with("did you mean COTERIE_NODE_CA?"));
  values v;
  CHECK_FALSE(apply_all(v, {"COTERIE_NODE_NAME=a", "COTERIE_NODE_LOG=loud"}, used_by::application).empty());
  CHECK(v.name.empty());
}

TEST_CASE("a variable is trimmed, and refused if it was written for a shell") {
  values v;
  REQUIRE(apply_all(v, {"COTERIE_NODE_DATA= /srv/my shop's data\r", "COTERIE_NODE_MAX_VOTERS=3 ",
                        "COTERIE_NODE_CLUSTER=\r", "COTERIE_NODE_TAG=note=first floor; left,url=http://a/?b=c#d\r"})
              .empty());
  CHECK((v.local_home == "/srv/my shop's data" && v.max_voters == 3 && v.cluster == "default"));
  CHECK(v.tags == pairs{{"note", "first floor; left"}, {"url", "http://a/?b=c#d"}});
  for (const auto& [variable, cause] : pairs{{"DATA=\"/srv/a\"", "quotes"},
                                             {"NAME='a'", "quotes"},
                                             {"SEEDS=a,\"b\"", "quotes"},
                                             {"TAG=zone=\"a\"", "quotes"},
                                             {"API_NAMES=a;b", "commas"},
                                             {"API_NAMES=a b", "commas"},
                                             {"TAG=zone=a rack=1", "commas"},
                                             {"TAG=zone=a;rack=1", "commas"},
                                             {"TAG=zone = a", "space"},
                                             {"DATA=/srv/a # disk 2", "comment"},
                                             {"DATA=$HOME/a", "expanded"},
                                             {"NAME=web-${N}", "expanded"}}) {
    INFO(variable);
    CHECK(error_of_variable("COTERIE_NODE_" + variable).find(cause) != std::string::npos);
  }
}

TEST_CASE("the variables of clients, of Kubernetes and of scripts are not settings") {
  values v;
  REQUIRE(apply_all(v, {"COTERIE_NODE=a", "COTERIE_API=https://a", "COTERIE_CA=ca.pem", "COTERIE_PORT=tcp://a:1",
                        "COTERIE_NODE_PORT=tcp://10.0.0.1:7400", "COTERIE_NODE_PORT_7400_UDP_ADDR=10.0.0.1",
                        "COTERIE_NODE_SERVICE_HOST=10.0.0.1", "COTERIE_NODE_SERVICE_PORT_API=7420",
                        "COTERIE_NODE_API_PORT=tcp://10.0.0.1:7420", "COTERIE_NODE_IP=10.0.0.1"})
              .empty());
  CHECK((v.api.empty() && v.authority_file.empty()));
  REQUIRE(v.warnings.size() == 1);
  CHECK(v.warnings[0].find("COTERIE_NODE_IP ") != std::string::npos);
}

TEST_CASE("the key and its file replace each other, and errors never show the key") {
  const auto variable = "COTERIE_NODE_KEY_DATA=" + some_key;
  values v;
  v.key_file = "cluster.key";
  REQUIRE(apply_all(v, {variable}, used_by::cli, {"key"}).empty());
  CHECK((!v.key_data && v.key_file == "cluster.key"));
  REQUIRE(apply_all(v, {variable}).empty());
  CHECK((v.key_data == secret_text(some_key) && v.key_file.empty()));
  REQUIRE(assign(v, "key", "other.key"));
  CHECK_FALSE(v.key_data);
  for (const auto& wrong : {texts{variable, "COTERIE_NODE_KEY=a"}, texts{"COTERIE_NODE_KEY=# new\n" + some_key + "\n"},
                            texts{"COTERIE_NODE_KEYDATA=" + some_key}}) {
    const auto message = apply_all(v, wrong);
    CHECK((message.find("COTERIE_NODE_KEY_DATA") != message.npos && message.find(some_key) == message.npos));
  }
}
