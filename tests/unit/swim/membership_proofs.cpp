// Whose word counts: a node speaks for itself alone.
#include <memory>

#include "support/toy_notary.hpp"
#include "unit/swim/membership_solo.hpp"

using namespace coterie;
using namespace coterie::swim;
using namespace coterie::swim::test;

namespace {

std::shared_ptr<const notary> key_of(std::size_t i) { return std::make_shared<coterie::test::toy_notary>(i + 1); }

options signing() {
  options o;
  o.notary = key_of(0);
  return o;
}

/// Node 0, which takes only what is signed.
struct strict : solo {
  strict() : solo(signing()) { m.demand_proofs(clock()); }
  std::uint64_t count(const char* what) const { return m.stats().get(what); }
};

/// Signed by node `by`, as if it were the one that the statement is about.
statement own_word(statement s, std::size_t by) {
  proofs(key_of(by)).sign(s);
  return s;
}

/// What node `i` says of itself.
statement says(std::size_t i, incarnation n, member_state s = alive) { return own_word(said(i, n, s), i); }

/// `i` is accused by `accuser`, and `by` signs that.
statement accuses(std::size_t accuser, std::size_t i, incarnation n, member_state s, std::size_t by) {
  auto out = says(i, n);
  out.state = s;
  out.accuser = id_of(accuser);
  proofs(key_of(by)).accuse(out);
  return out;
}

}  // namespace

TEST_CASE("only a node itself says that it joined, moved, changed its tags, stops or left", "[swim][proofs]") {
  strict s;
  s.hear(said(1, inc(1, 1)));
  CHECK_FALSE(s.m.find(id_of(1)));
  CHECK(s.count("unsigned") == 1);
  s.hear(says(1, inc(1, 1)));
  REQUIRE(s.m.find(id_of(1)));

  auto moved = said(1, inc(1, 2));
  moved.info.at.port = 1;
  auto tagged = said(1, inc(1, 2));
  tagged.info.tags["zone"] = "b";
  for (const auto& c : {moved, tagged, said(1, inc(1, 2), stopping), said(1, inc(1, 2), left), said(1, inc(1, 1), left),
                        said(1, inc(2, 1))}) {
    const auto before = *s.m.find(id_of(1));
    const auto unsigned_before = s.count("unsigned"), forged_before = s.count("forged");
    auto pasted = c;
    pasted.by = says(1, inc(1, 1)).by;  // from what it did say
    for (const auto& forgery : {c, own_word(c, 2), pasted}) s.hear(forgery);
    const auto& after = *s.m.find(id_of(1));
    CHECK((after.info == before.info && after.inc == before.inc && after.state == before.state));
    CHECK(s.count("unsigned") == unsigned_before + 1);
    CHECK(s.count("forged") == forged_before + 2);
  }
  CHECK(s.m.last_forgery().find("in the name of n1") != std::string::npos);

  s.hear(own_word(moved, 1));
  CHECK(s.m.find(id_of(1))->info.at.port == 1);
  s.hear(says(1, inc(1, 3), left));
  CHECK(s.state(1) == left);
}

TEST_CASE("the first key of a node counts, unless the log has bound another one", "[swim][proofs]") {
  strict s;
  s.hear(own_word(said(1, inc(1, 1)), 7));  // who comes first has no other to be compared with
  REQUIRE(s.m.find(id_of(1)));
  s.hear(says(1, inc(1, 2)));
  CHECK(s.m.find(id_of(1))->inc == inc(1, 1));

  s.m.bind(id_of(1), key_of(1)->own());
  CHECK_FALSE(s.m.find(id_of(1)));
  s.hear(own_word(said(1, inc(1, 3)), 7));
  CHECK_FALSE(s.m.find(id_of(1)));
  s.hear(says(1, inc(1, 2)));
  REQUIRE(s.m.find(id_of(1)));
  CHECK(s.m.find(id_of(1))->inc == inc(1, 2));
}

