// Appends and trims applied. Never reads an entry back: entries go out as writes, as many in a block as make it long
// enough that its row costs little beside them, and short enough to be read for one of them.
#include "services/journals/journals.hpp"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

namespace coterie::machine {
namespace {

constexpr std::size_t full_block = 16u << 10;  // bytes
constexpr std::size_t entry_cost = 48;         // what an entry takes beside its text

// Entries get older as time passes, not as clocks are set (docs/internals/consensus.md 1.11): age classes and what
// removes them go by the turn's `lived`. All entries of an age class were created in one window of this width.
milliseconds bucket_width(milliseconds keep, const limits& max) {
  const auto parts = [&](std::size_t n) { return keep / static_cast<milliseconds::rep>(std::max<std::size_t>(n, 1)); };
  const auto wanted = std::min(parts(max.retention_buckets), milliseconds(30'000));
  return std::max({wanted, parts(max.retention_buckets_max), milliseconds(1)});
}

std::int64_t window_of(wall_time t, milliseconds width) { return t.time_since_epoch() / width; }

wall_time expiry(wall_time newest, milliseconds keep) { return newest + keep + milliseconds(1); }

/// The journal with the oldest last entry is freed first, and those that still wait for their first entry last.
std::pair<std::uint64_t, std::string_view> freeing_order(const journal_record& j) {
  return {j.last == j.origin ? ~0ull : j.last, j.name};
}

}  // namespace

void journal_table::link(const journal_record& j, const detail& d) {
  if (!d.buckets.empty())
    by_expiry_.emplace(expiry(d.buckets.begin()->second.newest, j.keep), journals_.find(j.name)->first);
}

void journal_table::unlink(const journal_record& j, const detail& d) {
  if (!d.buckets.empty()) by_expiry_.erase({expiry(d.buckets.begin()->second.newest, j.keep), j.name});
}

journal_record* journal_table::find_or_create(turn& t, const std::string& name) {
  const auto it = journals_.find(name);
  if (it != journals_.end()) return &it->second;
  if (!has_room_for(t, {name})) return nullptr;
  if (journals_.size() >= t.max.journals) free_one(t);
  auto& j = journals_.emplace(name, journal_record{}).first->second;
  j.name = name;
  j.keep = t.max.journal_keep;
  j.origin = j.last = j.trimmed = j.total = t.removed.last_journal_id;
  j.forgotten_key = t.removed.forgotten_key;
  details_.emplace(name, detail{});
  return &j;
}

bool journal_table::has_room_for(const turn& t, const std::set<std::string_view>& names) const {
  const bool frees = t.level >= level_with::freed_journals;
  const auto needed = static_cast<std::size_t>(std::ranges::count_if(names, [&](std::string_view name) {
    const auto it = journals_.find(name);
    return it == journals_.end() || (frees && freeable_.contains(freeing_order(it->second)));
  }));
  return needed == 0 || journals_.size() + needed <= t.max.journals + (frees ? freeable_.size() : 0);
}

void journal_table::reserve(const std::string& journal) {
  if (const auto it = journals_.find(journal); it != journals_.end()) freeable_.erase(freeing_order(it->second));
}

answer journal_table::too_many(const turn& t) const {
  return refuse_limit(
      t, limit_kind::stored_data,
      fmt::format("the cluster has {} journals, which is the limit: use an existing one{}", journals_.size(),
                  t.level >= level_with::freed_journals
                      ? ", or let the entries of an unused journal expire, and do not raise its retention or message "
                        "length limit above the default"
                      : ""));
}

// A journal with raised options stays, because with the defaults it would lose or refuse entries.
void journal_table::note_freeable(const journal_record& j, const limits& max) {
  if (j.count == 0 && j.keep <= max.journal_keep && j.message_points == 0)
    freeable_.insert(freeing_order(j));
  else
    freeable_.erase(freeing_order(j));
}

void journal_table::free_one(turn& t) {
  const auto it = journals_.find(freeable_.extract(freeable_.begin()).value().second);
  t.removed = {std::max(t.removed.last_journal_id, it->second.last),
               std::max(t.removed.forgotten_key, it->second.forgotten_key)};
  changed_.mark(it->first);
  details_.erase(it->first);
  journals_.erase(it);
}

log_index journal_table::forgotten_key(const turn& t, const std::string& journal) const {
  const auto it = journals_.find(journal);
  return it == journals_.end() ? t.removed.forgotten_key : it->second.forgotten_key;
}

bool journal_table::knows(const std::string& journal, const std::string& key) const {
  const auto d = key.empty() ? details_.end() : details_.find(journal);
  return d != details_.end() && d->second.keys.contains(key);
}

answer journal_table::append(turn& t, journal_append&& c, std::uint64_t& last_id, bool is_key_automatic) {
  if (!c.key.empty()) {
    const auto d = details_.find(c.journal);
    if (d != details_.end())
      if (const auto known = d->second.keys.find(c.key); known != d->second.keys.end())
        return done(known->second.ids.first, known->second.ids.last);
  }
  auto* j = find_or_create(t, c.journal);
  if (j == nullptr) return too_many(t);
  auto& d = details_.find(c.journal)->second;
  if (j->count == 0) freeable_.erase(freeing_order(*j));
  limit_ages(*j, d, t.lived);
  const auto created = std::max(t.stamp, j->last_created);
  const auto first = last_id + 1;
  for (auto& item : c.items) {
    const auto size = item.type.size() + item.message.size() + entry_cost;
    if (size >= full_block) write_block(t.data, c.journal, d);  // who reads its neighbours need not read it
    if (d.block.empty()) d.block.reserve(std::min(c.items.size(), full_block / size + 1));
    d.block_bytes += size;
    d.block.push_back({++last_id, ++j->total, created, std::move(item.type), std::move(item.message)});
    recent_.add(d.block.back(), std::exchange(j->last, last_id));
    if (d.block_bytes >= full_block) write_block(t.data, c.journal, d);
  }
  // Only of the newest age class does anything change.
  const bool due_changes = d.buckets.empty() || (d.buckets.size() == 1 && d.buckets.begin()->second.newest != t.lived);
  if (due_changes) unlink(*j, d);
  if (j->count == 0) j->first = first;
  j->count += c.items.size();
  j->last_created = created;
  add_to_bucket(t, *j, d, first, last_id, t.lived);
  if (due_changes) link(*j, d);
  if (!c.key.empty())
    remember_key(t, *j, d, c.key,
                 {{first, last_id}, t.key_index(), is_key_automatic && t.level >= level_with::separate_automatic_keys});
  changed_.mark(c.journal);
  t.happened.emplace_back(journal_grew{c.journal, last_id});
  return done(first, last_id);
}

void journal_table::write_block(std::vector<write>& out, const std::string& journal, detail& d) {
  if (!d.block.empty()) out.emplace_back(put{journal_block{journal, std::exchange(d.block, {})}});
  d.block_bytes = 0;
}

// No entry is younger than one behind it: what a wrong stamp made so would stay for as long as that was ahead, and all
// behind it.
void journal_table::limit_ages(const journal_record& j, detail& d, wall_time lived) {
  if (d.buckets.empty() || std::prev(d.buckets.end())->second.newest <= lived) return;
  unlink(j, d);
  for (auto it = d.buckets.end(); it != d.buckets.begin() && std::prev(it)->second.newest > lived; --it) {
    std::prev(it)->second.newest = lived;
    changed_buckets_.mark(std::pair(j.name, std::prev(it)->first));
  }
  link(j, d);
}

void journal_table::add_to_bucket(turn& t, const journal_record& j, detail& d, std::uint64_t first, std::uint64_t last,
                                  wall_time lived) {
  auto it = d.buckets.end();
  if (!d.buckets.empty()) {
    const auto newest = std::prev(it);
    const auto width = bucket_width(j.keep, t.max);
    if (window_of(newest->second.newest, width) == window_of(lived, width) || buckets_ >= t.max.buckets) it = newest;
  }
  if (it == d.buckets.end()) {
    it = d.buckets.emplace_hint(it, first, age_class{});
    ++buckets_;
  }
  it->second.last = last;
  it->second.count += last - first + 1;
  it->second.newest = lived;
  it->second.last_ordinal = j.total;
  changed_buckets_.mark(std::pair(j.name, it->first));
}

journal_backlog journal_table::backlog_after(const journal_record& j, std::uint64_t id) const {
  const auto& buckets = details_.find(j.name)->second.buckets;
  auto next = buckets.upper_bound(id);
  if (next != buckets.begin() && std::prev(next)->second.last > id) --next;
  if (next == buckets.end()) return {};
  const auto& [first, bucket] = *next;
  const auto later = j.total - bucket.last_ordinal;
  if (id < first) return {later + bucket.count, false, bucket.newest};
  if (bucket.last - first + 1 == bucket.count) return {later + bucket.last - id, false, bucket.newest};
  // Other journals have taken some of the ids, and only the disk knows which ones.
  const auto share = static_cast<double>(bucket.last - id) / static_cast<double>(bucket.last - first);
  const auto rest = static_cast<std::uint64_t>(std::ceil(share * static_cast<double>(bucket.count - 1)));
  return {later + rest, true, bucket.newest};
}

void journal_table::remember_key(const turn& t, journal_record& j, detail& d, const std::string& key,
                                 const known_key& known) {
  auto& ages = d.keys_by_age[known.automatic];
  ages.emplace(known.ids.first, d.keys.emplace(key, known).first->first);
  changed_keys_.mark(std::pair(j.name, key));
  if (ages.size() > t.max.keys_per_journal) forget_oldest_key(j, d, ages);
}

void journal_table::forget_oldest_key(journal_record& j, detail& d, key_ages& ages) {
  const auto oldest = ages.begin();
  changed_keys_.mark(std::pair(j.name, std::string(oldest->second)));
  j.forgotten_key = std::max(j.forgotten_key, d.keys.extract(d.keys.find(oldest->second)).mapped().stored);
  ages.erase(oldest);
}

answer journal_table::trim(turn& t, const journal_trim& c) {
  const auto it = journals_.find(c.journal);
  if (it == journals_.end()) return refuse(errc::not_found, fmt::format("there is no journal '{}'", c.journal));
  auto& j = it->second;
  auto& d = details_.find(c.journal)->second;
  const auto removable = [&](const age_class& b) { return b.last <= c.upto && expiry(b.newest, j.keep) <= t.lived; };
  if (d.buckets.empty() || !removable(d.buckets.begin()->second)) return done(j.trimmed);
  unlink(j, d);
  while (!d.buckets.empty() && removable(d.buckets.begin()->second)) {
    const auto oldest = d.buckets.begin();
    j.trimmed = oldest->second.last;
    j.count -= oldest->second.count;
    changed_buckets_.mark(std::pair(j.name, oldest->first));
    d.buckets.erase(oldest);
    --buckets_;
  }
  link(j, d);
  // A block of which some entries stay is behind that range.
  t.data.emplace_back(erase_range{entry_key(j.name, j.first), entry_key(j.name, j.trimmed + 1)});
  if (!d.block.empty() && d.block.back().id <= j.trimmed) {
    d.block.clear();
    d.block_bytes = 0;
  }
  j.first = d.buckets.empty() ? 0 : d.buckets.begin()->first;
  for (auto& ages : d.keys_by_age)
    while (!ages.empty() && ages.begin()->first <= j.trimmed) forget_oldest_key(j, d, ages);
  note_freeable(j, t.max);
  changed_.mark(j.name);
  t.happened.emplace_back(journal_trimmed{j.name, j.count == 0 ? j.last + 1 : j.first});
  return done(j.trimmed);
}

answer journal_table::retain(turn& t, const journal_retention& c) {
  auto* j = find_or_create(t, c.journal);
  if (j == nullptr) return too_many(t);
  const auto& d = details_.find(c.journal)->second;
  unlink(*j, d);
  j->keep = c.keep;
  link(*j, d);
  note_freeable(*j, t.max);
  changed_.mark(c.journal);
  return done();
}

answer journal_table::limit_messages(turn& t, const journal_message_limit& c) {
  auto* j = find_or_create(t, c.journal);
  if (j == nullptr) return too_many(t);
  j->message_points = c.points == t.max.journal_message_points ? 0 : c.points;
  note_freeable(*j, t.max);
  changed_.mark(c.journal);
  return done();
}

std::vector<journal_trim> journal_table::trims_due(wall_time lived, std::size_t max) const {
  std::vector<journal_trim> out;
  for (const auto& [due, name] : by_expiry_) {
    if (due > lived || out.size() >= max) break;
    const auto keep = journals_.find(name)->second.keep;
    journal_trim trim{std::string(name)};
    for (const auto& [first, bucket] : details_.find(name)->second.buckets) {
      if (expiry(bucket.newest, keep) > lived) break;
      trim.upto = bucket.last;
    }
    out.push_back(std::move(trim));
  }
  return out;
}

std::optional<wall_time> journal_table::next_trim(wall_time lived) const {
  const auto it = by_expiry_.lower_bound({lived + milliseconds(1), {}});
  return it == by_expiry_.end() ? std::nullopt : std::optional(it->first);
}

// ---- storage -------------------------------------------------------------------------------------------------------

void journal_table::restore(const journal_record& r) { journals_.insert_or_assign(r.name, r); }

void journal_table::restore(const journal_bucket& r) {
  details_[r.journal].buckets[r.first] = {r.last, r.count, r.newest};
}

void journal_table::restore(const journal_key& r) {
  details_[r.journal].keys[r.key] = {{r.first, r.last}, r.stored, r.automatic};
}

void journal_table::restored(const limits& max) {
  for (auto it = details_.begin();
       it != details_.end();)  // parts without their journal were not written by this machine
    it = journals_.contains(it->first) ? std::next(it) : details_.erase(it);
  for (const auto& [name, j] : journals_) {
    auto& d = details_[name];
    buckets_ += d.buckets.size();
    auto ordinal = j.total - j.count;
    for (auto& [first, bucket] : d.buckets) bucket.last_ordinal = ordinal += bucket.count;
    for (const auto& [key, known] : d.keys) d.keys_by_age[known.automatic].emplace(known.ids.first, key);
    note_freeable(j, max);
    link(j, d);
  }
}

void journal_table::collect(std::vector<write>& out) {
  const detail freed;
  const auto parts_of = [&](const std::string& name) -> const detail& {
    const auto it = details_.find(name);
    return it == details_.end() ? freed : it->second;
  };
  changed_buckets_.drain([&](const std::pair<std::string, std::uint64_t>& key) {
    journal_bucket r{key.first, key.second, 0, 0, {}};
    const auto& buckets = parts_of(key.first).buckets;
    const auto it = buckets.find(key.second);
    if (it == buckets.end()) return void(out.emplace_back(erase{key_of(r)}));
    r.last = it->second.last;
    r.count = it->second.count;
    r.newest = it->second.newest;
    out.emplace_back(put{std::move(r)});
  });
  changed_.drain([&](const std::string& name) {
    const auto it = journals_.find(name);
    if (it == journals_.end())
      return void(out.emplace_back(erase{key_of(journal_record{name, 0, 0, 0, 0, 0, {}, {}})}));
    out.emplace_back(put{it->second});
    write_block(out, name, details_.find(name)->second);
  });
  changed_keys_.drain([&](const std::pair<std::string, std::string>& key) {
    journal_key r{key.first, key.second, 0, 0};
    const auto& keys = parts_of(key.first).keys;
    const auto it = keys.find(key.second);
    if (it == keys.end()) return void(out.emplace_back(erase{key_of(r)}));
    r.first = it->second.ids.first;
    r.last = it->second.ids.last;
    r.stored = it->second.stored;
    r.automatic = it->second.automatic;
    out.emplace_back(put{std::move(r)});
  });
}

void journal_table::add_to(digest_builder& d) const {
  for (const auto& [name, j] : journals_) d.add(j);
  for (const auto& [name, parts] : details_) {
    for (const auto& [first, b] : parts.buckets) d.add(journal_bucket{name, first, b.last, b.count, b.newest});
    for (const auto& [key, k] : parts.keys)
      d.add(journal_key{name, key, k.ids.first, k.ids.last, k.stored, k.automatic});
  }
}

}  // namespace coterie::machine
