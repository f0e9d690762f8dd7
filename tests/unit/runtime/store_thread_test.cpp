// The store's thread: order, group commit, and that its first error is the last thing it says.
#include "runtime/store_thread.hpp"

#include <atomic>
#include <filesystem>
#include <fstream>
#include <mutex>

#include "kernel/log/recovery.hpp"
#include "support/catch.hpp"
#include "support/eventually.hpp"
#include "support/temporary_directory.hpp"
#include "unit/runtime/wal_damage.hpp"

namespace {

using namespace coterie;
using namespace std::chrono_literals;
using runtime::store_thread;

/// Collects what the thread says.
class said {
 public:
  store_thread::sink sink() {
    return [this](std::vector<engine::event> e) {
      const std::scoped_lock lock(mutex_);
      for (auto& x : e) events_.push_back(std::move(x));
    };
  }
  template <class Event>
  std::vector<Event> wait(std::size_t count, std::source_location caller = std::source_location::current()) {
    std::vector<Event> r;
    const auto collect = [&] {
      const std::scoped_lock lock(mutex_);
      r.clear();
      for (const auto& e : events_)
        if (const auto* x = get_if<Event>(&e)) r.push_back(*x);
      return r.size();
    };
    test::eventually(collect, test::at_least(count), test::patience, caller);
    return r;
  }
  std::size_t count() {
    const std::scoped_lock lock(mutex_);
    return events_.size();
  }

 private:
  std::mutex mutex_;
  std::vector<engine::event> events_;
};

bytes key(const std::string& s) { return to_bytes(s); }
engine::write put(std::uint64_t sequence, const std::string& k, bool sync) {
  return {sequence, sync, {disk::put(disk::space::state, key(k), to_bytes("v" + k))}};
}
engine::read all(std::uint64_t id, std::uint64_t view = 0) {
  engine::read r;
  r.id = engine::read_id(id);
  r.view = view;
  return r;
}

struct fixture {
  test::temporary_directory place;
  said heard;
  coterie::store* disk = nullptr;
  std::unique_ptr<store_thread> thread;

  explicit fixture(store_thread::options o = {}) {
    auto s = coterie::store::open(place / "data");
    REQUIRE(s);
    disk = s->get();
    thread = std::make_unique<store_thread>(std::move(*s), heard.sink(), o);
  }
};

}  // namespace

TEST_CASE("writes that wait together are one synced step with one answer") {
  fixture f;
  const auto before = f.disk->syncs();
  std::vector<store_thread::task> tasks;
  for (std::uint64_t i = 1; i <= 100; ++i) tasks.emplace_back(put(i, std::to_string(i), i % 2 == 0));
  f.thread->submit(std::move(tasks));
  const auto done = f.heard.wait<engine::written>(1);
  REQUIRE(done.size() == 1);
  REQUIRE(done[0].sequence == 100);
  REQUIRE(f.disk->syncs() == before + 1);
}

TEST_CASE("a read that takes long keeps no write waiting, and sees none that came after it") {
  test::temporary_directory place;
  said heard;
  std::atomic<bool> passed = false;  // by the write
  const auto sink = [&, tell = heard.sink()](std::vector<engine::event> e) {
    // The reading thread stands still here until the write behind it is done.
    if (std::holds_alternative<engine::read_done>(e.front())) passed = heard.wait<engine::written>(2).size() == 2;
    tell(std::move(e));
  };
  store_thread t(*coterie::store::open(place / "data"), sink, {});
  t.submit({put(1, "a", true), all(1), engine::open_view{7}, put(2, "b", true)});
  REQUIRE(heard.wait<engine::read_done>(1)[0].items.size() == 1);
  REQUIRE(passed);
  // A view that is closed meanwhile stays for those that read it.
  t.submit({all(2, 7), engine::close_view{7}, put(3, "c", true)});
  REQUIRE(heard.wait<engine::read_done>(2)[1].items.size() == 1);
}

TEST_CASE("a derived write is done and told with what comes after it") {
  fixture f({.watch_period = 1h});
  f.thread->submit({all(9)});  // After its first turn, only an urgent task wakes the thread.
  f.heard.wait<engine::read_done>(1);
  auto derived = put(1, "a", false);
  derived.quiet = derived.derived = true;
  f.thread->submit({derived});
  f.thread->submit({put(2, "b", true), all(1)});
  const auto page = f.heard.wait<engine::read_done>(2)[1];
  REQUIRE(page.items.size() == 2);
  const auto done = f.heard.wait<engine::written>(1);
  REQUIRE(done.size() == 1);
  REQUIRE(done[0].sequence == 2);
}

TEST_CASE("what is read stands between the writes, in order") {
  fixture f;
  f.thread->submit({put(1, "a", false), all(1), put(2, "b", true), all(2)});
  const auto pages = f.heard.wait<engine::read_done>(2);
  REQUIRE(pages[0].id == engine::read_id(1));
  REQUIRE(pages[0].items.size() == 1);
  REQUIRE(pages[1].items.size() == 2);
  REQUIRE(pages[1].items[1] == disk::item{key("b"), to_bytes("vb")});
  REQUIRE(f.heard.wait<engine::written>(2)[1].sequence == 2);
}

