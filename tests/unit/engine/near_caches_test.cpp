// Cache leases that follow a prefix of the key-value store.
#include "catch.hpp"
#include "services/kv/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct near_cache : active_nodes {
  explicit near_cache(const engine::options& o = {}) : active_nodes(3, o) {
    run(5s);
    writer = *leader();
    reader = (writer + 1) % size();
  }

  wire::cache_lease poll(std::optional<std::string> prefix = "app/") {
    const auto sent = now().steady;
    auto granted = expect<wire::cache_lease>(
        ask(reader, wire::poll_cache{.cache = "c", .leases = {at}, .prefix = std::move(prefix)}));
    if (granted.valid > 0ms) trusted_until = std::max(trusted_until, sent + granted.valid);
    if (granted.at.lease != 0) at = granted.at;
    return granted;
  }
  void put(std::string key) { expect<wire::kv_set>(ask(writer, wire::set_kv{{std::move(key), "v"}})); }
  /// The reader's node still hears from the leader.
  void withhold_entries() {
    lose = [this](std::size_t, std::size_t to, const wire::peer_message& m) {
      const auto* r = get_if<raft::message>(&m);
      const auto* append = r != nullptr ? std::get_if<raft::append_request>(&r->body) : nullptr;
      return to == reader && ((append != nullptr && !append->entries.empty()) || holds_alternative<wire::fetched>(m));
    };
  }

  std::size_t writer = 0, reader = 0;
  wire::cache_position at;
  instant trusted_until;
};

}  // namespace

TEST_CASE("a committed write invalidates its key in the caches that follow its prefix") {
  near_cache w;
  const auto began = w.now().steady;
  REQUIRE(w.poll().reset);
  CHECK(w.now().steady - began < 200ms);
  for (const auto* key : {"other", "app/k", "app"}) w.put(key);
  const auto news = w.poll();
  CHECK_FALSE(news.reset);
  REQUIRE(news.changes.size() == 1);
  CHECK(news.changes[0].name == "app/k");
  for (int i = 0; i < 20; ++i) {
    CHECK_FALSE(w.poll().reset);
    CHECK(w.trusted_until > w.now().steady + 1s);
  }
}

TEST_CASE("a client without the prefix learns no keys, and is reset when it starts to follow") {
  near_cache w;
  w.poll();
  REQUIRE(w.poll(std::nullopt).reset);
  w.put("app/secret");
  const auto news = w.poll(std::nullopt);
  CHECK((news.changes.empty() && !news.reset));
  CHECK(w.poll().reset);
  CHECK(refusal(w.ask(w.reader, wire::poll_cache{.cache = "c", .prefix = "other/"})) == errc::limit);
}

TEST_CASE("a near cache's lease ends within two seconds of a write that its node does not apply") {
  near_cache w;
  w.poll();
  if (GENERATE(false, true))
    w.cut(w.reader);
  else
    w.withhold_entries();
  w.put("app/k");
  const auto committed = w.now().steady;
  for (int i = 0; i < 10; ++i) CHECK(w.poll().changes.empty());
  CHECK(w.trusted_until <= committed + wire::max_cache_lease);
}

TEST_CASE("a snapshot resets a near cache") {
  engine::options short_log;
  short_log.compact_after_entries = 20;
  short_log.keep_entries = 4;
  near_cache w(short_log);
  const auto lease = w.poll().at.lease;
  w.withhold_entries();
  for (int i = 0; i < 60; ++i) w.put("other");
  REQUIRE(w.run_until([&] { return w.counted(w.reader, "snapshot.installed") > 0; }));
  const auto news = w.poll();
  CHECK(news.at.lease == lease);
  CHECK(news.reset);
}
