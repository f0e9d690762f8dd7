// What a node starts with follows from its disk alone; whatever is damaged there is refused with what is broken.
#include <algorithm>

#include "base/big_endian.hpp"
#include "catch.hpp"
#include "kernel/log/recovery.hpp"
#include "machine/types.hpp"
#include "services/journals/journals.hpp"
#include "services/journals/protocol.hpp"
#include "unit/engine/nodes.hpp"
#include "wire/codec.hpp"

namespace {

using namespace coterie;
using namespace coterie::engine;
using Catch::Matchers::ContainsSubstring;

constexpr std::uint64_t hi = 7, lo = 8;

/// Of a node that has appended to a journal and processed one entry of it.
disk::image used() {
  test::nodes w(1);
  REQUIRE(w.run_until_active());
  for (const auto* text : {"1", "2", "3"}) REQUIRE(w.ask(0, wire::append_journal{"orders", "", {{"t", text}}}));
  const auto batch = get<wire::entries>(*w.ask(0, wire::begin_process{"orders", 10}));
  REQUIRE(holds_alternative<wire::done>(*w.ask(0, wire::end_process{"orders", batch.token, batch.list.front().id})));
  REQUIRE(w.ask(0, wire::peek_journal{"orders"}));  // This saves the state.
  return w.image(0);
}

std::vector<disk::item>::iterator find(std::vector<disk::item>& items, std::string_view key) {
  return std::ranges::find(items, key, [](const disk::item& i) { return as_text(i.first); });
}
void set(std::vector<disk::item>& items, std::string_view key, bytes value) {
  if (const auto it = find(items, key); it != items.end())
    it->second = std::move(value);
  else
    items.emplace(std::ranges::upper_bound(items, to_bytes(key), {}, &disk::item::first), to_bytes(key),
                  std::move(value));
}
void drop(std::vector<disk::item>& items, std::string_view key) { items.erase(find(items, key)); }

std::size_t record_count(recovered_state r) {
  auto count = r.state.size();
  r.packed.drain([&](const machine::record&, byte_view) { ++count; });
  return count;
}

std::string refusal(const disk::image& image, bool rejoin = false) {
  const auto r = recover(image, hi, lo, rejoin);
  if (r) return "";
  CHECK(r.error().code == errc::closed);
  return r.error().message;
}
void require_damaged(const disk::image& image, const std::string& what) {
  const auto text = refusal(image);
  INFO(text);
  REQUIRE_THAT(text, ContainsSubstring("the data directory is damaged: " + what));
  REQUIRE_THAT(text, ContainsSubstring("move it away and start with an empty one"));
}

}  // namespace

TEST_CASE("an empty disk gets an identity, and each start its own boot epoch") {
  const auto first = recover({}, hi, lo, false);
  REQUIRE(first);
  REQUIRE(first->state.self == node_id{hi, lo | 1});
  REQUIRE(first->state.boot == boot_epoch(1));
  test::memory_disk d;
  d.write(first->first_write, true);
  const auto second = recover(d.load({}, {}), 1, 2, false);
  REQUIRE(second);
  REQUIRE(second->state.self == first->state.self);
  REQUIRE(second->state.boot == boot_epoch(2));
  // Nothing has ended, so --rejoin changes nothing.
  REQUIRE(recover(d.load({}, {}), 1, 2, true)->state.self == first->state.self);
}

TEST_CASE("a node finds everything again that it had") {
  const auto image = used();
  const auto r = recover(image, hi, lo, false);
  REQUIRE(r);
  REQUIRE(r->state.self == *node_id::parse(as_text(find(const_cast<disk::image&>(image).meta, "identity")->second)));
  REQUIRE(r->state.boot == boot_epoch(2));
  REQUIRE(r->state.log.entries.size() == image.log.size() - 1);  // one row says how far they are committed
  REQUIRE(r->state.log.commit > r->state.log.snapshot.index);
  REQUIRE(r->state.log.entries.back().index >= r->state.log.applied);
  REQUIRE(record_count(r->state) == image.state.size());
  REQUIRE(r->state.cursors.at("orders").ordinal == 1);
}

