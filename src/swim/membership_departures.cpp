// What gossip keeps of a departed member (docs/internals/membership.md, "A member's life"). It is told by notes, which
// travel as that member's user data.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/big_endian.hpp"
#include "swim/membership.hpp"
#include "swim/reserved_values.hpp"

namespace coterie::swim {

namespace {
constexpr std::size_t farewell_fanout = 8, min_farewell_rounds = 2, max_farewell_rounds = 256;
constexpr std::size_t max_greetings = 8;  // in one sweep

/// The version is twice the counter of the announcement. The member's own last note adds 1, and has its final weight.
user_datum stop_note(node_id id, incarnation inc, std::optional<std::uint64_t> final_weight) {
  return {id, inc.epoch, std::string(stop_key), 2 * inc.counter + (final_weight ? 1 : 0),
          final_weight ? big_endian(*final_weight) : bytes()};
}

/// The version is the weight of the values that it stands for.
user_datum summary_note(node_id id, boot_epoch epoch, std::uint64_t weight) {
  return {id, epoch, std::string(summary_key), weight, {}};
}

user_datum expiry_note(node_id id, incarnation inc, std::uint64_t weight) {
  return {id, inc.epoch, std::string(expiry_key), inc.counter, big_endian(weight)};
}

bool applies(const user_datum& note, const member& m) {
  if (note.epoch != m.inc.epoch) return false;
  return note.key == stop_key ? note.version / 2 >= m.inc.counter : m.state == member_state::unreachable;
}
}  // namespace

// ---- stops ---------------------------------------------------------------------------------------------------------

void membership::say_farewell(const times& now) { send_last_values(self_incarnation(), now); }

// The note names the incarnation that say_left() will have. A later value could make up for the weight of a lost one.
void membership::prepare_to_leave(const times& now) {
  is_leaving_ = true;
  send_last_values({epoch_, self_incarnation().counter + 1}, now);
}

duration membership::spread_time() const {
  const auto fanout = std::max(options_.gossip_fanout, 1u);
  return options_.gossip_period * ((transmissions() + fanout - 1) / fanout);
}

void membership::send_last_values(incarnation last, const times& now) {
  observe(now);
  keep_note(stop_note(self_, last, user_.weight(self_, epoch_)));
  for (std::size_t n = 0; n < min_farewell_rounds || (n < max_farewell_rounds && queue_.has_unsent_data()); ++n)
    gossip(farewell_fanout, now);
  settle(now);
}

bool membership::has_stopped(const member& m) const {
  return m.state == member_state::stopping ||
         (m.state == member_state::unreachable && datum(m.info.id, stop_key) != nullptr);
}

bool membership::hears_majority() const {
  std::size_t alive = 0, silent = 0;
  for (const auto& m : everybody())
    if (m.state != member_state::left && !has_stopped(m)) ++(m.state == member_state::alive ? alive : silent);
  return alive > silent;
}

bool membership::has_last_values(node_id id) const {
  const record* r = roster_.find(id);
  return r != nullptr && is_complete(*r);
}

bool membership::has_met(node_id id) const {
  const record* r = roster_.find(id);
  return r != nullptr ? !r->second_hand : forgotten_.contains(id);
}

bool membership::is_complete(const record& r) const {
  const auto* stop = datum(r.m.info.id, stop_key);
  const auto final_weight = stop != nullptr ? from_big_endian(stop->value.view()) : std::nullopt;
  return final_weight && *final_weight <= weight_of(r);
}

/// Returns true if the statement reports a restart or a leave, and this node cannot be sure that it has seen the values
/// that came before. Gossip drops those values then, so they would never arrive.
bool membership::misses_last_values(const record& r, const statement& next) const {
  if (r.m.state == member_state::left) return false;
  const bool leaves = next.state == member_state::left;
  if (next.inc.epoch > r.m.inc.epoch)
    return leaves || next.inc.epoch.value > r.m.inc.epoch.value + 1 || !is_complete(r);
  if (!leaves || options_.bug == planted_bug::trusted_leave) return false;
  return !is_complete(r) || datum(r.m.info.id, stop_key)->version / 2 < next.inc.counter;
}

std::uint64_t membership::weight_of(const record& r) const {
  const auto* summary = datum(r.m.info.id, summary_key);
  return summary != nullptr ? summary->version : user_.weight(r.m.info.id, r.m.inc.epoch);
}

// ---- notes ---------------------------------------------------------------------------------------------------------

bool membership::keep_note(const user_datum& note, bool quiet) {
  if (user_.put(note) != user_table::outcome::newer) return false;
  if (!quiet) queue_.put(note);
  return true;
}

/// Is called when a member's state or incarnation has changed.
void membership::update_notes(record& r, member_state before, bool newer) {
  const auto id = r.m.info.id;
  for (const auto key : {stop_key, summary_key})
    if (const auto* note = datum(id, key); note != nullptr && !applies(*note, r.m)) user_.erase(id, std::string(key));
  r.is_long_gone = false;
  if (r.m.state != member_state::unreachable) return;
  may_summarize_ = true;
  if (before == member_state::stopping && !newer) keep_note(stop_note(id, r.m.inc, std::nullopt));
}

void membership::hear_note(const user_datum& note, bool quiet) {
  if (note.key == expiry_key)
    return hear_expiry(note.origin, {note.epoch, note.version}, from_big_endian(note.value.view()).value_or(0));
  record* r = roster_.find(note.origin);
  if (r == nullptr || r->m.state == member_state::left || !applies(note, r->m) ||
      note.value.size() > sizeof(std::uint64_t))
    return counters_.add("user_dropped");
  if (note.key == summary_key) return summarize(*r, note.version, quiet);
  if (keep_note(note, quiet)) roster_.changed(*r);
}

// ---- room for values -----------------------------------------------------------------------------------------------

/// Replaces an unreachable member's values with a summary. Every node that hears of it does the same, so that the
/// views stay equal.
void membership::summarize(const record& r, std::uint64_t heard_weight, bool quiet) {
  const auto id = r.m.info.id;
  const bool is_first = datum(id, summary_key) == nullptr;
  const auto known = weight_of(r);
  if (heard_weight > known || (is_first && !is_complete(r))) out_.incomplete.push_back(id);
  if (is_first) {
    counters_.add("gossip.summarized");
    user_.erase_values(id);
    queue_.drop_user_data(id);
    if (const auto* stop = datum(id, stop_key); stop != nullptr && !quiet) queue_.put(*stop);
  }
  keep_note(summary_note(id, r.m.inc.epoch, std::max(known, heard_weight)), quiet && known <= heard_weight);
}

/// Summarizes the member that has been unreachable longest among those that have values. Returns false if none has.
bool membership::make_room() {
  if (!may_summarize_ || options_.bug == planted_bug::crowded_values) return false;
  const record* oldest = nullptr;
  for (const auto& [id, r] : roster_.all())
    if (r.m.state == member_state::unreachable && (!oldest || r.changed < oldest->changed) && user_.has_values(id))
      oldest = &r;
  may_summarize_ = oldest != nullptr;
  if (oldest != nullptr) summarize(*oldest, 0, false);
  return oldest != nullptr;
}

/// Stores a value of a known member. A departed member's values make room for it if necessary.
user_table::outcome membership::store(const record& origin, const user_datum& u) {
  const bool is_unreachable = origin.m.state == member_state::unreachable;
  for (;;) {
    if (is_unreachable && datum(u.origin, summary_key) != nullptr) return user_table::outcome::old;
    const auto outcome = user_.put(u);
    may_summarize_ = may_summarize_ || (is_unreachable && outcome == user_table::outcome::newer);
    if (outcome != user_table::outcome::full) return outcome;
    if (make_room()) continue;
    if (is_unreachable) {
      summarize(origin, u.version, false);
      return user_table::outcome::old;
    }
    last_drop_ = last_.steady;
    return outcome;
  }
}

// ---- forgetting ----------------------------------------------------------------------------------------------------

std::vector<node_id> membership::unreachable_since(instant latest) const {
  std::vector<node_id> all;
  if (roster_.unreachable() == 0) return all;
  for (const auto& [id, r] : roster_.all())
    if (r.m.state == member_state::unreachable && r.changed <= latest) all.push_back(id);
  return all;
}

void membership::expire(node_id id) {
  const record* r = roster_.find(id);
  if (r == nullptr || r->m.state != member_state::unreachable) return;
  hear_expiry(id, r->m.inc, weight_of(*r));
  if (roster_.find(id) == nullptr) std::ignore = set_user(std::string(forgotten_key), {}, last_);
}

/// A node has forgotten a member, of which it knew this incarnation and values of this weight.
void membership::hear_expiry(node_id id, incarnation inc, std::uint64_t weight) {
  if (const record* r = roster_.find(id)) {
    // What only this node knows must first reach the others.
    const bool knows_more = r->m.inc > inc || (r->m.inc.epoch == inc.epoch && weight_of(*r) > weight);
    if (knows_more || r->m.state != member_state::unreachable || !may_expire || !may_expire(id)) return;
    counters_.add("gossip.expired");
    const auto note = expiry_note(id, r->m.inc, weight_of(*r));
    take_out(id, tombstone::expired);
    queue_.put(note);
  }
  const auto known = forgotten_.find(id);
  if (known == forgotten_.end() || known->second.why != tombstone::expired) return;
  auto& t = known->second;
  if (inc.epoch < t.inc.epoch) return;
  const bool has_missed_values = inc.epoch > t.inc.epoch || weight > t.weight;
  if (!has_missed_values && inc <= t.inc) return;
  if (has_missed_values) out_.incomplete.push_back(id);
  if (has_missed_values) t.weight = weight;
  t.inc = std::max(t.inc, inc);
  queue_.put(expiry_note(id, t.inc, t.weight));
}

/// Tells a peer which of the departed members in its view have been forgotten. Such a member may have gone on behind a
/// partition, so the peer may know more of it.
void membership::correct_departed(const push_pull& p) {
  if (forgotten_.empty()) return;
  push_pull correction{true, self_, exchange_digest(), {}, {}, {}};
  const auto incomplete_before = out_.incomplete.size();
  for (const auto& s : p.statements) {
    const auto known = forgotten_.find(s.info.id);
    if (s.state != member_state::unreachable || known == forgotten_.end() || known->second.why != tombstone::expired)
      continue;
    std::uint64_t weight = 0;
    for (const auto& u : p.user)
      if (u.origin == s.info.id && u.epoch == s.inc.epoch && u.key != stop_key && u.key != expiry_key)
        weight += u.version;
    hear_expiry(s.info.id, s.inc, weight);
    correction.user.push_back(expiry_note(s.info.id, known->second.inc, known->second.weight));
  }
  if (out_.incomplete.size() > incomplete_before) std::ignore = set_user(std::string(missed_key), {}, last_);
  const record* peer = roster_.find(p.from);
  if (peer != nullptr && !correction.user.empty())
    out_.actions.push_back(send_push_pull{p.from, peer->m.info.at, std::move(correction)});
}

/// Sends this node's statement to the addresses of a few expired members, in turn. A node that has restarted there has
/// no other way back if its seeds are down.
void membership::greet_expired() {
  auto it = forgotten_.upper_bound(greeted_ ? greeted_ : self_);
  for (std::size_t left = forgotten_.size(), sent = 0; left > 0 && sent < max_greetings && active(); --left, ++it) {
    if (it == forgotten_.end()) it = forgotten_.begin();
    if (it->second.why != tombstone::expired) continue;
    send(it->second.at, {}, gossip_only{}, {.self = true, .them = false, .even_empty = false});
    greeted_ = it->first;
    ++sent;
  }
}

/// Marks the members that are unlikely to answer soon, so that they do not slow down the search for the others.
void membership::mark_long_gone(const times& now) {
  long_gone_ = 0;
  if (roster_.unreachable() == 0) return;
  for (auto& [id, r] : roster_.all()) {
    if (r.m.state != member_state::unreachable) continue;
    r.is_long_gone = !r.seen || has_stopped(r.m) || now.steady - r.changed >= options_.long_gone_after;
    if (r.is_long_gone) ++long_gone_;
  }
}

}  // namespace coterie::swim