TEST_CASE("a view keeps what it saw; an install replaces the state and is answered") {
  fixture f;
  f.thread->submit({put(1, "old", true), engine::open_view{7}, engine::install_begin{},
                    engine::install_chunk{2, {{key("new"), to_bytes("1")}}},
                    engine::install_commit{3, {disk::put(disk::space::meta, key("applied"), to_bytes("x"))}}, all(1),
                    all(2, 7), engine::close_view{7}});
  const auto pages = f.heard.wait<engine::read_done>(2);
  REQUIRE(pages[0].items == std::vector<disk::item>{{key("new"), to_bytes("1")}});
  REQUIRE(pages[1].items == std::vector<disk::item>{{key("old"), to_bytes("vold")}});
  REQUIRE(f.heard.wait<engine::written>(3)[2].sequence == 3);
}

TEST_CASE("after the first error nothing reaches the disk and nothing is answered (rostam#94)", "[lesson]") {
  fixture f;
  f.thread->submit({all(1, 99), put(1, "late", true), all(2)});  // there is no view 99
  REQUIRE_FALSE(f.heard.wait<engine::disk_failed>(1)[0].reason.empty());
  f.thread->submit({put(2, "later", true)});
  f.thread.reset();
  REQUIRE(f.heard.count() == 1);
  auto again = coterie::store::open(f.place / "data");
  REQUIRE(again);
  REQUIRE((*again)->range({})->items.empty());
}

namespace {

engine::write append(std::uint64_t sequence, std::uint64_t index, bool sync = true) {
  return {sequence, sync, {disk::put(disk::space::log, engine::log_key(log_index(index)), to_bytes("e"))}};
}

}  // namespace

TEST_CASE("what is durable is noted, so that a log that has lost its end tells") {
  fixture f({.watch_period = 0ms});
  for (std::uint64_t i = 1; i <= 3; ++i) {
    f.thread->submit({append(i, i), all(i)});
    f.heard.wait<engine::read_done>(i);
  }
  f.thread->submit({all(4)});  // the thread looks around once a turn
  f.heard.wait<engine::read_done>(4);
  f.thread.reset();
  const auto home = f.place / "data";
  coterie::test::damage_wal(home, 1.0);
  const auto again = coterie::store::open(home);
  REQUIRE(again);
  REQUIRE((*again)->damage());
}

TEST_CASE("entries of which none asks for it are not synced, but what is derived of them waits for that") {
  fixture f;
  const auto before = f.disk->syncs();
  f.thread->submit({append(1, 1, false), append(2, 2, false)});
  REQUIRE(f.heard.wait<engine::written>(1)[0].sequence == 2);
  REQUIRE(f.disk->syncs() == before);
  auto state = put(3, "a", false);
  state.quiet = state.derived = true;
  f.thread->submit({state, all(1)});
  REQUIRE(f.heard.wait<engine::read_done>(1)[0].items.size() == 1);
  REQUIRE(f.disk->syncs() == before + 1);
}

TEST_CASE("what was written in one turn is one write with one sync") {
  fixture f;
  const auto before = f.disk->syncs();
  f.thread->submit({append(1, 1), append(2, 2), append(3, 3)});
  const auto done = f.heard.wait<engine::written>(1);
  REQUIRE(done.size() == 1);
  REQUIRE(done[0].sequence == 3);
  REQUIRE(f.disk->syncs() == before + 1);
}

TEST_CASE("removing a symbolic link to the data directory deletes no data") {
  test::temporary_directory place;
  std::filesystem::create_directory(place / "real");
  std::filesystem::create_directory_symlink(place / "real", place / "current");
  said heard;
  store_thread t(*coterie::store::open(place / "current/data"), heard.sink(), {});
  std::filesystem::remove(place / "current");
  t.submit({put(1, "a", true)});
  CHECK(heard.wait<engine::written>(1).size() == 1);
}

TEST_CASE("after a deletion of its files, the store confirms no write but can still be read") {
  namespace fs = std::filesystem;
  test::temporary_directory place;
  said heard;
  store_thread t(*coterie::store::open(place / "data"), heard.sink(), {});
  t.submit({put(1, "a", true)});
  heard.wait<engine::written>(1);
  SECTION("the directory is deleted") {
    test::eventually([&] {  // The store may create a log file during the removal.
      std::error_code error;
      fs::remove_all(place / "data", error);
      return !error;
    });
  }
  SECTION("the log is replaced by a copy") {
    fs::rename(place / "data/db/wal", place / "old");
    fs::copy(place / "old", place / "data/db/wal");
  }
  SECTION("a file of the database is deleted while nothing is written") {
    fs::remove(place / "data/db/CURRENT");
    heard.wait<engine::data_deleted>(1);
  }
  t.submit({put(2, "b", true), all(1)});
  CHECK(heard.wait<engine::read_done>(1)[0].items.size() == 2);
  CHECK(heard.wait<engine::data_deleted>(1).size() == 1);
  CHECK(heard.wait<engine::written>(1).size() == 1);
}