TEST_CASE("each value of meta that does not decode is refused by its name") {
  const std::vector<std::pair<std::string, std::string>> all = {
      {"identity", "the node's identity does not"},
      {"boot_epoch", "the node's identity does not"},
      {"acceptor", "the genesis record does not"},
      {"0/hard_state", "term and vote do not"},
      {"0/log_base", "the log's start does not"},
      {"0/applied", "the applied index does not"},
      {"ended", "the record of why the node left its cluster does not"},
  };
  for (const auto& [key, what] : all) {
    auto image = used();
    set(image.meta, key, to_bytes("rot"));
    require_damaged(image, what + " decode");
  }
  auto image = used();
  drop(image.meta, "boot_epoch");
  require_damaged(image, "the node's identity does not decode");
  image = used();
  image.log.front().second = to_bytes("rot");
  require_damaged(image, "the commit index does not decode");
}

TEST_CASE("of a log that has lost records the end has to be there") {
  auto image = used();
  image.log_damage = "record 7 is missing";
  REQUIRE(refusal(image).empty());  // all entries are there
  image.log.resize(1);
  drop(image.meta, "0/applied");
  image.log.front().second = big_endian(0);
  require_damaged(image, "record 7 is missing");
}

TEST_CASE("of a log that has lost records the entries that lead on from the state can be had") {
  auto image = used();
  drop(image.meta, "0/applied");
  image.state.clear();
  const auto whole = recover(image, hi, lo, false)->state.log.entries;
  REQUIRE(whole.size() == 6);
  const auto entries_with = [&](const disk::image& i) {
    const auto r = salvage(i);
    REQUIRE(r);
    CHECK(r->left_out.empty() == i.log_damage.empty());
    REQUIRE(std::ranges::equal(r->log.entries, std::span(whole).first(r->log.entries.size())));
    return r->log.entries.size();
  };
  CHECK(entries_with(image) == whole.size());

  image.log_damage = "record 7 is missing";
  image.log.erase(image.log.begin());  // says how far they are committed
  image.log_before.assign(image.log.begin(), image.log.begin() + 4);
  image.log.erase(image.log.begin(), image.log.begin() + 2);
  CHECK(entries_with(image) == whole.size());
  image.log.erase(image.log.begin(), image.log.begin() + 3);
  CHECK(entries_with(image) == 4);
  image.log_before[1].second.back() ^= std::byte{1};
  CHECK(entries_with(image) == 1);
  image.log_before.clear();
  CHECK(entries_with(image) == 0);
}

TEST_CASE("a log with a gap, a changed entry or one in another's place is refused (etcd#6378)", "[lesson]") {
  auto good = used();
  good.log.erase(good.log.begin());  // says how far they are committed
  REQUIRE(good.log.size() > 4);
  const auto index = [&](std::size_t at) { return std::to_string(parse_log_key(good.log[at].first)->value); };

  auto image = good;
  image.log.erase(image.log.begin() + 2);
  require_damaged(image, "log entry " + index(2) + " is missing");
  image = good;
  image.log.erase(image.log.begin());
  require_damaged(image, "log entry " + index(0) + " is missing");

  image = good;
  image.log[1].second.back() ^= std::byte{1};
  require_damaged(image, "log entry " + index(1) + " fails its checksum");
  image = good;
  image.log[1].second.clear();
  require_damaged(image, "log entry " + index(1) + " fails its checksum");
  // A whole entry, but not the one that followed.
  image = good;
  std::swap(image.log[2].second, image.log[3].second);
  require_damaged(image, "log entry " + index(2) + " fails its checksum");
  image = good;
  raft::entry other{term_number(2), log_index(99), raft::entry_kind::noop, {}, {}};
  hash128_value chain;
  image.log[0].second = copy(wire::encode_log_entry(other, {}, chain).view());
  require_damaged(image, "log entry " + index(0) + " fails its checksum");
}

