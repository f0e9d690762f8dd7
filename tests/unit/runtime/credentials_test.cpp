// Which certificate a node goes by, and what it warns of.
#include "runtime/credentials.hpp"

#include "support/authority.hpp"
#include "support/catch.hpp"

using namespace coterie;
using namespace coterie::runtime;
using Catch::Matchers::ContainsSubstring;
using std::chrono::hours;

namespace {

const test::authority ours;
const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());

secure::certified valid(hours from, hours to) {
  return {ours.node({.names = {"a"}, .valid_for = to, .begins_in = from}), false};
}
std::string kept(const secure::certified& present, const secure::certified& found) {
  return why_kept(present, found, now);
}

}  // namespace

static std::vector<std::string> messages_at(const coterie::secure::certified& c, coterie::wall_time now) {
  std::vector<std::string> messages;
  for (const auto& found : coterie::runtime::warnings_of(c, now)) messages.push_back(message_of(found));
  return messages;
}

TEST_CASE("a node keeps a certificate that is valid until the next one is") {
  const auto present = valid(-hours(9), hours(99)), next = valid(hours(1), hours(999)),
             old = valid(-hours(9), -hours(1));
  CHECK_THAT(kept(present, next), ContainsSubstring("certificate in own is not valid before 20"));
  CHECK_THAT(kept(present, old), ContainsSubstring("certificate in own expired on 20"));
  CHECK(kept(present, valid(-hours(1), hours(999))) == "");
  CHECK(kept(old, next) == "");
  CHECK(kept(next, next) == "");
  CHECK(kept({}, next) == "");
  CHECK(kept(present, {}) == "");
}

TEST_CASE("people hear of a certificate that others refuse") {
  const auto warnings = [&](const secure::certified& c) { return messages_at(c, now); };
  REQUIRE(warnings(valid(hours(1), hours(24 * 99))).size() == 1);
  CHECK_THAT(warnings(valid(hours(1), hours(24 * 99))).front(), ContainsSubstring("is not valid before 20"));
  CHECK_THAT(warnings(valid(-hours(9), hours(24 * 9))).front(),
             ContainsSubstring("the node certificate in own expires on 20"));
  CHECK(warnings(valid(-hours(9), hours(24 * 99))).empty());
}

TEST_CASE("an expiring CA or intermediate certificate is named with its own file") {
  const test::authority root("root", std::chrono::days(900)), middle("middle", root),
      old("old", std::chrono::days(100));
  const auto leaf = middle.give({.names = {"a"}, .valid_for = std::chrono::days(2'000)});
  const auto trusted = old.certificate() + root.certificate(), chain = leaf.certificate + middle.certificate();
  const secure::certified own{
      secure::certificates::parse({{"ca.pem", trusted}, {"a.pem", chain}, {"a.key", leaf.key}}).value()};
  const auto after = [&](int days) { return messages_at(own, now + std::chrono::days(days)); };
  CHECK(after(0).empty());
  REQUIRE(after(90).size() == 1);
  CHECK_THAT(after(90)[0], ContainsSubstring("the CA certificate 'old' in ca.pem expires on"));
  CHECK(own.own->valid_at(now + std::chrono::days(200)));
  REQUIRE(after(890).size() == 3);
  CHECK_THAT(after(890)[0], ContainsSubstring("the intermediate certificate 'middle' in a.pem expired on"));
  CHECK_THAT(after(890)[1], ContainsSubstring("the CA certificate 'root' in ca.pem expires on"));
}
