// Writes that a client resends in a later session, and the removal of empty journals.
#include "catch.hpp"
#include "services/transactions/types.hpp"
#include "unit/machine/queue_world.hpp"

using namespace coterie;
using namespace coterie::machine;
using namespace coterie::machine::queue_tests;

namespace {

journal_append keyed_append(std::string journal, std::string key, log_index resent_after = {}) {
  return {std::move(journal), std::move(key), {{"t", "m"}}, {}, resent_after};
}

void expire_entries(queue_world& w) {
  w.pass(w.max.journal_keep + 1s);
  w.do_duties();
}

}  // namespace

TEST_CASE("resends: an append is refused if its key may have been forgotten") {
  limits max;
  max.keys_per_journal = max.journals = 2;
  queue_world w(max);
  const auto before = w.index;
  const auto first = w.send(keyed_append("j", "k"));
  CHECK(w.send(keyed_append("j", "k", before)) == first);
  SECTION("newer keys displace it") {
    for (const auto* key : {"a", "b"}) w.send(keyed_append("j", key));
  }
  SECTION("its entry expires") { expire_entries(w); }
  SECTION("its journal is removed") {
    expire_entries(w);
    for (const auto* name : {"a", "b"}) REQUIRE(w.send(keyed_append(name, "")).ok());
    REQUIRE(!journals_in(w.m).all().contains("j"));
    if (GENERATE(false, true)) {
      expire_entries(w);
      REQUIRE(w.send(keyed_append("j", "")).ok());
    }
  }
  w.restart();
  CHECK(w.send(keyed_append("j", "k", before)).code == errc::indeterminate);
}

TEST_CASE("resends: an add is refused if one of its keys may have been forgotten") {
  queue_world w;
  const auto before = w.index;
  const auto id = w.add({with_key("k")}).value;
  const queue_add again{"q", {with_key("k")}, before};
  CHECK(w.send(again).ids == ids{id});
  SECTION("the window ends") { w.pass(11min); }
  SECTION("the window is shortened, and then extended again") {
    w.send(queue_set{"q", {.key_window = 1s}});
    w.pass(3s);
    w.do_duties();
    w.send(queue_set{"q"});
  }
  SECTION("the key is released") { w.send(queue_release_key{"q", "k"}); }
  SECTION("a purge releases the key") {
    auto purge = w.change_for(entry_action::purge, {id});
    purge.targets.front().key = "k";
    w.send(purge);
  }
  SECTION("the queue is dropped") {
    w.send(queue_drop{"q"});
    if (GENERATE(false, true)) w.add({plain()});
  }
  w.add({with_key("other")});
  w.restart();
  CHECK(w.send(again).code == errc::indeterminate);
  CHECK(w.send(queue_add{"q", {with_key("other"), with_key("k")}, before}).code == errc::indeterminate);
}

TEST_CASE("resends: a write that never arrived is applied although older keys are forgotten") {
  limits max;
  max.keys_per_journal = 2;
  queue_world w(max);
  for (const auto* key : {"a", "b"}) w.send(keyed_append("j", key));
  w.add({with_key("old")});
  w.pass(9min);
  const auto before = w.index;
  for (const auto* key : {"c", "d"}) w.send(keyed_append("j", key));
  w.add({with_key("new")});
  w.pass(2min);
  w.do_duties();
  REQUIRE(queues_in(w.m).key_count("q") == 1);
  CHECK(w.send(keyed_append("j", "k", before)).ok());
  CHECK(w.send(queue_add{"q", {with_key("k")}, before}).ok());
  CHECK(w.send(keyed_append("j", "", before)).code == errc::bad_argument);
  CHECK(w.send(queue_add{"q", {with_key("x"), plain()}, before}).code == errc::bad_argument);
}

TEST_CASE("resends: nothing is proven for an index from before level 6 or from another log") {
  queue_world w({}, level_with::client_sessions);
  const auto before = w.index;
  const auto first = w.send(keyed_append("j", "known"));
  CHECK(w.send(keyed_append("j", "k", before)).code == errc::unavailable);
  w.duty(raise_level{level_with::safe_resends});
  CHECK(w.send(keyed_append("j", "known", before)) == first);
  CHECK(w.send(keyed_append("j", "k", before)).code == errc::indeterminate);
  CHECK(w.send(keyed_append("j", "k", w.index + 100)).code == errc::indeterminate);
  CHECK(w.send(keyed_append("j", "k", w.index)).ok());
}

TEST_CASE("journal: an empty journal makes room for a new one, unless its options were raised") {
  limits max;
  max.journals = 3;
  const auto level = GENERATE(level_with::client_sessions, level_with::freed_journals);
  queue_world w(max, level);
  const auto old = w.send(keyed_append("old", "k")).value;
  w.send(journal_retention{"kept", 2 * max.journal_keep});
  w.send(journal_message_limit{"long", 10'000});
  CHECK(w.send(keyed_append("new", "")).code == errc::limit);
  expire_entries(w);
  w.restart();
  CHECK(w.send(step_kv{.appends = {{"new", "t", "m"}, {"old", "t", "m"}}}).code == errc::limit);
  const bool frees = level == level_with::freed_journals;
  REQUIRE(w.send(step_kv{.appends = {{"new", "t", "m"}}}).ok() == frees);
  w.restart();
  CHECK(journals_in(w.m).all().size() == 3);
  if (!frees) return;
  // A position from a removed journal is at or below `trimmed`, and the position 0 has missed nothing.
  CHECK(w.journal("new").trimmed_for(old) == old);
  CHECK(w.journal("new").trimmed_for(0) == 0);
  CHECK(w.entries("new").size() == 1);
}

TEST_CASE("journal: a transaction does not free a journal that it appends to") {
  limits max;
  max.journals = 2;
  queue_world w(max);
  for (const auto* name : {"first", "second"}) w.send(keyed_append(name, ""));
  expire_entries(w);
  REQUIRE(w.send(step_kv{.appends = {{"new", "t", "m"}, {"first", "t", "m"}}}).ok());
  CHECK(w.journal("first").origin == 0);
  CHECK(!journals_in(w.m).all().contains("second"));
}
