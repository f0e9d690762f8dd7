// The state read page by page, the first home of a new cluster made of it, and one that finds no room on a disk.
#include "catch.hpp"
#include "node/new_cluster.hpp"
#include "services/journals/journals.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/locks.hpp"
#include "services/locks/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "services/queues/queues.hpp"
#include "services/snapshots/protocol.hpp"
#include "services/tokens/protocol.hpp"
#include "services/transactions/protocol.hpp"
#include "unit/engine/client_session.hpp"
#include "unit/engine/copies.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"
#include "wire/codec.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

struct snapshot_world : active_nodes {
  using active_nodes::active_nodes;

  void append(std::size_t i, int count) {
    for (int k = 0; k < count; ++k)
      REQUIRE(is<wire::appended>(ask(i, wire::append_journal{"orders", "", {{"t", std::string(500, 'x')}}})));
  }
};

struct next_cluster : nodes {
  next_cluster(const std::vector<disk::item>& items, const wire::snapshot_page& head, wall_time made) : nodes(1) {
    kill(0);
    disk(0) = first_home(items, {"default", 7, node_id{1, 2}, "a", {"10.0.0.1", 7400}, head.index, head.term, made});
    restart(0);
    REQUIRE(run_until_active());
  }
};

/// What a cluster gives to its clients, and they keep.
struct numbers {
  std::uint64_t fence = 0, id = 0, revision = 0;
  explicit numbers(nodes& w) {
    fence = expect<wire::lock_granted>(w.ask(0, wire::acquire_lock{"deploy", "", {}})).fence;
    REQUIRE(is<wire::done>(w.ask(0, wire::release_lock{"deploy", fence})));
    id = expect<wire::appended>(w.ask(0, wire::append_journal{"orders", "", {{"t", "m"}}})).ids.front();
    revision = expect<wire::kv_set>(w.ask(0, wire::set_kv{{"k", "v"}})).revision;
  }
  bool above(const numbers& before) const {
    return fence > before.fence && id > before.id && revision > before.revision;
  }
};

engine::options sessions_outlast_log() {
  engine::options o;
  o.compact_after_entries = 20;
  o.keep_entries = 4;
  o.session_ttl = 20s;
  return o;
}

engine::options small_pages() {
  engine::options o;
  o.snapshot_chunk_bytes = 2'000;
  return o;
}

}  // namespace

TEST_CASE("a restored token without a lifetime counts it from the restore") {
  snapshot_world w(1);
  expect<wire::done>(w.ask(0, wire::add_token{{"shop", std::string(64, 'a'), {}, {}, w.now().wall + 1h}}));
  wire::snapshot_page head;
  auto items = read_all(w, 0, false, head);
  for (auto& [key, value] : items) {  // This makes it a snapshot from before tokens had lifetimes.
    auto record = wire::decode_record(key, value).value();
    if (auto* token = get_if<machine::token_record>(&record)) token->added = {};
    if (auto* globals = get_if<machine::global_record>(&record)) globals->level = level_with::token_lifetimes - 1;
    const auto encoded = wire::encode(record);
    value.assign(encoded.view().begin(), encoded.view().end());
  }
  next_cluster restored(items, head, w.now().wall + 1min);
  CHECK(expect<wire::token_list>(restored.ask(0, wire::list_tokens{})).tokens.at(0).added == w.now().wall + 1min);
}

TEST_CASE("a snapshot is one state, whatever is written while it is read") {
  snapshot_world w(3, small_pages());
  const auto at = (*w.leader() + 1) % 3;
  w.append(at, 20);
  auto r = w.ask(at, wire::read_snapshot{});
  const auto first = get<wire::snapshot_page>(*r);
  REQUIRE(first.more);
  w.append(at, 5);
  std::size_t entries = 0;
  auto page = first;
  const auto count = [&] {
    for (const auto& [key, value] : page.items)
      if (const auto record = wire::decode_record(key, value))
        if (const auto* b = get_if<machine::journal_block>(&*record)) entries += b->entries.size();
  };
  count();
  while (page.more) {
    auto from = page.items.back().first;
    from.push_back(std::byte{0});
    page = get<wire::snapshot_page>(*w.ask(at, wire::read_snapshot{first.view, from}));
    REQUIRE(page.index == first.index);
    count();
  }
  REQUIRE(entries == 20);
  // It is closed now, and one that nobody reads on is closed after a while.
  REQUIRE(refusal(w.ask(at, wire::read_snapshot{first.view, {}})) == errc::not_found);
  const auto left = get<wire::snapshot_page>(*w.ask(at, wire::read_snapshot{}));
  w.run(31s);
  REQUIRE(refusal(w.ask(at, wire::read_snapshot{left.view, {}})) == errc::not_found);
}

