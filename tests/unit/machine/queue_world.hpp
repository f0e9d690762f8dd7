// A state machine with one queue, for the tests of queues.
#pragma once

#include "catch.hpp"
#include "services/queues/queues.hpp"
#include "unit/machine/world.hpp"

namespace coterie::machine::queue_tests {

using ids = std::vector<std::uint64_t>;

inline queue_item in_group(std::string group, std::uint8_t priority = 4) {
  return {.type = "t", .message = "m", .group = std::move(group), .priority = priority};
}
inline queue_item plain(std::uint8_t priority = 4) { return in_group("", priority); }
inline queue_item with_key(std::string key) { return {.type = "t", .message = "m", .key = std::move(key)}; }
inline queue_item delayed(milliseconds by) { return {.type = "t", .message = "m", .delay = by}; }

/// Returns the answer to a queue_change.
inline answer changed(ids entries, std::uint64_t moved = 0) { return {{}, moved, 0, {}, std::move(entries)}; }

inline limits few_cards() {
  limits max;
  max.line_cards = 4;
  max.group_cards = 2;
  return max;
}

/// With the queue "q", a leader that loads when it is told to, and workers that keep what they are given.
struct queue_world : world {
  limits max;
  client c;
  std::vector<entry_card> given;  ///< and not ended

  explicit queue_world(limits l = {}, feature_level level = newest_level) : world(l), max(l) {
    duty(raise_level{level});
    c = open(1);
  }
  answer noted(answer a) {
    for (const auto& t : seen<entry_taken>()) given.push_back(t.card);
    return a;
  }
  answer add(std::vector<queue_item> items) { return noted(ask(c, queue_add{"q", std::move(items)})); }
  void work(client& who, std::uint32_t places) { noted(ask(who, queue_work{"q", places})); }
  answer end(client& who, std::uint64_t id, work_outcome what = work_outcome::done) {
    const auto it = std::ranges::find(given, id, &entry_card::id);
    REQUIRE(it != given.end());
    const auto fence = it->fence;
    given.erase(it);
    return noted(ask(who, queue_end{"q", {{id, fence, what, "why"}}}));
  }
  ids given_ids() const {
    ids out;
    for (const auto& card : given) out.push_back(card.id);
    return out;
  }
  const queue& q() const { return *queues_in(m).find("q"); }

  /// What the leader would propose for that lane now.
  queue_load read(const wanted_load& wanted) const {
    queue_load load{"q", wanted.lane, q().record().clock, {}, ~0ull};
    const auto last = disk.records.lower_bound(to_text(lane_key("q", wanted.lane, ~0ull)));
    for (auto it = disk.records.lower_bound(to_text(lane_key("q", wanted.lane, wanted.from))); it != last; ++it) {
      const auto& card = get<filed_card>(it->second).card;
      load.next = card.order;
      if (load.cards.size() == wanted.most || (card.place == entry_place::later && card.due > now)) return load;
      load.cards.push_back(card);
    }
    load.next = ~0ull;
    return load;
  }
  queue_load read_later() const { return read({{entry_place::later}, q().record().later.from, max.line_cards}); }
  void load() {
    for (bool more = true; more;) {
      const auto wanted = q().lanes().wanted_loads(max, 10);
      const auto timed = queues_in(m).timed().find("q");
      const bool is_due = timed != queues_in(m).timed().end() && timed->second <= now;
      if (const auto tick = q().next_tick(max); is_due && tick && *tick <= now) {
        noted(duty(queue_tick{"q"}));
        continue;
      }
      if (const auto eviction = q().next_eviction(max); is_due && eviction && *eviction <= now) {
        REQUIRE(duty(read({{entry_place::finished}, q().record().finished.from, max.line_cards})) == done(1));
        continue;
      }
      more = is_due || !wanted.empty();
      if (more) REQUIRE(noted(duty(is_due ? read_later() : read(wanted.front()))) == done(1));
    }
  }
  /// The worker `c` does all that it gets, the oldest first.
  ids drain() {
    ids out;
    for (load(); !given.empty(); load()) {
      out.push_back(given.front().id);
      end(c, out.back());
    }
    return out;
  }
  void advance(milliseconds by) {
    pass(by);
    load();
  }
  std::optional<entry_card> filed(std::uint64_t id) const {
    const auto it = disk.records.find(to_text(card_key("q", id)));
    return it == disk.records.end() ? std::nullopt : std::optional(get<filed_card>(it->second).card);
  }
  queue_order order_for(std::uint64_t id, entry_order what) const {
    return {"q", id, what, q().record().clock, filed(id)};
  }
  queue_change change_for(entry_action action, const ids& targets) const {
    queue_change change{"q", action, all_entry_states, q().record().clock};
    for (const auto id : targets) change.targets.push_back({id, filed(id)});
    return change;
  }
  answer send(command_body command) { return noted(ask(c, std::move(command))); }
  void confirm_stop(std::uint64_t id) { send(queue_confirm_stop{"q", {id}, index}); }
  order_outcome order(const queue_order& o) { return static_cast<order_outcome>(noted(ask(c, o)).value); }
  std::size_t rows() const {
    return disk.all<filed_card>().size() + disk.all<entry_text>().size() + disk.all<queue_group>().size() +
           disk.all<entry_attempt>().size();
  }
  /// Goes on with what the disk has.
  void restart() {
    const auto before = m.digest();
    m.restore(disk.in_memory_part());
    REQUIRE(m.digest() == before);
  }
};

}  // namespace coterie::machine::queue_tests
