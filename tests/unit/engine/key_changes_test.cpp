// Keys change on all members by one command: who could not do it is named, and nobody is cut off.
#include <algorithm>
#include <map>

#include "unit/engine/expect.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;
using Catch::Matchers::ContainsSubstring;
using wire::key_change;

namespace {

engine::options with_encryption(enum engine::encryption e) {
  engine::options o;
  o.encryption = e;
  return o;
}

/// Three nodes whose key files have names instead of keys.
struct keyed : nodes {
  explicit keyed(const engine::options& o = with_encryption(engine::encryption::of_all)) : nodes(3, o) {
    changes_keys = [this](std::size_t i, const engine::change_key_file& x) { return change(i, x); };
    for (std::size_t i = 0; i < 3; ++i) say_keys(i);
    REQUIRE(run_until_active());
    run(1s);
  }
  void say_keys(std::size_t i) { tell(i, engine::keys_in{files[i]}); }
  engine::key_file_changed change(std::size_t i, const engine::change_key_file& x) {
    order.push_back(i);
    auto& f = files[i];
    const auto name = x.step.what == key_change::install ? std::string(x.step.keys.view()) : x.step.name;
    const auto at = std::ranges::find(f, name);
    if (x.step.what == key_change::use && at == f.end())
      return {x.id, wire::key_outcome::refused, "it has no such key"};
    const auto before = f;
    if (x.step.what == key_change::install && at == f.end()) f.push_back(name);
    if (x.step.what == key_change::use) std::rotate(f.begin(), at, at + 1);
    if (x.step.what == key_change::remove && at != f.end()) f.erase(at);
    say_keys(i);
    return {x.id, f == before ? wire::key_outcome::already : wire::key_outcome::done, ""};
  }
  /// "done, already, refused: why", in the order of the nodes; or why nothing was begun.
  std::string all(std::size_t i, key_change what, const std::string& name, bool force = false) {
    const bool installs = what == key_change::install;
    const auto r = ask(i, wire::change_keys{{what, secret_text(installs ? name : ""), installs ? "" : name}, force});
    if (const auto* f = get_if<failure>(&r.value())) return "nothing: " + f->message;
    std::string out;
    for (const auto& n : expect<wire::keys_changed>(r).nodes)
      out += (out.empty() ? "" : ", ") + (n.outcome == wire::key_outcome::done      ? "done"
                                          : n.outcome == wire::key_outcome::already ? "already"
                                                                                    : "refused: " + n.why);
    return out;
  }
  std::map<std::size_t, std::vector<std::string>> files{{0, {"old"}}, {1, {"old"}}, {2, {"old"}}};
  std::vector<std::size_t> order;  // in which nodes changed their files
};

}  // namespace

TEST_CASE("three commands change the keys of all members") {
  keyed w;
  CHECK(w.all(1, key_change::install, "new") == "done, done, done");
  CHECK(w.order.back() == 1);  // the one that was asked
  CHECK(w.all(2, key_change::install, "new") == "already, already, already");
  CHECK(w.all(0, key_change::use, "new") == "done, done, done");
  CHECK(w.all(1, key_change::remove, "old") == "done, done, done");
  for (const auto& [i, f] : w.files) CHECK(f == std::vector<std::string>{"new"});
  CHECK(w.all(1, key_change::remove, "old") == "already, already, already");
  w.run(1s);
  CHECK(w.all(1, key_change::use, "old") == "nothing: no member has the key old: see coterie key list");
}

TEST_CASE("an order is carried out once, though its answers are lost") {
  keyed w;
  int lost = 0;
  w.lose = [&](std::size_t, std::size_t, const wire::peer_message& m) {
    return holds_alternative<wire::key_report>(m) && ++lost < 5;
  };
  CHECK(w.all(0, key_change::install, "new") == "done, done, done");
  CHECK(lost >= 5);
  CHECK(w.order.size() == 3);
}

TEST_CASE("who is away is named, and done when it is back") {
  keyed w;
  const auto c = w.id(2);
  w.kill(2);
  REQUIRE(w.run_until([&] { return is_gone(w[0].look().members->find(c)->state); }));
  CHECK(w.all(0, key_change::install, "new") ==
        "done, done, refused: it is offline: run this command again when it is back");
  w.restart(2);
  w.say_keys(2);
  REQUIRE(w.run_until([&] { return w[0].look().members->alive_count() == 3; }));
  CHECK_THAT(w.all(0, key_change::use, "new"), ContainsSubstring("nothing: c cannot decrypt with the key new"));
  CHECK(w.files[0].front() == "old");
  CHECK(w.all(0, key_change::install, "new") == "already, already, done");
  CHECK(w.all(0, key_change::use, "new") == "done, done, done");
}

TEST_CASE("a key that some lack is used when that is wanted, and one in use is not removed") {
  keyed w;
  w.files[0].push_back("new");
  w.files[1].push_back("new");
  for (std::size_t i = 0; i < 3; ++i) w.say_keys(i);
  CHECK_THAT(w.all(2, key_change::use, "new"), ContainsSubstring("nothing: c cannot decrypt"));
  CHECK(w.all(2, key_change::use, "new", true) == "done, done, refused: it has no such key");
  CHECK_THAT(w.all(0, key_change::remove, "old"), ContainsSubstring("nothing: the key old is in use on c"));
}

TEST_CASE("keys go only where they are encrypted") {
  keyed w(with_encryption(engine::encryption::none));
  CHECK_THAT(w.all(0, key_change::install, "new"), ContainsSubstring("done, refused: the connection to it is not"));
  CHECK(w.files[1].size() == 1);
  w.say(0, 1, wire::key_order{7, {key_change::install, secret_text("new"), ""}});
  CHECK(w.files[1].size() == 1);
}