TEST_CASE("an entry that can't follow the one before is refused, though its checksum fits") {
  const auto log_of = [](const std::vector<raft::entry>& entries) {
    disk::image image;
    image.meta = {{to_bytes("boot_epoch"), big_endian(1)}, {to_bytes("identity"), to_bytes(node_id{0, 1}.str())}};
    set(image.meta, "0/hard_state", copy(wire::encode(raft::hard_state{term_number(9), {}}).view()));
    hash128_value chain;
    for (const auto& e : entries) {
      const auto before = chain;
      image.log.emplace_back(log_key(e.index), copy(wire::encode_log_entry(e, before, chain).view()));
    }
    return image;
  };
  const raft::entry first{term_number(3), log_index(1), raft::entry_kind::noop, {}, {}};
  raft::entry second{term_number(3), log_index(2), raft::entry_kind::configuration, {}, {{node_id{0, 1}}, {}, {}}};
  REQUIRE(refusal(log_of({first, second})).empty());
  second.term = term_number(2);
  require_damaged(log_of({first, second}), "log entry 2 does not follow from the one before");
  second.term = term_number(3);
  second.conf.voters = {};
  require_damaged(log_of({first, second}), "log entry 2 does not follow from the one before");
}

TEST_CASE("a log that ends before the applied state, or is ahead of the vote, is refused (ch#113654)", "[lesson]") {
  auto image = used();
  const auto last = parse_log_key(image.log.back().first)->value;
  set(image.meta, "0/applied", big_endian(last + 1));
  require_damaged(image, "state is at " + std::to_string(last + 1) + " but the log ends at " + std::to_string(last));
  image = used();
  image.log.front().second = big_endian(last + 1);
  require_damaged(image, "entry " + std::to_string(last + 1) + " was committed but the log ends at ");
  image = used();
  drop(image.meta, "0/hard_state");
  require_damaged(image, "the log has a later term than the vote record");
}

TEST_CASE("the applied index and what it did are one batch: no crash parts them (etcd#13766, etcd#14143)", "[lesson]") {
  test::nodes w(1);
  REQUIRE(w.run_until_active());
  for (int i = 0; i < 20; ++i) {
    w.ask(0, wire::append_journal{"orders", "", {{"t", std::to_string(i)}}});
    w.ask(0, wire::peek_journal{"orders"});  // for which the disk is told the state
  }
  const auto derived = w.disk(0).derived();
  REQUIRE(derived >= 20);
  for (std::size_t lost = 0; lost <= derived; ++lost) {
    auto d = w.disk(0);
    d.lose(0, lost);
    const auto r = recover(d.load(state_memory_begin(), state_memory_end()), hi, lo, false);
    REQUIRE(r);
    machine::machine found, replayed;
    restore(found, r->state);
    replayed.bootstrap(founder_members(*r->state.acceptor.committed));
    for (const auto& e : r->state.log.entries) {
      if (!is_command(e.kind) || e.index > r->state.log.applied) continue;
      const auto commands = wire::decode_commands(e.payload.view());
      for (const auto& c : commands.value()) replayed.apply(e.index, e.term, c);
    }
    REQUIRE(found.digest() == replayed.digest());
    // Payloads lie on the disk alone.
    const auto in_memory = record_count(r->state);
    const auto journal = journals_in(found).all().find("orders");
    REQUIRE(d.size(disk::space::state) - in_memory ==
            (journal == journals_in(found).all().end() ? 0 : journal->second.total));
  }
}

TEST_CASE("what is known to be committed is applied again at a start, before anybody is met") {
  test::nodes w(3);
  REQUIRE(w.run_until_active());
  const auto some = (*w.leader() + 1) % 3;
  for (int i = 0; i < 5; ++i) w.ask(some, wire::append_journal{"orders", "", {{"t", "x"}}});
  w.run(1100ms);
  const auto digest = w[some].look().machine->digest();
  for (std::size_t i = 0; i < 3; ++i) w.kill(i);
  CHECK(w.disk(some).size(disk::space::state) == 0);  // nothing of the state had reached the medium
  w.restart(some);
  CHECK(w[some].look().machine->digest() == digest);
  CHECK(w[some].look().machine->sessions().size() == 3);
  CHECK(get<wire::entries>(*w.ask(some, wire::peek_journal{"orders"})).list.size() == 5);
}

TEST_CASE("a record or a cursor that does not decode is refused") {
  auto image = used();
  image.state.front().second = to_bytes("rot");
  require_damaged(image, "a state record does not decode");
  image = used();
  set(image.local, "cursor/orders", big_endian(1));
  require_damaged(image, "a cursor does not decode");
  image = used();
  set(image.local, "cursus/orders", cursor_value({1, 1}));
  require_damaged(image, "a cursor does not decode");
}