TEST_CASE("the second of two concurrent reads of a snapshot's last page is refused") {
  snapshot_world w(1, small_pages());
  w.append(0, 20);
  const auto first = expect<wire::snapshot_page>(w.ask(0, wire::read_snapshot{}));
  REQUIRE(first.more);
  const wire::read_snapshot last{first.view, {std::byte{0xfe}}};
  const auto reads = w.calls(0, {last, last});
  REQUIRE(w.run_until([&] { return w.answers(reads[0]).over && w.answers(reads[1]).over; }));
  CHECK(!expect<wire::snapshot_page>(w.take_answer(reads[0])).more);
  CHECK(refusal(w.take_answer(reads[1])) == errc::not_found);
}

TEST_CASE("only a few snapshots are read at a time") {
  snapshot_world w(1, small_pages());
  w.append(0, 20);
  for (int i = 0; i < 4; ++i) REQUIRE(get<wire::snapshot_page>(*w.ask(0, wire::read_snapshot{})).more);
  REQUIRE(refusal(w.ask(0, wire::read_snapshot{})) == errc::limit);
}

TEST_CASE("without a majority a snapshot has to be asked for as stale") {
  snapshot_world w(3);
  w.append(0, 1);
  w.cut(0);
  w.run(3s);
  REQUIRE(refusal(w.ask(0, wire::read_snapshot{})) == errc::no_quorum);
  wire::snapshot_page head;
  REQUIRE(!read_all(w, 0, true, head).empty());
}

TEST_CASE("a new cluster begins with the state of the old one, and nobody of it") {
  snapshot_world w(3);
  w.append(0, 3);
  REQUIRE(is<wire::lock_granted>(w.ask(0, wire::acquire_lock{"index", "", {}})));
  wire::snapshot_page head;
  const auto items = read_all(w, 1, false, head);

  const engine::new_cluster c{"default",          7,          node_id{1, 2}, "z",
                              {"10.0.9.9", 7400}, head.index, head.term,     w.now().wall};
  auto disk = first_home(items, c);

  auto prepared = engine::recover(disk.load(engine::state_memory_begin(), engine::state_memory_end()), 1, 1, false);
  REQUIRE(prepared);
  const auto& s = prepared->state;
  REQUIRE(s.self == c.self);
  REQUIRE(s.acceptor.id);
  REQUIRE(s.acceptor.id != head.id);
  REQUIRE(s.log.last() > head.index);
  REQUIRE(s.log.snapshot.conf.voters == std::vector{c.self});

  disk.write(prepared->first_write, true);
  engine::options o;
  o.name = "z";
  o.advertise = c.at;
  o.seeds = {c.at};
  auto now = w.now();
  engine::engine e(o, std::move(prepared->state), now, 1);
  std::vector<engine::event> events{engine::wake{}};
  // Its own disk answers at once; there is nobody else.
  for (int i = 0; i < 4'000; ++i) {
    std::vector<engine::action> actions;
    e.step(events, now, actions);
    events = {engine::wake{}};
    for (const auto& a : actions)
      if (const auto* x = std::get_if<engine::write>(&a)) {
        x->derived ? disk.write_derived(x->what) : disk.write(x->what, x->sync);
        events.emplace_back(engine::written{x->sequence});
      }
    now.steady += 10ms;
    now.boot += 10ms;
    now.wall += 10ms;
  }
  const auto v = e.look();
  REQUIRE(v.raft->leader_ready());
  REQUIRE(journals_in(*v.machine).all().at("orders").count == 3);
  // The holder of the old cluster expired, and a new fence will be larger.
  REQUIRE(!locks_in(*v.machine).all().contains("index"));
  REQUIRE(v.raft->commit() > head.index);
  std::size_t living = 0;
  for (const auto& [id, member] : v.machine->members()) living += !member.removed;
  REQUIRE(living == 1);
  REQUIRE(v.machine->member(c.self)->name == "z");
}

TEST_CASE("a restored cluster gives no number that clients of the one before may remember") {
  snapshot_world w(1);
  const numbers first(w);
  wire::snapshot_page head;
  const auto items = read_all(w, 0, false, head);
  for (int i = 0; i < 20; ++i) numbers{w};
  next_cluster next(items, head, w.now().wall);
  REQUIRE(numbers(next).above(numbers(w)));
  // Its snapshot is still there, and is taken once more.
  next_cluster another(items, head, w.now().wall + 10s);
  for (int i = 0; i < 20; ++i) numbers{next};
  REQUIRE(numbers(another).above(numbers(next)));
}

