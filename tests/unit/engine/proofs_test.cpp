// A node speaks for itself alone: keys bound in the log, and hellos in another one's name.
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

engine::options signing() {
  engine::options o;
  o.swim.notary = std::make_shared<toy_notary>(0);
  return o;
}

struct signing_world : active_nodes {
  explicit signing_world(std::size_t n) : active_nodes(n, signing()) {
    REQUIRE(run_until([&] {
      for (std::size_t i = 0; i < n; ++i)
        for (std::size_t j = 0; j < n; ++j)
          if (bound(i, j) != (*this)[j].look().members->own_statement().by.key) return false;
      return true;
    }));
  }
  cluster_id cluster() const { return (*this)[0].look().genesis->state().id; }
  /// The key that node i has in its registry for node j.
  public_key bound(std::size_t i, std::size_t j) const {
    const auto* m = (*this)[i].look().machine->member(id(j));
    return m != nullptr ? m->key : public_key{};
  }
  /// A hello to node 0 by who has this key, and dials.
  std::string greet(swim::hello h, const notary& key) {
    const auto s = connect(0, h.advertise);
    auto text = to_bytes("coterie: I dial ");
    const auto c = channel(s);
    text.insert(text.end(), c.begin(), c.end());
    h.proof = key.sign(text);
    hear(s, {cluster(), h});
    const auto why = heard<wire::join_answer>(s);
    return why ? why->reason : "";
  }
};

const address far{"10.8.8.8", 7400};

}  // namespace

TEST_CASE("from level 3 on the log binds each member to its key, for good") {
  signing_world w(3);
  const auto key = w.bound(0, 1);
  w.restart(1);
  REQUIRE(w.run_until_active());
  CHECK(w.bound(2, 1) == key);
}

TEST_CASE("nobody says hello in the name of a member") {
  signing_world w(3);
  auto h = *w.heard<swim::hello>(w.connect(0));
  h.id = w.id(1);
  h.epoch = boot_epoch(9);
  h.name = "b";
  h.advertise = far;
  const toy_notary mine(77);
  CHECK(w.greet(h, mine) ==
        "b at 10.8.8.8:7400 claims to be node " + h.id.str() + ", but does not have the key of that node");
  CHECK(w.counted(0, "hello.not_itself") == 1);

  // A newcomer brings its key.
  h.id = node_id{9, 9};
  h.name = "x";
  swim::statement s{{.id = h.id, .name = h.name, .at = far, .version = "", .tags = {}}, {h.epoch, 1}, {}, {}};
  CHECK_FALSE(w.greet(h, mine).empty());  // which it has not told
  swim::proofs(std::make_shared<toy_notary>(77)).sign(s);
  h.said = s;
  CHECK_FALSE(w.greet(h, toy_notary(78)).empty());
  CHECK(w[0].look().members->find(h.id) == nullptr);
  CHECK(w.greet(h, mine).empty());
  CHECK(w[0].look().members->find(h.id) != nullptr);
}

TEST_CASE("an earlier version is told that it is too old, whatever it proves") {
  signing_world w(1);
  auto h = *w.heard<swim::hello>(w.connect(0));
  h.id = node_id{9, 9};
  h.advertise = far;
  h.protocol_max = 2;
  h.said.reset();
  CHECK(w.greet(h, toy_notary(77)).find("start it with a newer version") != std::string::npos);
}

TEST_CASE("a member that another one slanders stays, and status tells of it") {
  signing_world w(3);
  const auto& victim = *w[0].look().members->find(w.id(1));
  swim::statement s{victim.info, {victim.inc.epoch, victim.inc.counter + 1}, swim::member_state::left, {}};
  swim::proofs(std::make_shared<toy_notary>(77)).sign(s);
  w.say(2, 0, swim::push_pull{true, w.id(2), 1, {}, {s}, {}});
  CHECK(w[0].look().members->find(w.id(1))->state == swim::member_state::alive);
  const auto status = expect<wire::status_info>(w.ask(0, wire::get_status{}));
  CHECK(std::ranges::any_of(status.warnings, [](const auto& text) {
    return text ==
           "on a, c sent gossip in the name of b without a valid signature: the message was dropped; "
           "check whether the cluster key has leaked";
  }));
}
