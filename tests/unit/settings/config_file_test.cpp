// Settings that were appended to a configuration file, below its last table.
#include "settings/config_file.hpp"

#include "catch.hpp"

using namespace coterie;
using namespace coterie::settings;
using Catch::Matchers::ContainsSubstring;

TEST_CASE("a setting below an open table raises a warning, and keeps its meaning") {
  values v;
  const auto read = read_config_file(v, {"c.toml", R"([tag]
zone = "a"
session_ttl = "30s"
[runner.backup]
command = ["true"]
[runner.backup.env]
HOME = "/srv"
cluster = "shop"
)"});
  REQUIRE(read);
  CHECK(v.tags.at("session_ttl") == "30s");
  CHECK(read->runners.at("backup").environment.size() == 2);
  REQUIRE(v.warnings.size() == 2);
  CHECK_THAT(v.warnings[0], ContainsSubstring("c.toml: line 8: cluster is below [runner.backup.env]"));
  CHECK_THAT(v.warnings[1], ContainsSubstring("c.toml: line 3: session_ttl is below [tag]"));
}

TEST_CASE("a table without a header may use the name of a setting") {
  const std::string text = GENERATE(R"(tag = {cluster = "blue"})", "tag.zone = \"a\"\ntag.cluster = \"blue\"");
  values v;
  REQUIRE(read_config_file(v, {"c.toml", text}));
  CHECK(v.tags.at("cluster") == "blue");
  CHECK(v.warnings.empty());
}

TEST_CASE("the error for a setting that a table cannot take says where it belongs") {
  const std::string text = GENERATE("[tag]\nstandbys = 3", "[runner.backup]\ncommand = [\"true\"]\ncluster = \"shop\"");
  values v;
  const auto read = read_config_file(v, {"c.toml", text});
  REQUIRE(!read);
  CHECK_THAT(read.error().message, ContainsSubstring("above the first table"));
}
