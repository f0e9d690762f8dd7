// Journal reads and index feeds through coterie.h.
#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "contract/c_nodes.hpp"

using namespace coterie::test;

namespace {

using c_feed = std::unique_ptr<coterie_index_feed, freed_by<coterie_index_feed_free>>;

/// An index that reports its changes, and refuses entries while it is full.
struct recording_index {
  std::atomic<std::uint64_t> position = 0;
  std::atomic<bool> is_full = false;
  mailbox<std::string> changes;

  static int stored(void* user, std::uint64_t* to, char*) {
    *to = static_cast<recording_index*>(user)->position;
    return 0;
  }
  static int add(void* user, const coterie_entry* entries, std::size_t count, char* why) {
    auto& self = *static_cast<recording_index*>(user);
    if (self.is_full) return static_cast<int>(std::string_view("the disk is full").copy(why, 999));
    std::string batch;
    for (const auto& e : std::span(entries, count)) batch += e.message;
    self.position = entries[count - 1].id;
    self.changes.put(batch);
    return 0;
  }
  static int rebuild(void* user, std::uint64_t position, const coterie_stop*, char*) {
    auto& self = *static_cast<recording_index*>(user);
    self.position = position;
    self.changes.put("rebuilt");
    return 0;
  }
  c_feed feed_from(coterie_node* n) {
    const coterie_index index{stored, add, rebuild, 2, 10, 10};
    coterie_index_feed* feed = nullptr;
    REQUIRE(coterie_index_feed_start(n, "j", &index, this, &feed) == COTERIE_OK);
    return c_feed(feed);
  }
};

coterie_index_progress progress_of(const c_feed& feed) {
  coterie_index_progress progress;
  REQUIRE(coterie_index_feed_progress(feed.get(), &progress) == COTERIE_OK);
  return progress;
}

}  // namespace

