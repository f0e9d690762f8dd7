// Keys of records, byte for byte as they are stored. Knows nothing of how values are encoded.
#include "machine/types.hpp"

#include <algorithm>

#include "base/big_endian.hpp"
#include "base/hash.hpp"

namespace coterie::machine {
namespace {

void put_text(bytes& key, std::string_view s) {
  const auto view = as_bytes(s);
  key.insert(key.end(), view.begin(), view.end());
  key.push_back(std::byte{0});
}

constexpr char first_in_memory = 'a', last_in_memory = 'z';  // class letters

bytes start(char letter) {
  bytes key;
  key.reserve(32);
  key.push_back(static_cast<std::byte>(letter));
  return key;
}

bytes name_key(char letter, std::string_view name) {
  auto key = start(letter);
  put_text(key, name);
  return key;
}

bytes name_number_key(char letter, std::string_view name, std::uint64_t number) {
  auto key = name_key(letter, name);
  put_big_endian(key, number);
  return key;
}

struct letter_of {
  char operator()(const global_record&) const { return 'g'; }
  char operator()(const member_record&) const { return 'm'; }
  char operator()(const session_record&) const { return 's'; }
  char operator()(const lock_record&) const { return 'l'; }
  char operator()(const job_record&) const { return 'j'; }
  char operator()(const journal_record&) const { return 'q'; }
  char operator()(const journal_bucket&) const { return 'b'; }
  char operator()(const journal_key&) const { return 'k'; }
  char operator()(const journal_block&) const { return 'E'; }
  char operator()(const job_run_record&) const { return 'H'; }
  char operator()(const job_output_record&) const { return 'O'; }
  char operator()(const kv_record&) const { return 'v'; }
  char operator()(const kv_text&) const { return 'V'; }
  char operator()(const queue_record&) const { return 'u'; }
  char operator()(const queue_group&) const { return 'p'; }
  char operator()(const queue_key&) const { return 'd'; }
  char operator()(const queue_removal&) const { return 'r'; }
  char operator()(const filed_card& r) const {
    if (r.how == filing::in_memory) return 't';
    return r.how == filing::in_lane ? 'L' : 'P';
  }
  char operator()(const entry_text&) const { return 'T'; }
  char operator()(const token_record&) const { return 'o'; }
  char operator()(const client_record&) const { return 'c'; }
  char operator()(const instance_record&) const { return 'i'; }
};

struct key_maker {
  template <class Record>
  bytes begin(const Record& r) const {
    return start(letter_of{}(r));
  }
  template <class Record>
  bytes named(const Record& r, std::string_view name) const {
    return name_key(letter_of{}(r), name);
  }
  template <class Record>
  bytes named(const Record& r, std::string_view name, std::string_view within) const {
    auto key = named(r, name);
    put_text(key, within);
    return key;
  }
  bytes operator()(const global_record& r) const { return begin(r); }
  bytes operator()(const member_record& r) const {
    auto key = begin(r);
    put_big_endian(key, r.id.hi);
    put_big_endian(key, r.id.lo);
    return key;
  }
  bytes operator()(const session_record& r) const {
    auto key = begin(r);
    put_big_endian(key, r.epoch.value);
    return key;
  }
  bytes operator()(const lock_record& r) const { return named(r, r.name); }
  bytes operator()(const job_record& r) const { return named(r, r.id); }
  bytes operator()(const journal_record& r) const { return named(r, r.name); }
  bytes operator()(const journal_bucket& r) const {
    auto key = named(r, r.journal);
    put_big_endian(key, r.first);
    return key;
  }
  bytes operator()(const journal_key& r) const { return named(r, r.journal, r.key); }
  bytes operator()(const journal_block& r) const { return entry_key(r.journal, r.entries.back().id); }
  bytes operator()(const job_run_record& r) const { return history_key(r.job, r.number); }
  bytes operator()(const job_output_record& r) const { return output_key(r.job, r.number); }
  bytes operator()(const kv_record& r) const { return kv_record_key(r.key); }
  bytes operator()(const kv_text& r) const { return kv_text_key(r.key); }
  bytes operator()(const queue_record& r) const { return named(r, r.name); }
  bytes operator()(const queue_group& r) const { return named(r, r.queue, r.name); }
  bytes operator()(const queue_key& r) const { return named(r, r.queue, r.key); }
  bytes operator()(const queue_removal& r) const { return name_number_key(letter_of{}(r), r.queue, r.clock); }
  bytes operator()(const filed_card& r) const {
    return r.how == filing::in_lane ? lane_key(r.queue, r.card) : name_number_key(letter_of{}(r), r.queue, r.card.id);
  }
  bytes operator()(const entry_text& r) const { return text_key(r.queue, r.id); }
  bytes operator()(const token_record& r) const { return named(r, r.id); }
  bytes operator()(const client_record& r) const {
    auto key = begin(r);
    put_big_endian(key, r.epoch.value);
    return key;
  }
  bytes operator()(const instance_record& r) const { return named(r, r.id.application, r.id.name); }
};

}  // namespace

const char* to_string(outcome o) {
  switch (o) {
    case outcome::success:
      return "success";
    case outcome::failed:
      return "failed";
    case outcome::aborted:
      return "aborted";
    case outcome::unavailable:
      return "unavailable";
    case outcome::skipped:
      return "skipped";
    case outcome::lost:
      return "lost";
  }
  return "unknown";
}

milliseconds delay_of(const job_record& job) {
  if (job.config.jitter <= milliseconds(0)) return milliseconds(0);
  const auto parts = static_cast<std::uint64_t>(job.config.jitter.count()) + 1;
  return milliseconds(static_cast<milliseconds::rep>(hash64(job.id) % parts));
}

char class_of(const record& r) { return std::visit(letter_of{}, r); }
char class_of(const write& w) {
  if (const auto* p = std::get_if<put>(&w)) return class_of(p->value);
  const auto* e = std::get_if<erase>(&w);
  return static_cast<char>((e != nullptr ? e->key : std::get<erase_range>(w).from).front());
}

bytes key_of(const record& r) { return std::visit(key_maker{}, r); }
bytes entry_key(std::string_view journal, std::uint64_t id) { return name_number_key('E', journal, id); }
bytes history_key(std::string_view job, std::uint64_t number) { return name_number_key('H', job, number); }
bytes output_key(std::string_view job, std::uint64_t number) { return name_number_key('O', job, number); }
bytes kv_record_key(std::string_view key) { return name_key('v', key); }
bytes kv_text_key(std::string_view key) { return name_key('V', key); }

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
  put_text(key, lane.group);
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
std::pair<bytes, bytes> queue_keys(char letter, std::string_view queue) {
  auto first = name_key(letter, queue), behind = first;
  behind.back() = std::byte{1};
  return {std::move(first), std::move(behind)};
}

bytes memory_begin() { return start(first_in_memory); }
bytes memory_end() { return start(last_in_memory + 1); }
bool in_memory(byte_view key) {
  return !key.empty() && key.front() >= std::byte{first_in_memory} && key.front() <= std::byte{last_in_memory};
}

}  // namespace coterie::machine
