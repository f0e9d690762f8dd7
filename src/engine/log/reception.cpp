#include "engine/log/reception.hpp"

#include <utility>

#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_erased_ranges = 2'000'000;

template <class Record>
void keep_record(const reception& r, const bytes& key, Record record, std::vector<Record>& first,
                 std::map<bytes, Record>& newer) {
  if (r.is_first_pass)
    first.push_back(std::move(record));
  else
    newer.insert_or_assign(key, std::move(record));
}

/// False when a record does not decode.
bool take_rows(reception& r, const wire::snapshot_chunk& c) {
  for (const auto& [from, to] : c.erased) {
    if (to <= from) continue;
    r.newer.erase(r.newer.lower_bound(from), r.newer.lower_bound(to));
    r.newer_values.erase(r.newer_values.lower_bound(from), r.newer_values.lower_bound(to));
    r.erased.add(from, to);
  }
  for (const auto& [key, value] : c.items) {
    r.erased.remove(key);
    if (!machine::in_memory(key)) continue;
    auto record = wire::decode_record(key, value);
    if (!record) return false;
    if (auto* v = std::get_if<machine::kv_record>(&*record))
      keep_record(r, key, std::move(*v), r.values, r.newer_values);
    else
      keep_record(r, key, std::move(*record), r.records, r.newer);
  }
  return true;
}

/// The records stay in the order of their keys.
template <class Record, class KeyOf>
void join_passes(std::vector<Record>& first, std::map<bytes, Record> later, const key_ranges& erased, KeyOf key_of) {
  std::vector<Record> all;
  all.reserve(first.size() + later.size());
  auto newer = later.begin();
  for (auto& record : first) {
    const auto key = key_of(record);
    for (; newer != later.end() && newer->first < key; ++newer) all.push_back(std::move(newer->second));
    const bool is_replaced = newer != later.end() && newer->first == key;
    if (!is_replaced && !erased.contains(key)) all.push_back(std::move(record));
  }
  for (; newer != later.end(); ++newer) all.push_back(std::move(newer->second));
  first = std::move(all);
}
}  // namespace

disk::batch reception::last_writes(bool kept) const {
  auto b = installed_writes(meta, chain, kept, records);
  for (const auto& [first, behind] : erased.all())
    b.push_back(behind == disk::key_behind(first) ? disk::erase(disk::space::state, first)
                                                  : disk::erase_range(disk::space::state, first, behind));
  return b;
}

chunk_verdict receive(std::optional<reception>& r, node_id from, const wire::snapshot_chunk& c, context& ctx,
                      disk_queue& disk) {
  if (c.number == 0) {
    r = reception{.from = from, .id = c.transfer, .next = 0, .meta = c.meta, .chain = c.chain, .records = {}};
    ctx.emit(install_begin{});
  }
  if (!r || r->id != c.transfer || r->from != from || r->next != c.number)
    return r && r->id == c.transfer && c.number < r->next ? chunk_verdict::repeated : chunk_verdict::refused;
  r->is_first_pass &= c.meta.index == r->meta.index;
  r->meta = c.meta;
  r->chain = c.chain;
  if (const bool decodes = take_rows(*r, c); !decodes || r->erased.all().size() > max_erased_ranges) {
    ctx.log(log_level::error, decodes ? "a received snapshot changes faster than it comes: it is dropped"
                                      : "a received snapshot has a record that does not decode: it is dropped");
    r.reset();
    return chunk_verdict::refused;
  }
  ++r->next;
  if (!c.last) {
    disk.install_chunk(c.items, chunk_saved{from, c.transfer, c.number});
    return chunk_verdict::taken;
  }
  disk.install_chunk(c.items, nobody{});
  if (r->is_first_pass) return chunk_verdict::last;
  join_passes(r->records, std::exchange(r->newer, {}), r->erased, machine::key_of);
  join_passes(r->values, std::exchange(r->newer_values, {}), r->erased,
              [](const machine::kv_record& v) { return machine::kv_record_key(v.key); });
  return chunk_verdict::last;
}

}  // namespace coterie::engine
