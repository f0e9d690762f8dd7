// Elections as hosts see them (docs/services/leader-election.md), in clusters of 1, 3 and 5 nodes.
#include <atomic>
#include <set>

#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

void wait_for_stop(const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait(lock, stop, [] { return false; });
}

/// Each node stands, and leads until it is told to stop.
struct contest {
  struct begun {
    std::size_t node;
    held_lock lock;
  };
  mailbox<begun> terms;
  std::atomic<int> leading = 0;
  std::atomic<bool> overlapped = false;
  hosts nodes;
  std::vector<subscription> candidates;

  explicit contest(std::size_t size)
      : nodes(size, {.session_ttl = longest_ttl}) {  // no term ends by its lease in a test's time
    for (std::size_t i = 0; i < size; ++i) candidates.push_back(stand(i));
  }
  subscription stand(std::size_t i) {
    const auto lead = [this, i](const held_lock& lock, const std::stop_token& stop) {
      if (++leading > 1) overlapped = true;
      terms.put({i, lock});
      wait_for_stop(stop);
      --leading;
    };
    return nodes[i].election("e").campaign(lead, "at " + nodes[i].name());
  }
};

}  // namespace

TEST_CASE("one node leads, all know which, and each of the others follows when it withdraws") {
  std::atomic<std::uint64_t> watched = 1;
  contest w(GENERATE(as<std::size_t>(), 1, 3, 5));
  const auto watch = w.nodes.list.back().election("e").watch([&](const auto& l) { watched = l ? l->fence : 0; });
  std::optional<held_lock> former;
  for (std::size_t i = 0; i < w.nodes.size(); ++i) {
    const auto term = w.terms.take();
    auto& leader = w.nodes[term.node];
    for (auto& n : w.nodes.list) {
      const auto seen = n.election("e").leader().value();
      CHECK((seen.owner_node == leader.name() && seen.label == "at " + leader.name() && seen.fence == term.lock.fence));
    }
    CHECK(eventually([&] { return watched.load(); }, term.lock.fence));
    leader.kv().put("k", "v", {.only_with = term.lock});
    if (former) {
      CHECK(former->fence < term.lock.fence);
      CHECK(code_of([&] { leader.kv().put("k", "late", {.only_with = former}); }) == errc::lock_lost);
    }
    former = term.lock;
    w.candidates[term.node] = {};
  }
  CHECK(w.leading == 0);
  CHECK(eventually([&] { return watched.load(); }, 0));
  CHECK_FALSE(w.nodes[0].election("e").leader());
  CHECK_FALSE(w.overlapped);
}

TEST_CASE("a passivated leader gives way without its drain, and stands again when it is active") {
  contest w(GENERATE(as<std::size_t>(), 1, 3));
  const auto first = w.terms.take();
  w.nodes[first.node].passivate(1h);
  for (std::size_t i = 1; i < w.nodes.size(); ++i) {
    const auto next = w.terms.take();
    REQUIRE(next.node != first.node);
    w.candidates[next.node] = {};
  }
  CHECK(w.leading == 0);
  w.nodes[first.node].activate();
  CHECK(w.terms.take().node == first.node);
  CHECK_FALSE(w.overlapped);
}

TEST_CASE("a passivation stops the leader though the host's executor runs nothing") {
  mailbox<bool> leads;
  hosts w(1, {.callbacks = [](const auto&) {}, .session_ttl = longest_ttl});
  const auto candidate = w[0].election("e").campaign([&](const held_lock&, const std::stop_token& stop) {
    leads.put(true);
    wait_for_stop(stop);
    leads.put(false);
  });
  REQUIRE(leads.take());
  w[0].passivate(1h);
  CHECK_FALSE(leads.take());
}

// A node cannot close its session if it stops during a Raft election.
TEST_CASE("the leader of a node that stops is followed without waiting for its session", "[timing]") {
  contest w(3);
  auto term = w.terms.take();
  w.candidates[0] = {};  // the only voter stays
  if (term.node == 0) term = w.terms.take();
  w.candidates[term.node].detach();
  w.nodes[term.node].stop();
  CHECK(w.terms.take().node == 3 - term.node);
  CHECK_FALSE(w.overlapped);
  CHECK(code_of([&] { std::ignore = w.stand(term.node); }) == errc::closed);
}