TEST_CASE("who has read what a restore took back is told so, however much came since") {
  snapshot_world w(1);
  const numbers kept(w);
  wire::snapshot_page head;
  const auto items = read_all(w, 0, false, head);
  const numbers lost(w);
  next_cluster next(items, head, w.now().wall);
  const auto read = [&](std::uint64_t after) {
    return expect<wire::entries>(next.ask(0, wire::read_journal{"orders", after}));
  };
  CHECK(read(lost.id).gap);
  std::uint64_t last = 0;
  for (int i = 0; i < 5; ++i) last = numbers(next).id;
  CHECK(read(lost.id).gap);
  CHECK(read(lost.id).list.size() == 5);
  CHECK_FALSE(read(kept.id).gap);
  CHECK(read(kept.id).list.size() == 5);
  CHECK_FALSE(read(last).gap);
  const auto watch = [&](std::uint64_t after) { return next.ask(0, wire::watch_kv{"k", false, after}); };
  CHECK(refusal(watch(lost.revision)) == errc::retention_gap);
  CHECK(refusal(watch(kept.revision)) == errc::retention_gap);
}

TEST_CASE("a node whose disk is nearly full takes no other state, and gets it once there is room") {
  engine::options o;
  o.compact_after_entries = 20;
  o.keep_entries = 4;
  o.snapshot_chunk_bytes = 500;
  active_nodes w(3, o);
  const auto leader = *w.leader(), i = (leader + 1) % 3;
  w.cut(i);
  for (int n = 0; n < 60; ++n) w.ask(leader, wire::append_journal{"orders", "", {{"t", "m"}}});
  const auto installed = w.counted(i, "snapshot.installed");
  SECTION("from the first chunk on") { w.tell(i, engine::disk_space{true}); }
  SECTION("in the middle") {
    w.lose = [&](std::size_t, std::size_t to, const wire::peer_message& m) {
      const auto* c = get_if<wire::snapshot_chunk>(&m);
      if (to == i && c != nullptr && c->number == 2) w.tell(i, engine::disk_space{true});
      return false;
    };
  }
  w.cut(i, false);
  REQUIRE(w.run_until([&] { return w.counted(i, "snapshot.no_room") > 2; }, 60s));
  CHECK(w.counted(i, "snapshot.installed") == installed);
  CHECK_FALSE(w.end_of(i).has_value());
  w.lose = {};
  w.tell(i, engine::disk_space{false});
  REQUIRE(w.run_until([&] { return w.counted(i, "snapshot.installed") > installed && w.active(i); }, 60s));
}

TEST_CASE("a restored client session cannot be used, and holds its locks for one more TTL") {
  snapshot_world old(1);
  client_session c(old);
  expect<wire::client_lock>(c.write(old, 0, wire::client_acquire{"l", ""}));
  wire::snapshot_page head;
  const auto items = read_all(old, 0, false, head);
  next_cluster w(items, head, old.now().wall);
  CHECK(is<wire::client_gone>(w.ask(0, c.own(wire::client_renew{}))));
  ++c.header.seq;
  CHECK(is<wire::client_gone>(w.ask(0, c.own(wire::set_kv{{"k", "v"}}))));
  w.run(client_session::ttl - 3s);
  CHECK(refusal(w.ask(0, wire::acquire_lock{"l", "", 0ms})) == errc::held);
  CHECK(is<wire::lock_granted>(w.ask(0, wire::acquire_lock{"l", "", 5s})));
}

TEST_CASE("a broken lock's holder is notified when a snapshot grants the lock to the next caller on its node") {
  snapshot_world w(3, sessions_outlast_log());
  const auto leader = *w.leader(), behind = (leader + 1) % 3;
  const auto acquire = [&](std::size_t node) {
    const auto id = w.call(node, wire::acquire_lock{"deploy", "", {}}, 60s);
    w.run(100ms);
    return id;
  };
  const auto fence_of = [&](engine::call_id id) {
    REQUIRE(w.run_until([&] { return !w.answers(id).list.empty(); }));
    return expect<wire::lock_granted>(w.answers(id).list.front()).fence;
  };
  const auto first = acquire(behind), second = acquire(leader), third = acquire(behind);
  w.cut(behind);
  REQUIRE(is<wire::done>(w.ask(leader, wire::break_lock{"deploy", fence_of(first)})));
  REQUIRE(is<wire::done>(w.ask(leader, wire::release_lock{"deploy", fence_of(second)})));
  w.append(leader, 60);
  w.run(3s);
  w.cut(behind, false);
  const auto fence = fence_of(third);
  REQUIRE(w.counted(behind, "snapshot.installed") == 1);
  CHECK(refusal(w.answers(first).list.back()) == errc::lock_lost);

  // The end of the first call must not release the third caller's lock.
  w.cancel(behind, first);
  w.run(21s);
  CHECK(is<wire::done>(w.ask(behind, wire::release_lock{"deploy", fence})));
}

