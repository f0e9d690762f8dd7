// Batches reach the tables in order, and long ones keep nobody waiting.
#include "store/table_writer.hpp"

#include <atomic>
#include <future>
#include <string>
#include <vector>

#include "catch.hpp"

namespace {

using coterie::table_writer;

/// Takes no long batch until it is opened.
struct slow_tables {
  static constexpr std::size_t long_rows = 10;
  std::promise<void> open;
  std::shared_future<void> opened = open.get_future();
  std::vector<std::size_t> rows;
  std::vector<std::thread::id> threads;
  std::atomic<std::size_t> done = 0;
  table_writer writer{[this](rocksdb::WriteBatch& b) { insert(b); },
                      {.short_rows = long_rows, .short_bytes = 1'000, .waiting_bytes = 10'000}};

  void insert(const rocksdb::WriteBatch& b) {
    if (b.Count() >= long_rows) opened.wait();
    rows.push_back(b.Count());
    threads.push_back(std::this_thread::get_id());
    ++done;
  }
  /// Says whether the batch was left empty.
  bool write(std::size_t count, std::size_t bytes = 1) {
    rocksdb::WriteBatch b;
    for (std::size_t i = 0; i < count; ++i) b.Put("k", std::string(bytes, 'v'));
    writer.write(b);
    return b.Count() == 0;
  }
};

TEST_CASE("a short batch goes into the tables at once, one with many rows or bytes on another thread") {
  slow_tables t;
  t.open.set_value();
  CHECK(t.write(9));
  CHECK(t.done == 1);
  CHECK(t.write(10));
  t.writer.drain();
  t.write(1, 1'000);
  t.writer.drain();
  t.write(2);
  REQUIRE(t.rows == std::vector<std::size_t>{9, 10, 1, 2});
  const auto here = std::this_thread::get_id();
  CHECK((t.threads[0] == here && t.threads[1] != here && t.threads[2] != here && t.threads[3] == here));
}

TEST_CASE("slow tables keep no writer waiting, and no batch passes another") {
  slow_tables t;
  for (const std::size_t count : {20u, 1u, 30u, 2u}) t.write(count);
  CHECK(t.done == 0);
  t.open.set_value();
  t.writer.drain();
  CHECK(t.rows == std::vector<std::size_t>{20, 1, 30, 2});
}

TEST_CASE("a writer waits when too many bytes wait for the tables") {
  slow_tables t;
  t.write(10, 1'000);
  auto next = std::async(std::launch::async, [&] {
    t.write(1);
    return t.done.load();
  });
  CHECK(next.wait_for(std::chrono::milliseconds(20)) == std::future_status::timeout);
  t.open.set_value();
  CHECK(next.get() >= 1);
}

}  // namespace
