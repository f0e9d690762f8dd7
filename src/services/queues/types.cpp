#include "services/queues/types.hpp"

#include <algorithm>

#include "base/big_endian.hpp"

namespace coterie::machine {

lane_name lane_of(const entry_card& c) {
  return {c.place, c.place == entry_place::line ? c.priority : std::uint8_t{0},
          c.place == entry_place::behind ? c.group : std::string()};
}

entry_state state_of(const entry_card& c) {
  switch (c.place) {
    case entry_place::line:
      return entry_state::ready;
    case entry_place::behind:
      return entry_state::blocked;
    case entry_place::later:
    case entry_place::scheduled:
      return entry_state::delayed;
    case entry_place::aside:
      return entry_state::dead;
    case entry_place::taken:
      return entry_state::active;
    case entry_place::finished:
      break;
  }
  if (c.details.fate == entry_fate::cancelled) return entry_state::cancelled;
  return c.details.fate == entry_fate::expired ? entry_state::expired : entry_state::completed;
}

entry_states states_for(entry_action action) {
  constexpr entry_states retriable = bit_of(entry_state::dead) | bit_of(entry_state::delayed);
  constexpr entry_states pending = bit_of(entry_state::ready) | bit_of(entry_state::blocked) |
                                   bit_of(entry_state::delayed) | bit_of(entry_state::active);
  if (action == entry_action::purge) return all_entry_states;
  return action == entry_action::retry ? retriable : pending;
}

std::uint64_t order_of_time(wall_time t) {
  return static_cast<std::uint64_t>(std::max<milliseconds::rep>(t.time_since_epoch().count(), 0));
}

wall_time time_of_order(std::uint64_t order) {
  constexpr std::uint64_t last = 1ull << 50;  // beyond all stamps, and far from overflowing
  return wall_time(milliseconds(static_cast<milliseconds::rep>(std::min(order, last))));
}

bytes lane_key(std::string_view queue, const lane_name& lane, std::uint64_t order) {
  auto key = name_key('L', queue);
  key.push_back(static_cast<std::byte>(lane.place));
  key.push_back(std::byte{lane.priority});
  put_key_name(key, lane.group);
  put_big_endian(key, order);
  return key;
}

bytes lane_key(std::string_view queue, const entry_card& c) {
  auto key = lane_key(queue, lane_of(c), c.order);
  put_big_endian(key, c.id);
  return key;
}

bytes card_key(std::string_view queue, std::uint64_t id) { return name_number_key('P', queue, id); }

bytes text_key(std::string_view queue, std::uint64_t id) { return name_number_key('T', queue, id); }

bytes attempt_key(std::string_view queue, std::uint64_t id, std::uint32_t number) {
  auto key = name_number_key('F', queue, id);
  put_big_endian(key, std::uint64_t{number});
  return key;
}

std::pair<bytes, bytes> queue_keys(char letter, std::string_view queue) {
  auto first = name_key(letter, queue), behind = first;
  behind.back() = std::byte{1};
  return {std::move(first), std::move(behind)};
}

}  // namespace coterie::machine
