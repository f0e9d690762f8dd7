// The values as they stand: single changes, ends, storage.
#include "services/kv/kv.hpp"

#include <fmt/format.h>

#include "services/kv/kv_draft.hpp"

namespace coterie::machine {
namespace {

constexpr std::int64_t value_cost = 128;  // what one takes of memory beside its key and its bytes

std::int64_t signed_size(std::size_t n) { return static_cast<std::int64_t>(n); }

}  // namespace

void kv_table::link(map::const_iterator it) {
  const auto& [key, v] = *it;
  key_bytes_ += key.size();
  value_bytes_ += v.size();
  if (v.owner) owned_.emplace(v.owner, key);
  if (v.ends != wall_time()) timed_.emplace(v.ends, key);
}

void kv_table::unlink(map::const_iterator it) {
  const auto& [key, v] = *it;
  key_bytes_ -= key.size();
  value_bytes_ -= v.size();
  if (v.owner) owned_.erase({v.owner, key});
  if (v.ends != wall_time()) timed_.erase({v.ends, key});
}

const kv_value* kv_table::find(std::string_view key, wall_time now) const {
  const auto it = values_.find(key);
  return it == values_.end() || it->second.is_over(now) ? nullptr : &it->second;
}

// ---- changes -------------------------------------------------------------------------------------------------------

answer kv_table::change(turn& t, change_kv&& c, std::uint64_t& revision) {
  auto it = values_.lower_bound(c.key);
  const bool stored = it != values_.end() && it->first == c.key, over = stored && it->second.is_over(t.key_time());
  const auto now = stored && !over ? it->second.revision : 0;
  if (c.expected && *c.expected != now && t.max.bug != planted_bug::blind_write) return done(now, 0);
  if (!c.value) {
    if (now == 0) return done(0, 0);
    remove(t, it, false, ++revision);
    return done(revision, 1);
  }
  const auto more = signed_size(c.value->size()) - signed_size(stored ? it->second.size() : 0);
  if (auto no = lacks_room(t, stored ? 0 : 1, stored ? 0 : signed_size(c.key.size()), more)) return *no;
  if (over) remove(t, it++, true, ++revision);
  set(t, it, c.key, {std::move(*c.value), ++revision, c.ends ? t.session : session_epoch()});
  return done(revision, 1);
}

std::optional<answer> kv_table::unmet(const turn& t, const std::vector<kv_condition>& conditions) const {
  for (std::size_t i = 0; i < conditions.size() && t.max.bug != planted_bug::blind_write; ++i) {
    const auto* v = find(conditions[i].key, t.key_time());
    if (v != nullptr && conditions[i].revision == kv_condition::exists && t.level >= level_with::existence_conditions)
      continue;
    if (const auto now = v != nullptr ? v->revision : 0; now != conditions[i].revision)
      return answer{errc{}, now, 0, {}, {i}};
  }
  return std::nullopt;
}

answer kv_table::step(turn& t, std::vector<kv_op>&& ops, std::uint64_t& revision) {
  kv_draft draft(*this, t);
  std::int64_t last = 0;
  for (auto& op : ops) {
    const auto gives = draft.add(std::move(op));
    if (!gives && t.max.bug == planted_bug::half_step) draft.carry_out(revision);
    if (!gives) return refuse(gives.error().code, gives.error().message);
    last = *gives;
  }
  if (auto no = draft.lacks_room()) return *no;
  draft.carry_out(revision);
  return {errc{}, revision, draft.has_left_some() ? 2u : 1u, {}, {static_cast<std::uint64_t>(last)}};
}

std::uint64_t kv_table::memory_bytes() const { return value_bytes_ + key_bytes_ + values_.size() * value_cost; }

std::optional<answer> kv_table::lacks_room(const turn& t, std::int64_t keys, std::int64_t key_bytes,
                                           std::int64_t value_bytes) const {
  const auto all_keys = signed_size(values_.size()) + keys, all_bytes = signed_size(value_bytes_) + value_bytes;
  const auto full = [](std::int64_t wanted, const char* of, std::uint64_t most) {
    return refuse(errc::limit, fmt::format("the kv store would have {} {}, at most {} are allowed: remove some keys, "
                                           "or see coterie cluster quotas --help",
                                           wanted, of, most));
  };
  if (t.level < level_with::kv_on_disk) {
    const auto wanted = signed_size(memory_bytes()) + value_bytes + key_bytes + keys * value_cost;
    if (wanted > signed_size(t.max.kv_memory_bytes)) return full(wanted, "bytes", t.max.kv_memory_bytes);
    return std::nullopt;
  }
  const auto max = quotas(t.max);
  if (keys > 0 && all_keys > signed_size(max.max_keys)) return full(all_keys, "keys", max.max_keys);
  if (value_bytes > 0 && all_bytes > signed_size(max.max_bytes)) return full(all_bytes, "bytes", max.max_bytes);
  return std::nullopt;
}

// A quota below the usage is probably a mistake in the unit, and would make all new writes fail.
answer kv_table::set_quotas(const turn& t, const set_kv_quotas& c) {
  const auto too_low = [](std::uint64_t used, const char* unit, std::uint64_t max) {
    return refuse(errc::bad_argument,
                  fmt::format("the key-value store already has {} {}, so its quota cannot be {}: specify a larger "
                              "quota, or remove keys first",
                              used, unit, max));
  };
  const auto old = quotas(t.max);
  const kv_quotas wanted{c.max_keys.value_or(old.max_keys), c.max_bytes.value_or(old.max_bytes)};
  if (wanted.max_keys < values_.size()) return too_low(values_.size(), "keys", wanted.max_keys);
  if (wanted.max_bytes < value_bytes_) return too_low(value_bytes_, "bytes of values", wanted.max_bytes);
  quotas_ = wanted;
  have_quotas_changed_ = true;
  return done();
}

kv_table::unsaved_text& kv_table::mark(map::iterator it) {
  auto& unsaved = it->second.unsaved;
  if (unsaved == nullptr) unsaved = &changed_[it->first];
  return *unsaved;
}

void kv_table::mark(map::iterator it, unsaved_text text) {
  if (std::holds_alternative<std::monostate>(std::exchange(mark(it), std::move(text)))) ++unsaved_texts_;
}

void kv_table::set(turn& t, map::iterator near, const std::string& key, kv_value v) {
  t.happened.emplace_back(kv_changed{key, v.value, v.revision, v.owner});
  const auto before = values_.size();
  const auto it = values_.try_emplace(near, key);
  if (values_.size() == before) unlink(it);
  mark(it);
  if (t.level >= level_with::kv_on_disk && v.value.size() > short_value_bytes) {
    v.apart = static_cast<std::uint32_t>(v.value.size());
    mark(it, std::exchange(v.value, {}));
  } else if (it->second.apart != 0) {
    mark(it, it->second.apart);
  }
  std::swap<kv_value>(it->second, v);  // an assignment would keep the memory of a long value
  link(it);
}

void kv_table::move_end(map::iterator it, wall_time ends) {
  unlink(it);
  it->second.ends = ends;
  link(it);
  mark(it);
}

void kv_table::remove(turn& t, map::iterator it, bool ended, std::uint64_t revision) {
  t.happened.emplace_back(kv_changed{it->first, std::nullopt, revision, {}, ended});
  mark(it);
  if (it->second.apart != 0) mark(it, it->second.apart);
  unlink(it);
  values_.erase(it);
}

// ---- ends at a time ------------------------------------------------------------------------------------------------

answer kv_table::end(turn& t, std::uint64_t& revision) {
  const auto n = count_over(t.key_time(), ended_at_once);
  for (std::size_t i = 0; i < n; ++i) remove(t, values_.find(timed_.begin()->second), true, ++revision);
  return done(n);
}

std::size_t kv_table::count_over(wall_time now, std::size_t most) const {
  std::size_t n = 0;
  for (auto it = timed_.begin(); it != timed_.end() && it->first <= now && n < most; ++it) ++n;
  return n;
}

std::optional<wall_time> kv_table::expiry_after(wall_time now) const {
  const auto it = timed_.lower_bound({now + milliseconds(1), {}});
  return it == timed_.end() ? std::nullopt : std::optional(it->first);
}

// ---- sessions ------------------------------------------------------------------------------------------------------

void kv_table::end_session(turn& t, session_epoch epoch, std::size_t most, std::uint64_t& revision) {
  for (auto it = owned_.lower_bound({epoch, {}}); most > 0 && it != owned_.end() && it->first == epoch; --most) {
    const auto gone = values_.find(it->second);
    ++it;
    remove(t, gone, true, ++revision);
  }
}

bool kv_table::owns(session_epoch epoch) const {
  const auto it = owned_.lower_bound({epoch, {}});
  return it != owned_.end() && it->first == epoch;
}

std::vector<session_epoch> kv_table::owners() const {
  std::vector<session_epoch> r;
  for (auto it = owned_.begin(); it != owned_.end(); it = owned_.lower_bound({session_epoch(r.back().value + 1), {}}))
    r.push_back(it->first);
  return r;
}

// ---- storage -------------------------------------------------------------------------------------------------------

// Records come in the order of their keys.
void kv_table::restore(const kv_record& r) {
  const auto before = values_.size();
  const auto it = values_.emplace_hint(values_.end(), r.key, row{r.is});
  if (values_.size() > before) link(it);
}

void kv_table::collect(std::vector<write>& out) {
  if (std::exchange(have_quotas_changed_, false)) out.emplace_back(put{quotas_.value()});
  // Texts come before records.
  auto next_text = out.size();
  out.reserve(out.size() + unsaved());
  out.resize(out.size() + std::exchange(unsaved_texts_, 0), erase{});
  for (auto& [key, text] : std::exchange(changed_, {})) {
    if (const auto* size = std::get_if<std::uint32_t>(&text)) out[next_text++] = erase{kv_text_key(key), *size};
    const auto it = values_.find(key);
    if (it == values_.end()) {
      out.emplace_back(erase{kv_record_key(key)});
      continue;
    }
    if (auto* value = std::get_if<std::string>(&text))
      out[next_text++] = put{kv_text{key, std::move(*value), it->second.revision}};
    it->second.unsaved = nullptr;
    out.emplace_back(put{kv_record{key, it->second}});
  }
}

void kv_table::add_to(digest_builder& d) const {
  for (const auto& [key, v] : values_) d.add('v', key, static_cast<const kv_value&>(v));
  if (quotas_) d.add('w', quotas_->max_keys, quotas_->max_bytes);
}

}  // namespace coterie::machine
