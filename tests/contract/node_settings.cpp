// Starting a node with coterie::node_settings.
#include "coterie/node_settings.hpp"

#include <atomic>
#include <cstdlib>
#include <fstream>
#include <thread>

#include "hosts.hpp"

using namespace coterie;
using namespace coterie::test;

static_assert(sizeof(node_settings) == sizeof(void*));
static_assert(COTERIE_VERSION_NUMBER >= 500);

TEST_CASE("a node with key-data joins one that reads the same key from a file") {
  const temporary_directory home;
  const std::string key(64, 'a');
  std::ofstream(home.path() / "key") << key << '\n';
  std::filesystem::permissions(home.path() / "key", std::filesystem::perms::owner_read);
  auto a = start_node("a", home, {}, {.others = node_settings().set("key", home.path() / "key")});
  REQUIRE(a.wait_ready(patience));

  mailbox<std::string> lines;
  std::atomic<int> executed = 0;
  node_settings settings;
  settings.set("name", "replaced").set("bind", "127.0.0.1:0").set("data", home.path() / "b");
  settings.set("seeds", {a.address()}).set("tag", {{"zone", "b"}}).set("key-data", key);
  settings.set("session-ttl", 90s).set("call-timeout", 60s).set("standbys", 2).set("no-busy-wait", true);
  settings.on_log_message([&](log_severity, const std::string& line) { lines.put(line); });
  settings.run_callbacks_on([&](const std::function<void()>& f) {
    ++executed;
    std::thread(f).detach();
  });
  ::setenv("COTERIE_NODE_NAME", "b", 1);
  settings.read_environment();
  ::unsetenv("COTERIE_NODE_NAME");

  auto b = node::start(settings);
  REQUIRE(b.wait_ready(patience));
  CHECK(b.name() == "b");
  CHECK(b.members().at(1).tags.at("zone") == "b");
  CHECK(eventually([&] { return lines.size(); }, at_least(1)));
  const auto states = b.on_state([](node_state) {});
  CHECK(eventually([&] { return executed.load(); }, at_least(1)));
  std::error_code ec;
  b.kv().put("k", "v", ec);
  CHECK((!ec && a.kv().remove("k", ec) && !ec));
}

TEST_CASE("an embedded node records its settings, but not its key") {
  const temporary_directory home;
  const std::string key(64, 'a');
  node_settings settings;
  settings.set("bind", "127.0.0.1:0").set("data", home.path()).set("bootstrap", "single").set("key-data", key);
  const auto n = node::start(settings.set("tag", {{"zone", "\"é\""}}));
  std::string record;
  std::getline(std::ifstream(home.path() / "run/settings.json"), record, '\0');
  for (const char* entry : {R"("bootstrap", "value": "single", "from": "application")",
                            R"("cluster", "value": "default", "from": "default")", R"({"zone": "\u0022é\u0022"})",
                            R"json("key-data", "value": "(hidden)")json"})
    CHECK(record.find(entry) != std::string::npos);
  CHECK(record.find(key) == std::string::npos);
}

TEST_CASE("node_settings refuses what coterie run refuses") {
  node_settings s;
  CHECK(thrown([&] { s.set("seds", {"a", "b"}); }).says("'seds' is not known: did you mean seeds?"));
  CHECK(thrown([&] { s.set("max-voters", 4); }).says("max-voters must be 1, 3, 5 or 7, not 4"));
  CHECK(thrown([&] { s.set("session-ttl", 5); }).says("session-ttl must be a duration"));
  CHECK(thrown([&] { s.set("bind", "a:b"); }).code == errc::bad_argument);
  CHECK(thrown([&] { node::check(s); }).says("a node needs a data directory"));

  auto copy = s;
  copy.set("gossip-only", true);
  std::error_code ec;
  node::check(copy, ec);
  CHECK_FALSE(ec);
  CHECK(thrown([&] { node::check(copy.set("key-data", "secret")); }).says("line 1 is not a valid key"));
  const auto none = node::start(s, ec);
  CHECK(ec == errc::bad_argument);
}

TEST_CASE("a file, the environment and set() apply in the order of their calls") {
  const temporary_directory home;
  const auto file = home.path() / "coterie.toml";
  const std::string text =
      "name = 'file'\r\nbind = '127.0.0.1:0'\r\ngossip_only = true\r\ntag = {from = 'file'}\r\n"
      "log = 'debug'\r\n[runner.backup]\r\ncommand = ['true']\r\nuser = 'not-on-this-machine'\r\n";
  std::string utf16 = "\xff\xfe";
  for (const char c : text) utf16 += {c, '\0'};
  std::ofstream(file) << (GENERATE(false, true) ? utf16 : "\xef\xbb\xbf" + text);

  mailbox<std::string> warnings;
  node_settings settings;
  settings.on_log_message([&](log_severity, const std::string& line) {
    if (line.find("only to the CLI") != line.npos) warnings.put(line);
  });
  settings.set("tag", "from=default").set("shared-home", home.path()).read_file(file);
  ::setenv("COTERIE_NODE_NAME", "environment", 1);
  ::setenv("COTERIE_NODE_LOG", "debug", 1);
  CHECK_NOTHROW(settings.read_environment());
  ::unsetenv("COTERIE_NODE_NAME");
  ::unsetenv("COTERIE_NODE_LOG");
  const auto n = node::start(settings);
  CHECK(n.name() == "environment");
  CHECK(n.members().at(0).tags.at("from") == "file");
  CHECK(n.shared_home() == home.path());
  CHECK(warnings.take().find("log, runner.backup in " + file.string()) != std::string::npos);
  CHECK(warnings.take().find("COTERIE_NODE_LOG") != std::string::npos);
}

TEST_CASE("an invalid file is reported with its line, and changes nothing") {
  const temporary_directory home;
  const auto file = home.path() / "coterie.toml";
  node_settings s;
  CHECK(thrown([&] { s.read_file(file); }).says("cannot read " + file.string()));
  for (const auto& [line, message] :
       std::map<std::string, std::string>{{"seds = []", "seds is not a known setting: did you mean seeds?"},
                                          {"max-voters = 4", "max-voters must be 1, 3, 5 or 7, not 4"},
                                          {"log = 'loud'", "log must be debug, info, warn or error"},
                                          {"key-data = 'x'", "key-data cannot be set"},
                                          {"[runner.backup]", "runner.backup needs a command"},
                                          {"name = ", "Error while parsing"}}) {
    std::ofstream(file) << "gossip-only = true\n" << line << '\n';
    const thrown failure([&] { s.read_file(file); });
    CAPTURE(failure.text);
    CHECK(failure.code == errc::bad_argument);
    CHECK(failure.says(file.string() + ": line 2: " + message));
  }
  CHECK(thrown([&] { node::check(s); }).says("a node needs a data directory"));

  std::ofstream(file) << "gossip-only = true\nkey = '~/no-such-coterie.key'\n";
  const thrown failure([&] { node::check(s.set("key-data", std::string(64, 'a')).read_file(file)); });
  CHECK((failure.says("/no-such-coterie.key") && !failure.says("~/")));
}