TEST_CASE("state without an identity is refused, in whatever space it lies") {
  for (const int space : {0, 1, 2}) {
    disk::image image;
    (space == 0 ? image.meta : space == 1 ? image.log : image.state).emplace_back(to_bytes("x"), to_bytes("y"));
    require_damaged(image, "there is state but no identity");
  }
}

TEST_CASE("an identity that has ended says so, and --rejoin takes a new one and drops everything") {
  const std::vector<std::pair<end_of_identity, std::string>> all = {
      {end_of_identity::left, "this node has left its cluster"},
      {end_of_identity::removed, "this node was removed from its cluster"},
      {end_of_identity::outdated, "this data directory is an older copy of the node's data"},
  };
  for (const auto& [why, text] : all) {
    auto image = used();
    const auto mark = mark_ended(why);
    set(image.meta, as_text(mark.key), copy(mark.value.view()));
    REQUIRE_THAT(refusal(image), ContainsSubstring(text) && ContainsSubstring("--rejoin"));

    const auto again = recover(image, hi, lo, true);
    REQUIRE(again);
    REQUIRE(again->state.self == node_id{hi, lo | 1});
    REQUIRE(again->state.boot == boot_epoch(1));
    REQUIRE(again->state.log.entries.empty());
    REQUIRE(again->state.state.empty());
    test::memory_disk d;
    d.write({disk::put(disk::space::log, to_bytes("old"), to_bytes("entry")), mark}, true);
    d.write(again->first_write, true);
    REQUIRE(d.size(disk::space::log) == 0);
    REQUIRE(recover(d.load({}, {}), 1, 2, false)->state.self == node_id{hi, lo | 1});
  }
}

TEST_CASE("a founder begins at the genesis record, its other seeds as learners") {
  swim::genesis_record r{"default", 1, 2, {}, {}, {}};
  for (const std::uint64_t i : {4, 3, 2, 1}) r.seeds.push_back({node_id{0, i}, std::string(1, char('a' + i)), {}, {}});
  r.seeds.push_back({});  // a slot that was dropped
  r.voters = {node_id{0, 3}, node_id{0, 1}, node_id{0, 2}};
  const auto base = founder_base(r);
  REQUIRE(base.index == log_index(1));
  REQUIRE(base.conf.voters == std::vector{node_id{0, 1}, node_id{0, 2}, node_id{0, 3}});
  REQUIRE(base.conf.learners == std::vector{node_id{0, 4}});
  REQUIRE(founder_members(r).size() == 4);

  disk::image image;
  swim::acceptor_state a;
  a.committed = r;
  a.id = r.id();
  image.meta = {{to_bytes("acceptor"), copy(wire::encode(a).view())}, {to_bytes("boot_epoch"), big_endian(1)}};
  auto founder = image, joiner = image;
  set(founder.meta, "identity", to_bytes(node_id{0, 4}.str()));
  set(joiner.meta, "identity", to_bytes(node_id{0, 5}.str()));
  REQUIRE(recover(founder, hi, lo, false)->state.log.snapshot == base);
  REQUIRE(recover(founder, hi, lo, false)->state.log.hard.current == term_number(1));
  REQUIRE(!recover(joiner, hi, lo, false)->state.log.snapshot.index);
}

TEST_CASE("the applied index never lies before the log's start") {
  disk::image image;
  raft::snapshot_meta base{log_index(40), term_number(3), {{node_id{0, 1}}, {}, {}}};
  image.meta = {{to_bytes("0/applied"), big_endian(12)},
                {to_bytes("0/log_base"), copy(wire::encode(base, hash128_value{1, 2}).view())},
                {to_bytes("boot_epoch"), big_endian(1)},
                {to_bytes("identity"), to_bytes(node_id{0, 1}.str())}};
  const auto r = recover(image, hi, lo, false);
  REQUIRE(r);
  REQUIRE(r->state.log.applied == log_index(40));
  REQUIRE(r->state.log.hard.current == term_number(3));
  REQUIRE(r->state.log_chain == hash128_value{1, 2});
}
