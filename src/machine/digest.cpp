#include "machine/digest.hpp"

#include <bit>

#include "base/hash.hpp"
#include "base/little_endian.hpp"

namespace coterie::machine {

void digest_builder::number(std::uint64_t v) {
  if (buffer_.size() >= 4'096) fold();
  append_little(buffer_, v);
}

void digest_builder::fold() {
  hash_ = hash64(buffer_, hash_);
  buffer_.clear();
}

std::uint64_t digest_builder::value() {
  fold();
  return hash_;
}

void digest_builder::field(double v) { number(std::bit_cast<std::uint64_t>(v)); }

void digest_builder::field(std::string_view s) {
  number(s.size());
  const auto view = as_bytes(s);
  buffer_.insert(buffer_.end(), view.begin(), view.end());
}

void add_fields(digest_builder& d, const answer& a) {
  d.add(a.code, a.value, a.value2, a.text);
  for (const auto id : a.ids) d.add(id);
}

void add_fields(digest_builder& d, const global_record& r) {
  d.add('g', r.view, r.last_journal_id, r.last_stamp, r.read_lease, r.level, r.leapt, r.correct_from, r.revision);
  for (const auto& ids : r.other_ids) d.add(ids.first, ids.last);
  if (r.grants_ahead != 0) d.add(r.grants_ahead);  // earlier versions know none
  if (r.last_entry_id != 0) d.add('e', r.last_entry_id);
  if (!r.lead_zone.empty()) d.add('z', r.lead_zone);
  if (r.level >= level_with::safe_resends)
    d.add(r.keys_tracked_since, r.removed.last_journal_id, r.removed.forgotten_key);
  if (r.downtime != milliseconds(0)) d.add('d', r.downtime);
  if (r.max_lag != milliseconds(0)) d.add('l', r.max_lag);
}

void add_fields(digest_builder& d, const member_record& r) {
  d.add('m', r.id, r.name, r.at.host, r.at.port, r.view_joined, r.removed, r.left, r.stopped, r.failed);
  if (is_set(r.key)) d.add(as_text(r.key));
  if (r.away != wall_time() || r.forgotten) d.add('a', r.away, r.forgotten);
  if (r.view_removed != 0) d.add('r', r.view_removed);
}

void add_fields(digest_builder& d, const session_record& r) {
  d.add('s', r.epoch, r.node, r.boot, r.nonce, r.ttl, r.active, r.stopping, r.acked, r.runners.size(), r.used.size());
  for (const auto& runner : r.runners) d.add(runner);
  for (const auto& [seq, result] : r.used) d.add(seq, result);
  d.add(r.places, r.apart.size());
  for (const auto& runner : r.apart) d.add(runner);
  for (const auto& [key, value] : r.tags) d.add(key, value);
  if (r.first_offer != wall_time()) d.add('h', r.hung, r.first_offer);
  for (const auto& [runner, slots] : r.slots) d.add(runner, slots.own, slots.hung);
}

}  // namespace coterie::machine
