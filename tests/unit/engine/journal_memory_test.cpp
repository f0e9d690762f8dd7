// Which readers of a journal are served from memory, and what they can still rely on after a crash.
#include <string>
#include <vector>

#include "base/limit_kind.hpp"
#include "catch.hpp"
#include "services/journals/journals.hpp"
#include "services/journals/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

using id_list = std::vector<std::uint64_t>;

id_list ids_of(const wire::entries& page) {
  id_list ids;
  for (const auto& e : page.list) ids.push_back(e.id);
  return ids;
}

wire::read_journal follow(std::uint64_t after) { return {.journal = "orders", .after = after, .wait = true}; }

/// The consumers run on node 0.
struct memory_world : active_nodes {
  explicit memory_world(std::size_t n = 1) : active_nodes(n) { run(2s); }
  std::uint64_t append(const std::string& journal = "orders", const std::string& message = "m") {
    const auto id = expect<wire::appended>(ask(0, wire::append_journal{journal, "", {{"t", message}}})).ids.front();
    settle();
    return id;
  }
  /// Returns the response, and whether it came without a read from the disk.
  std::pair<wire::entries, bool> read(wire::request r) {
    const auto before = disk_reads(0);
    auto page = expect<wire::entries>(ask(0, std::move(r), 100ms));
    return {std::move(page), disk_reads(0) == before};
  }
  id_list from_memory(wire::request r) {
    const auto [page, is_from_memory] = read(std::move(r));
    CHECK(is_from_memory);
    return ids_of(page);
  }
  id_list from_disk(wire::request r) {
    const auto [page, is_from_memory] = read(std::move(r));
    CHECK(!is_from_memory);
    return ids_of(page);
  }
  /// Returns whether the batch came from memory.
  bool process(const id_list& expected) {
    const auto [batch, is_from_memory] = read(wire::begin_process{"orders"});
    REQUIRE(ids_of(batch) == expected);
    expect<wire::done>(ask(0, wire::end_process{"orders", batch.token, expected.back()}));
    return is_from_memory;
  }
  void lose_power_and_restart_alone() {
    for (std::size_t i = 0; i < size(); ++i) kill(i);
    disk(0).lose(disk(0).unsynced());
    restart(0);
    run(100ms);
  }
  std::uint64_t last() { return journals_in(*(*this)[0].look().machine).all().at("orders").last; }
};