TEST_CASE("a leader writes a fenced checkpoint after stop() has asked it to end") {
  mailbox<bool> leads;
  mailbox<std::error_code> written;
  hosts w(2, {.session_ttl = longest_ttl});
  const auto candidate = w[1].election("e").campaign([&](const held_lock& term, const std::stop_token& stop) {
    leads.put(true);
    wait_for_stop(stop);
    written.put(code_of([&] { w[1].kv().put("checkpoint", "17", {.only_with = term}); }));
  });
  REQUIRE(leads.take());
  w[1].stop(patience);
  REQUIRE_FALSE(written.take());
  CHECK(w[0].kv().get("checkpoint").value().value == "17");
  CHECK(leads.size() == 0);
}

TEST_CASE("the captures of a term are destroyed with its subscription") {
  mailbox<bool> leads;
  mailbox<std::thread::id> destroyed_by;
  hosts w(1, {.session_ttl = longest_ttl});
  for (int i = 0; i < 10; ++i) {
    std::shared_ptr<void> capture(nullptr, [&](void*) { destroyed_by.put(std::this_thread::get_id()); });
    auto candidate =
        w[0].election("e").campaign([&, kept = std::move(capture)](const held_lock&, const std::stop_token& stop) {
          leads.put(true);
          wait_for_stop(stop);
        });
    REQUIRE(leads.take());
    candidate = {};
    CHECK((destroyed_by.take() == std::this_thread::get_id()));
  }
}

TEST_CASE("a leader without a majority is told to stop") {
  mailbox<std::string> said;
  hosts w(2, {.session_ttl = 2s});
  const auto candidate = w[1].election("e").campaign([&](const held_lock&, const std::stop_token& stop) {
    said.put("leads");
    wait_for_stop(stop);
    said.put("stops");
  });
  REQUIRE(said.take() == "leads");
  w[0].stop(0ms);
  CHECK(said.take() == "stops");
}

TEST_CASE("without a quorum, watchers keep the last leader that their node knew") {
  mailbox<std::uint64_t> elected, watched;
  hosts w(2, {.session_ttl = longest_ttl});
  auto e = w[1].election("e");
  const auto candidate = e.campaign([&](const held_lock& term, const std::stop_token& stop) {
    elected.put(term.fence);
    wait_for_stop(stop);
  });
  const auto fence = elected.take();
  const auto record = [&](const std::optional<lock_info>& leader) { watched.put(leader ? leader->fence : 0); };
  const auto earlier = e.watch(record);
  REQUIRE(watched.take() == fence);
  w[0].stop(0ms);
  const auto read_leader = [&] {
    const call_within limit(100ms);
    return code_of([&] { std::ignore = e.leader(); });
  };
  REQUIRE(eventually(read_leader, errc::no_quorum));
  const auto later = e.watch(record);
  CHECK(watched.take() == fence);
  CHECK(watched.size() == 0);
  w[1].stop(0ms);
}

TEST_CASE("a candidate stands again after it threw or returned, and may withdraw in its term") {
  mailbox<std::string> said;
  mailbox<subscription> own;
  hosts w(1, {.log = [&](const std::string& line) {
            if (line.find("no index") != line.npos) said.put("logged");
          }});
  own.put(w[0].election("e").campaign([&, terms = 0](const held_lock&, const std::stop_token& stop) mutable {
    if (++terms == 1) throw std::runtime_error("no index");
    if (terms == 2) return;
    std::ignore = own.take();
    said.put(stop.stop_requested() ? "withdrawn" : "goes on");
  }));
  CHECK(std::set{said.take(), said.take()} == std::set<std::string>{"logged", "withdrawn"});
  CHECK(eventually([&] { return !w[0].election("e").leader(); }));
}

TEST_CASE("names that are none, and candidates beyond the limit, are refused") {
  hosts w(1, {.session_ttl = longest_ttl});
  CHECK(code_of([&] { std::ignore = w[0].election(""); }) == errc::bad_name);
  std::atomic<int> leaders = 0;
  std::vector<subscription> all;
  const auto stand = [&] {
    all.push_back(
        w[0].election("e" + std::to_string(all.size())).campaign([&](const held_lock&, const std::stop_token& stop) {
          ++leaders;
          wait_for_stop(stop);
        }));
  };
  while (all.size() < 1'000) stand();
  CHECK(code_of(stand) == errc::limit);
  CHECK(eventually([&] { return leaders.load(); }, 1'000));
  all.pop_back();
  CHECK(eventually([&] { return !code_of(stand); }));
}