TEST_CASE("C reads a journal in pages, and learns of a gap that no entry follows") {
  two_languages w;
  auto journal = w.other.n.open_journal("j");
  const auto first = journal.append({.type = "made", .message = "17"});
  const auto second = journal.append({.type = "paid", .message = "170"});
  REQUIRE(number_of(coterie_journal_wait_visible(w.n, "j", 60'000)) == 1);

  const auto read = succeeds(coterie_journal_read(w.n, "j", 0, 1));
  const auto& page = *coterie_call_page(read.get());
  REQUIRE(page.count == 1);
  CHECK((page.next == first && page.behind == 1 && page.gap == 0));
  const auto& entry = page.entries[0];
  CHECK((entry.id == first && entry.type == std::string("made") && std::string(entry.message, entry.size) == "17"));
  CHECK(entry.created == journal.read(0).entries.at(0).created.time_since_epoch().count());
  CHECK(coterie_call_page(succeeds(coterie_journal_read(w.n, "j", first, 9)).get())->next == second);

  succeeds(coterie_journal_set_retention(w.n, "j", 1'000));
  CHECK(eventually([&] {
    const auto again = succeeds(coterie_journal_read(w.n, "j", first, 9));
    return coterie_call_page(again.get())->gap == 1 && coterie_call_page(again.get())->count == 0;
  }));

  CHECK(end_of(coterie_journal_set_retention(w.n, "j", 999)) != COTERIE_OK);
  CHECK(end_of(coterie_journal_read(w.n, "No Journal", 0, 1)) == COTERIE_BAD_NAME);
  const c_call refused(coterie_journal_read(w.n, "j", 0, 0));
  CHECK(coterie_call_wait(refused.get()) == COTERIE_LIMIT);
  CHECK(coterie_call_page(refused.get()) == nullptr);
}

TEST_CASE("a C follower learns of a gap at once, and before the entries that follow it") {
  two_languages w;
  auto journal = w.other.n.open_journal("j");
  const auto seen = journal.append({.type = "t", .message = "seen"});
  const auto missed = journal.append({.type = "t", .message = "missed"});
  journal.set_retention(1s);
  REQUIRE(eventually([&] { return journal.size(); }, 0));
  journal.set_retention(1h);
  REQUIRE(number_of(coterie_journal_wait_visible(w.n, "j", 60'000)) == 1);
  const auto follow = [&](std::uint64_t after) {
    REQUIRE(coterie_journal_follow(w.n, "j", after, two_languages::hear, two_languages::hear_gap, &w, w.place()) ==
            COTERIE_OK);
  };
  follow(seen);
  CHECK(w.heard.take() == "gap until " + std::to_string(missed));
  const auto later = journal.append({.type = "t", .message = "later"});
  CHECK(w.heard.take() == "t=later");
  follow(seen);
  CHECK(w.heard.take() == "gap until " + std::to_string(later - 1));
  CHECK(w.heard.take() == "t=later");
  follow(later - 1);
  CHECK(w.heard.take() == "t=later");
  CHECK(coterie_journal_follow(w.n, "j", 0, two_languages::hear, nullptr, &w, w.place()) == COTERIE_BAD_ARGUMENT);
}

TEST_CASE("a C index receives batches, is retried after an error, and is rebuilt without waiting for an entry") {
  two_languages w;
  auto journal = w.other.n.open_journal("j");
  recording_index index;
  auto feed = index.feed_from(w.n);
  REQUIRE(coterie_index_feed_wait_current(feed.get(), 60'000) == COTERIE_OK);
  CHECK(index.changes.take() == "rebuilt");

  index.is_full = true;
  const std::vector<coterie::journal_item> items{{"t", "1"}, {"t", "2"}, {"t", "3"}};
  const auto last = journal.append(items).back();
  CHECK(eventually([&] { return progress_of(feed).failures >= 2 && progress_of(feed).behind == 3; }));
  CHECK(progress_of(feed).state == COTERIE_INDEX_RETRYING);
  CHECK(progress_of(feed).error == std::string("the disk is full"));
  CHECK(coterie_index_feed_wait_current(feed.get(), 50) == COTERIE_TIMEOUT);
  index.is_full = false;
  REQUIRE(coterie_index_feed_wait_current(feed.get(), 60'000) == COTERIE_OK);
  CHECK(index.changes.take() == "12");
  CHECK(index.changes.take() == "3");
  CHECK((progress_of(feed).state == COTERIE_INDEX_CURRENT && progress_of(feed).position == last));

  REQUIRE(coterie_index_feed_rebuild(feed.get()) == COTERIE_OK);
  CHECK(index.changes.take() == "rebuilt");
  feed.reset();
  journal.append({.type = "t", .message = "4"});
  journal.set_retention(1s);
  REQUIRE(
      eventually([&] { return coterie_call_page(succeeds(coterie_journal_read(w.n, "j", last, 9)).get())->gap == 1; }));
  feed = index.feed_from(w.n);
  CHECK(index.changes.take() == "rebuilt");

  REQUIRE(coterie_node_close(std::exchange(w.n, nullptr)) == COTERIE_OK);
  CHECK(coterie_index_feed_wait_current(feed.get(), 60'000) == COTERIE_CLOSED);
  CHECK(eventually([&] { return progress_of(feed).state; }, COTERIE_INDEX_STOPPED));
}

TEST_CASE("an invalid C index is refused") {
  two_languages w;
  coterie_index index{recording_index::stored, recording_index::add, nullptr, 10'001, 0, 0};
  coterie_index_feed* feed = nullptr;
  CHECK((coterie_index_feed_start(w.n, "j", &index, nullptr, &feed) == COTERIE_BAD_ARGUMENT && is_told("callbacks")));
  index.rebuild = recording_index::rebuild;
  CHECK((coterie_index_feed_start(w.n, "j", &index, nullptr, &feed) == COTERIE_BAD_ARGUMENT && is_told("batch size")));
  CHECK(coterie_index_feed_start(w.n, "No Journal", &index, nullptr, &feed) == COTERIE_BAD_NAME);
  CHECK(coterie_index_feed_start(w.n, "j", nullptr, nullptr, &feed) == COTERIE_BAD_ARGUMENT);
  CHECK(coterie_index_feed_wait_current(feed, 0) == COTERIE_BAD_ARGUMENT);
  coterie_index_feed_free(feed);
}