TEST_CASE("a follower of a journal gets new entries without a save or a read") {
  memory_world w;
  auto position = w.append();
  w.run(1'100ms);
  w.disk(0).flush();
  const auto syncs = w.disk(0).syncs();
  for (int i = 0; i < 50; ++i) {  // These entries fill several blocks.
    const auto waiting = w.call(0, follow(position));
    w.append("other");
    position = w.append("orders", std::string(2'000, 'x'));
    const auto page = expect<wire::entries>(w.take_answer(waiting));
    REQUIRE(ids_of(page) == id_list{position});
    REQUIRE(page.list[0].message.size() == 2'000);
    REQUIRE((page.next == position && page.behind == 0 && !page.gap));
  }
  CHECK(w.disk(0).derived() == 0);
  CHECK(w.disk(0).syncs() == syncs + 100);
}

TEST_CASE("a page from memory obeys the limits of its request, also after a save") {
  memory_world w;
  const id_list ids{w.append(), w.append(), w.append()};
  w.run(1'100ms);
  auto request = follow(0);
  CHECK(w.from_memory(request) == ids);
  request.max = 2;
  CHECK(w.from_memory(request) == id_list{ids[0], ids[1]});
  CHECK(w.read(request).first.behind == 1);
  request.max_bytes = 1;
  const auto refused = w.ask(0, request);
  REQUIRE(failure_in(refused) != nullptr);
  CHECK(is_limit(*failure_in(refused), limit_kind::response_too_large));
}

TEST_CASE("a follower of a backlog does not send other followers to the disk") {
  memory_world w;
  const auto old = w.append();
  w.append("other");
  w.run(1'100ms);
  const id_list ids{w.append(), w.append()};
  const auto fresh = w.append("fresh");
  for (int page = 0; page < 2; ++page) CHECK(w.from_disk(follow(0)) == id_list{old, ids[0], ids[1]});
  CHECK(w.from_memory(wire::read_journal{.journal = "fresh", .wait = true}) == id_list{fresh});
  auto request = follow(old);
  request.max = 1;
  CHECK(w.from_memory(request) == id_list{ids[0]});
}

TEST_CASE("a follower that is behind the entries in memory skips none") {
  memory_world w;
  const auto first = w.append();
  SECTION("because they are old") { w.run(1'100ms); }
  SECTION("because other journals have filled the memory") {
    const std::vector<machine::journal_item> items(600, {"t", std::string(2'000, 'x')});
    expect<wire::appended>(w.ask(0, wire::append_journal{"other", "", items}));
  }
  SECTION("because one entry was too large") {
    expect<wire::done>(w.ask(0, wire::limit_messages{"other", 1u << 20}));
    w.append("other", std::string(machine::recent_entries::max_bytes, 'x'));
  }
  SECTION("because the ids have jumped") {
    expect<wire::entries>(w.ask(0, wire::read_journal{.journal = "x", .after = wire::from_now, .for_index = true}));
  }
  SECTION("because the node has restarted") {
    w.run(1'100ms);
    w.disk(0).flush();
    w.restart(0);
    REQUIRE(w.run_until_active());
  }
  const auto second = w.append();
  CHECK(w.from_memory(follow(first)) == id_list{second});
  CHECK(w.from_disk(follow(0)) == id_list{first, second});
}

TEST_CASE("expired entries are not delivered from memory") {
  memory_world w;
  expect<wire::done>(w.ask(0, wire::keep_journal{"orders", 1s}));
  const auto seen = w.append();
  w.append();
  w.run(500ms);
  const auto retained = w.append();
  REQUIRE(w.run_until([&] { return journals_in(*w[0].look().machine).all().at("orders").count == 1; }));
  CHECK(w.from_memory(follow(seen)) == id_list{retained});
  CHECK(w.read(follow(seen)).first.gap);
}

TEST_CASE("processing syncs only its cursor") {
  memory_world w;
  CHECK(w.process({w.append()}));
  const auto syncs = w.disk(0).syncs();
  for (int i = 0; i < 10; ++i) {
    CHECK(w.process({w.append()}));
    CHECK(w.from_memory(wire::begin_process{"orders"}).empty());
  }
  CHECK(w.disk(0).syncs() == syncs + 20);
}

TEST_CASE("after a power loss, a node without a quorum has the entries of its cursors, indexes and reads") {
  memory_world w(3);
  const auto start =
      w.ask(0, wire::read_journal{.journal = "orders", .after = wire::from_now, .for_index = true}).value();
  const auto first = w.append();
  REQUIRE(first > get<wire::entries>(start).next);
  w.process({first});
  const auto second = w.append();
  SECTION("a cursor") { CHECK(w.process({second})); }
  SECTION("an index") {
    auto request = follow(first);
    request.for_index = true;
    CHECK(w.from_disk(request) == id_list{second});
    w.disk(0).sync();  // The real store syncs its log before it stores the state.
  }
  SECTION("a read") {
    CHECK(w.from_disk(wire::read_journal{"orders", first}) == id_list{second});
    w.disk(0).sync();
  }
  w.lose_power_and_restart_alone();
  CHECK(w.last() == second);
  CHECK(is<wire::entries>(w.ask(0, wire::begin_process{"orders"}, 100ms)));
}

TEST_CASE("a killed node delivers the same entries again without a quorum") {
  memory_world w(3);
  const auto first = w.append();
  w.process({first});
  w.run(3s);
  const auto second = w.append();
  wire::request request;
  SECTION("to a follower") { request = follow(first); }
  SECTION("to a cursor") { request = wire::begin_process{"orders"}; }
  w.hold_disk(0);
  const auto waiting = w.call(0, request);
  CHECK(w.answers(waiting).list.empty());  // The commit index has not been written yet.
  const auto reads = w.disk_reads(0);
  w.release_disk(0);
  REQUIRE(ids_of(expect<wire::entries>(w.answers(waiting).list.at(0))) == id_list{second});
  REQUIRE(w.disk_reads(0) == reads);

  for (std::size_t i = 0; i < w.size(); ++i) w.kill(i);
  w.restart(0);
  w.run(100ms);
  CHECK(ids_of(w.read(request).first) == id_list{second});
}

TEST_CASE("all followers of an entry share one write of the commit index") {
  memory_world w;
  const auto first = w.append();
  const auto written_for = [&](std::size_t followers, std::uint64_t after) {
    w.calls(0, std::vector<wire::request>(followers, follow(after)));
    const auto before = w.written_rows(0);
    w.append();
    return w.written_rows(0) - before;
  };
  const auto for_one = written_for(1, first);
  CHECK(written_for(100, w.last()) == for_one);
}

TEST_CASE("a follower gets the entries of a node whose files were deleted") {
  memory_world w;
  const auto id = w.append();
  w.hold_disk(0);
  const auto earlier = w.call(0, follow(0));
  w.tell(0, engine::data_deleted{});
  const auto later = w.call(0, follow(0));
  for (const auto call : {earlier, later}) CHECK(ids_of(expect<wire::entries>(w.take_answer(call))) == id_list{id});
}

TEST_CASE("after a power loss, a follower's position is no gap") {
  memory_world w(3);
  const auto first = w.append();
  w.run(3s);
  w.disk(0).sync();
  const auto seen = w.append();
  REQUIRE(w.from_memory(follow(first)) == id_list{seen});
  w.lose_power_and_restart_alone();
  REQUIRE(w.last() == first);

  const auto waiting = w.call(0, follow(seen));
  w.restart(1);
  w.restart(2);
  REQUIRE(w.run_until_active());
  const auto next = w.append();
  const auto resumed = expect<wire::entries>(w.answers(waiting).list.at(0));
  CHECK(ids_of(resumed) == id_list{next});
  CHECK(!resumed.gap);
}

}  // namespace
