#include "kernel/log/reception.hpp"

#include <utility>

#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_erased_ranges = 2'000'000;

/// False when a record does not decode.
bool take_rows(reception& r, const wire::snapshot_chunk& c) {
  for (const auto& [from, to] : c.erased) {
    if (to <= from) continue;
    r.rows.erase(r.rows.lower_bound(from), r.rows.lower_bound(to));
    r.erased.add(from, to);
  }
  for (const auto& [key, value] : c.items) {
    r.erased.remove(key);
    if (!machine::in_memory(key) || (r.is_first_pass && r.packed.add(key, value))) continue;
    if (!wire::decode_record(key, value)) return false;
    r.rows.insert_or_assign(key, value);
  }
  return true;
}

/// Merges `rows` into `records` and `packed`, in key order.
void join_passes(reception& r) {
  const auto take_first_row = [&] {
    const auto row = r.rows.extract(r.rows.begin());
    if (!r.packed.add(row.key(), row.mapped())) r.records.push_back(*wire::decode_record(row.key(), row.mapped()));
  };
  if (!r.is_first_pass)
    std::exchange(r.packed, {}).drain([&](const machine::record& record, byte_view value) {
      const auto key = machine::key_of(record);
      while (!r.rows.empty() && r.rows.begin()->first < key) take_first_row();
      const bool is_replaced = !r.rows.empty() && r.rows.begin()->first == key;
      if (!is_replaced && !r.erased.contains(key)) r.packed.add(key, value);
    });
  while (!r.rows.empty()) take_first_row();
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
    ctx.log(log_level::error,
            decodes ? "discarding an incoming snapshot: the state changes faster than it can be transferred"
                    : "discarding an incoming snapshot: one of its records cannot be decoded");
    r.reset();
    return chunk_verdict::refused;
  }
  ++r->next;
  if (!c.last) {
    disk.install_chunk(c.items, chunk_saved{from, c.transfer, c.number});
    return chunk_verdict::taken;
  }
  disk.install_chunk(c.items, nobody{});
  join_passes(*r);
  return chunk_verdict::last;
}

}  // namespace coterie::engine