TEST_CASE("the store's quotas reach a node in a snapshot, and survive its restart") {
  snapshot_world w(3, sessions_outlast_log());
  const auto leader = *w.leader(), behind = (leader + 1) % 3;
  const auto quotas = [&] {
    std::map<std::string, std::uint64_t> all;
    for (const auto& q : expect<wire::status_info>(w.ask(behind, wire::get_status{})).quotas) all[q.name] = q.max;
    return std::vector{all.at("kv_keys"), all.at("kv_bytes")};
  };
  const std::vector<std::uint64_t> wanted{10'000'000, 40ull << 30};
  w.cut(behind);
  expect<wire::done>(w.ask(leader, wire::set_kv_quotas{{wanted[0], wanted[1]}}));
  w.append(leader, 60);
  w.run(3s);
  w.cut(behind, false);
  REQUIRE(w.run_until([&] { return w.counted(behind, "snapshot.installed") == 1; }));
  CHECK(quotas() == wanted);

  w.run(2s);
  w.kill(behind);
  w.restart(behind);
  REQUIRE(w.run_until_active());
  CHECK(quotas() == wanted);
}

TEST_CASE("a worker skips an entry that is assigned and completed in the turn that installs a snapshot") {
  snapshot_world w(3, sessions_outlast_log());
  const auto leader = *w.leader(), behind = (leader + 1) % 3;
  const auto add = [&] {
    return expect<wire::appended>(w.ask(leader, wire::add_entries{"q", {{"t", "m"}}})).ids.front();
  };
  const auto worker = w.call(behind, wire::work_queue{"q", 2, 1});
  const auto delivered = [&] {
    std::vector<std::uint64_t> ids;
    for (const auto& response : w.answers(worker).list)
      if (const auto* given = get_if<wire::entry_given>(&response)) ids.push_back(given->entry.id);
    return ids;
  };
  const auto first = add();  // This entry uses up the worker's credit.
  REQUIRE(w.run_until([&] { return !delivered().empty(); }));
  std::map<log_index, raft::entry> entries;
  std::optional<wire::snapshot_chunk> snapshot;
  w.lose = [&](std::size_t, std::size_t to, const wire::peer_message& m) {
    if (const auto* message = get_if<raft::message>(&m))
      if (const auto* append = std::get_if<raft::append_request>(&message->body))
        for (const auto& e : append->entries) entries.emplace(e.index, e);
    if (const auto* chunk = get_if<wire::snapshot_chunk>(&m); chunk != nullptr && !snapshot) snapshot = *chunk;
    return snapshot && to == behind;
  };
  w.cut(behind);
  const auto& log = *w[leader].look().raft;
  const auto term = log.current_term();
  raft::append_request delayed{log.last_index(), term, log.applied(), {}};
  w.append(leader, 60);
  w.run(3s);
  w.cut(behind, false);
  REQUIRE(w.run_until([&] { return snapshot.has_value(); }));
  REQUIRE(snapshot->last);
  snapshot->term = term;  // Another follower may have sent it, but the leader delivers it below.
  const auto completed = add();
  const auto fence = queues_in(*w[leader].look().machine).find("q")->lanes().find(completed)->fence;
  expect<wire::kv_stepped>(w.ask(leader, wire::step_kv{{.delivery = {{"q", completed, fence, true}}}}));

  // The log continues the snapshot, and the node learns that it is committed just when the snapshot is durable.
  for (const auto& [index, e] : entries) delayed.entries.push_back(e);
  w.say(leader, behind, raft::message{w.id(leader), w.id(behind), term, delayed});
  w.hold_disk(behind);
  w.say(leader, behind, *snapshot);
  w.lose = nullptr;
  const raft::append_request commit{log.applied(), term, log.applied(), {}};
  w.release_disk(behind, leader, raft::message{w.id(leader), w.id(behind), term, commit});
  REQUIRE(w.counted(behind, "snapshot.installed") == 1);
  REQUIRE(w.same_state());

  const auto last = add();
  REQUIRE(is<wire::done>(w.ask(behind, wire::add_credit{worker.value, 1})));
  REQUIRE(w.run_until([&] { return delivered().size() == 2; }));
  CHECK(delivered() == std::vector{first, last});
}