TEST_CASE("a node accuses in its own name alone", "[swim][proofs]") {
  strict s;
  for (const std::size_t i : {1, 2, 3}) s.hear(says(i, inc(1, 1)));
  s.hear(accuses(2, 1, inc(1, 1), suspect, 3));  // by 3, in the name of 2
  s.hear(said(1, inc(1, 1), suspect, 2));
  s.hear(accuses(9, 1, inc(1, 1), suspect, 9));  // nobody knows 9
  CHECK(s.state(1) == alive);
  CHECK(s.count("forged") == 1);
  CHECK(s.count("unsigned") == 2);
  s.hear(accuses(2, 1, inc(1, 1), suspect, 2));
  CHECK(s.state(1) == suspect);
  // Nor does it bring word of a life that the accused has not told of.
  auto later = accuses(2, 3, inc(4, 1), suspect, 2);
  later.by.own = {};
  s.hear(later);
  CHECK(s.m.find(id_of(3))->inc == inc(1, 1));
}

TEST_CASE("a statement that changes nothing is not checked again", "[swim][proofs]") {
  struct counting final : coterie::test::toy_notary {
    using toy_notary::toy_notary;
    bool verify(const public_key& k, byte_view t, const signature& x) const override {
      ++checks;
      return toy_notary::verify(k, t, x);
    }
    mutable int checks = 0;
  };
  const auto mine = std::make_shared<counting>(1);
  options o;
  o.notary = mine;
  solo s(o);
  s.m.demand_proofs(s.clock());
  for (const std::size_t i : {1, 2, 3}) s.hear(says(i, inc(1, 1)));
  const int before = mine->checks;
  CHECK(before == 3);
  for (int n = 0; n < 100; ++n) {
    s.hear(says(1, inc(1, 1)));
    s.hear(accuses(2, 3, inc(1, 1), suspect, 2));
  }
  CHECK(mine->checks == before + 1);
}

TEST_CASE("another key in the log ends this node, and gossip never does", "[swim][proofs]") {
  strict s;  // epoch 5
  s.hear(says(2, inc(1, 1)));
  const auto hear = [&](const statement& x) {
    s.m.on_datagram({"10.0.0.8", 7400}, s.from(2, {x}), s.clock());
    return s.m.take().has_wrong_key;
  };
  CHECK_FALSE(hear(said(0, inc(6, 1))));
  CHECK_FALSE(hear(own_word(said(0, inc(6, 1)), 2)));
  CHECK_FALSE(hear(accuses(2, 0, inc(6, 1), unreachable, 2)));
  CHECK_FALSE(hear(says(0, inc(5, 9))));
  CHECK_FALSE(hear(says(0, inc(6, 1))));
  s.m.bind(id_of(0), key_of(0)->own());
  CHECK_FALSE(s.m.take().has_wrong_key);
  s.m.bind(id_of(0), key_of(3)->own());  // a disk without the key that this node had
  CHECK(s.m.take().has_wrong_key);
}

TEST_CASE("before all can sign, nobody has to; afterwards everybody says again who it is", "[swim][proofs]") {
  solo s(signing());
  s.hear(said(1, inc(1, 1)));
  s.hear(own_word(said(2, inc(1, 5)), 7));  // unchecked so far
  s.hear(said(3, inc(1, 1), unreachable, 1));
  CHECK((s.state(1) == alive && s.state(2) == alive && s.state(3) == unreachable));
  const auto before = s.m.self_incarnation();
  s.m.demand_proofs(s.clock());
  CHECK(s.m.self_incarnation() > before);
  // What was only a rumour gives way to a node's own word, whatever incarnation the rumour had. What others found stays
  // until the node refutes it.
  s.hear(said(1, inc(1, 7)));
  CHECK(s.m.find(id_of(1))->inc == inc(1, 1));
  s.hear(says(1, inc(1, 1)));
  CHECK(s.m.key_of(id_of(1)));
  s.hear(says(3, inc(1, 1)));
  CHECK(s.state(3) == unreachable);  // it has not refuted that
  s.hear(says(3, inc(1, 2)));
  CHECK(s.state(3) == alive);
}

