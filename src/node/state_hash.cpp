#include "node/state_hash.hpp"

#include <algorithm>

#include "base/hash.hpp"
#include "node/services.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {

template <class... List>
std::size_t position_among(const machine::record& r) {
  static_assert(sizeof...(List) == state_parts.size() && (List::size + ...) == all_records::size,
                "each service that has records needs a name in state_parts, and its list in part_of()");
  const std::array matches{r.is_in<List>()...};
  return std::ranges::find(matches, true) - matches.begin();
}

std::size_t part_of(const machine::record& r) {
  using namespace machine;
  return position_among<kernel_records, lock_records, client_records, job_records, journal_records, kv_records,
                        queue_records, token_records>(r);
}

/// Clears the fields that depend on the version which applied an entry. Such rows outlast an upgrade.
void clear_version_differences(machine::record& r) {
  if (auto* session = get_if<machine::session_record>(&r))
    for (auto& [seq, answer] : session->used) answer.text.clear();
  if (auto* member = get_if<machine::member_record>(&r)) member->level = first_level;  // 0.1.0 has none.
  if (auto* queue = get_if<machine::queue_record>(&r)) queue->failure_streak = 0;
  if (auto* job = get_if<machine::job_record>(&r)) {
    job->owner = {};         // Level 4 clears it without saving the job.
    job->outputs_first = 0;  // Version 1.3.0 did not store it.
    for (auto& run : job->owed)
      if (run.what == machine::outcome::lost) run.not_before = {};  // Version 0.1.0 did not store it.
  }
}

}  // namespace

state_hasher::state_hasher(const machine::machine& m) {
  for (const auto& [name, journal] : journals_in(m).all()) trimmed_.emplace_hint(trimmed_.end(), name, journal.trimmed);
}

// Each record is encoded again, because an earlier version may have stored the same value in other bytes.
bool state_hasher::add(byte_view key, byte_view value) {
  auto record = wire::decode_record(key, value);
  if (!record || !std::ranges::equal(key_of(*record), key)) return false;
  auto& hash = hashes_[part_of(*record)];
  const auto mix = [&hash](const machine::record& r) { hash = hash64(wire::encode(r).view(), hash); };
  if (auto* block = get_if<machine::journal_block>(&*record)) {
    // A block ends wherever its node saved, and keeps expired entries until all of them have expired.
    const auto trimmed = trimmed_.find(block->journal);
    for (auto& entry : block->entries)
      if (trimmed == trimmed_.end() || entry.id > trimmed->second)
        mix(machine::journal_block{block->journal, {std::move(entry)}});
  } else {
    clear_version_differences(*record);
    mix(*record);
  }
  return true;
}

}  // namespace coterie::engine