TEST_CASE("who accused a member may be gone: newcomers learn of it all the same", "[swim][proofs]") {
  network w(5);
  w.form();
  w.kill(4);
  w.run(20s);
  for (std::size_t i = 0; i < 4; ++i) CHECK(w.at(i).find(w[4].info.id)->state == unreachable);
  for (const std::size_t i : {1, 2}) {
    w.at(i).say_left(w.clock(i));
    w.touch(i);
    w.run(1s);
    w.kill(i);
  }
  w.restart(3);
  w.connect(3, 0);
  w.run(20s);
  REQUIRE(w.at(3).find(w[4].info.id));
  CHECK(w.at(3).find(w[4].info.id)->state == unreachable);
  CHECK(w.at(3).views_agree());
}

TEST_CASE("a hundred thousand changed statements change nothing", "[swim][proofs]") {
  strict s;
  for (std::size_t i = 1; i < 6; ++i) s.hear(says(i, inc(1, i)));
  const auto before = s.m.members();
  rng r(26);
  for (int n = 0; n < 100'000; ++n) {
    const std::size_t i = 1 + r.below(5), other = 1 + r.below(5);
    statement x =
        r.chance(0.5) ? says(i, inc(1, i)) : accuses(other, i, inc(1, i), r.chance(0.5) ? suspect : unreachable, 7);
    switch (r.below(6)) {
      case 0:
        x.inc.counter += 1 + r.below(1'000);
        break;
      case 1:
        x.inc.epoch = boot_epoch(2 + r.below(1'000));
        break;
      case 2:
        x.state = r.chance(0.5) ? left : stopping;
        break;
      case 3:
        x.info = info_of(i % 5 + 1);
        break;
      case 4:
        x.inc.counter += 1;
        x.info.at.port = 9;
        break;
      case 5:
        x.inc.counter += 1;
        x.by.own[r.below(8)] ^= std::byte{1};
        break;
    }
    s.m.on_datagram({"10.0.0.8", 7400}, s.from(1 + r.below(8), {std::move(x)}), s.clock());
  }
  const auto after = s.m.members();
  REQUIRE(after.size() == before.size());
  for (std::size_t i = 0; i < after.size(); ++i)
    CHECK((after[i].info == before[i].info && after[i].inc == before[i].inc && after[i].state == before[i].state));
}

TEST_CASE("a rumour of an impossible life does not keep a node out", "[swim][proofs]") {
  strict s;
  s.hear(says(2, inc(1, 1)));
  auto rumour = said(3, inc(1'000, 1), unreachable, 2);
  proofs(key_of(2)).accuse(rumour);
  s.hear(rumour);
  CHECK(s.state(3) == unreachable);
  s.hear(says(3, inc(6, 1)));
  CHECK(s.m.find(id_of(3))->inc == inc(1'000, 1));  // it may have been on its way for long
  s.m.on_peer_up(says(3, inc(6, 1)), s.clock());
  CHECK(s.m.find(id_of(3))->inc == inc(6, 1));
  s.hear(says(3, inc(6, 2)));
  CHECK(s.state(3) == alive);
}

TEST_CASE("what a node told by gossip ends with its start", "[swim][user]") {
  strict s;
  s.hear(says(1, inc(1, 1)));
  const auto tell = [&](std::uint64_t epoch) {
    auto d = s.from(1, {}, epoch);
    d.user.push_back({id_of(1), boot_epoch(epoch), "k", 1, to_bytes("v")});
    s.hear(d);
    return s.m.user_of(id_of(1)).size();
  };
  CHECK(tell(1) == 1);
  CHECK(tell(9) == 1);  // nobody has heard of that start
  CHECK(s.m.user_of(id_of(1)).front().epoch == boot_epoch(1));
  s.hear(says(1, inc(2, 1)));
  CHECK(s.m.user_of(id_of(1)).size() == 1);  // until it has had time to say it again
  s.pass(20s);
  CHECK(s.m.user_of(id_of(1)).empty());
  CHECK(tell(1) == 0);
  CHECK(tell(2) == 1);
}
