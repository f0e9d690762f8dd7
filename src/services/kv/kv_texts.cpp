#include "services/kv/kv_texts.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "kernel/rows.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t most_listed = 10'000, most_listed_bytes = 8u << 20;  // in one part
constexpr std::size_t most_read_bytes = 32u << 20;                         // that the disk is asked for at a time
}  // namespace

kv_answer::kv_answer(const names& n, wall_time key_time, wall_time now, const wire::page& part, bool keys_only)
    : names_(n),
      key_time_(key_time),
      now_(now),
      most_(part.max == 0 ? most_listed : std::min<std::size_t>(part.max, most_listed)),
      keys_only_(keys_only) {}

bool kv_answer::add(const std::string& key, const machine::kv_value& v) {
  if (v.is_over(key_time_)) {
    run_is_over_ = true;
    return true;
  }
  list.more = list.values.size() == most_ || bytes_ >= most_listed_bytes;
  if (list.more) return false;
  if (v.apart != 0 && !keys_only_) {
    if (std::exchange(run_is_over_, false)) runs_.emplace_back();
    runs_.back().push_back(list.values.size());
  }
  const auto left = v.ends == wall_time() ? wire::milliseconds(0) : std::max(v.ends - now_, wire::milliseconds(1));
  list.values.push_back({key, keys_only_ ? "" : v.value, static_cast<std::uint32_t>(v.size()), v.revision,
                         v.owner ? names_.of(v.owner) : "", left});
  bytes_ += key.size() + (keys_only_ ? 0 : v.size());
  return true;
}

// While a received state takes the place of this one, the disk is ahead of the memory.
bool kv_texts::has_room() const { return bytes_ < most_read_bytes && !replica_->installing(); }

/// Leaves those runs that lack a value yet; true when there is none.
bool kv_texts::fill_from_memory(kv_answer& a) {
  std::erase_if(a.runs_, [&](const auto& places) {
    return std::ranges::all_of(places, [&](std::size_t i) {
      auto& v = a.list.values[i];
      const auto* text = recent_.find(v.key, v.revision);
      if (text != nullptr) v.value = *text;
      return text != nullptr;
    });
  });
  return a.runs_.empty();
}

// A read sees exactly the writes before it, so it needs no view to agree with the memory of this moment.
void kv_texts::reply(call_id id, kv_answer&& a, std::uint64_t view) {
  if (fill_from_memory(a)) return ctx_.reply(id, std::move(a.list));
  const auto& values = a.list.values;
  if (view == 0 && std::ranges::any_of(values, [&](const auto& v) { return v.revision > saved_; })) {
    replica_->save_state();
    saved_ = replica_->machine().globals().revision;
  }
  for (auto& places : a.runs_) {
    const auto number = ctx_.fresh_read(owner_);
    ctx_.emit(read{.id = number,
                   .in = disk::space::state,
                   .from = machine::kv_text_key(values[places.front()].key),
                   .to = disk::key_behind(machine::kv_text_key(values[places.back()].key)),
                   .max_items = places.size(),
                   .max_bytes = std::numeric_limits<std::size_t>::max(),
                   .reverse = false,
                   .view = view});
    reads_.emplace(number, run{id, std::move(places)});
  }
  const bool is_single = view == 0 && values.size() == 1;
  bytes_ += a.bytes_;
  answers_.emplace(id, open_answer{std::move(a.list), a.bytes_, a.runs_.size(), is_single});
}

bool kv_texts::on_read(const read_done& r) {
  const auto mine = reads_.extract(r.id);
  if (!mine) return false;
  const auto& [id, places] = mine.mapped();
  auto& a = answers_.at(id);
  for (std::size_t i = 0; i < std::min(places.size(), r.items.size()); ++i) {
    auto& v = a.list.values[places[i]];
    auto text = record_in<machine::kv_text>(r.items[i]);
    if (text && text->key == v.key && text->revision == v.revision) v.value = std::move(text->value);
  }
  if (--a.reads == 0) finish(id, std::move(answers_.extract(id).mapped()));
  return true;
}

void kv_texts::finish(call_id id, open_answer&& a) {
  bytes_ -= a.bytes;
  const auto& values = a.list.values;
  const auto lost = std::ranges::find_if(values, [](const auto& v) { return v.value.size() != v.size; });
  if (lost != values.end()) {
    const auto what = fmt::format("the value of '{}' is missing from this node's disk: use another node", lost->key);
    ctx_.log(log_level::error, what);
    return ctx_.refuse(id, errc::unavailable, what);
  }
  if (a.keeps) recent_.keep(values.front().key, values.front().value, values.front().revision);
  ctx_.stats.add("kv.disk_reads");
  ctx_.reply(id, std::move(a.list));
}

void kv_texts::on_changed(const machine::kv_changed& x) {
  const bool is_apart = x.value && x.value->size() > machine::short_value_bytes;
  is_apart ? recent_.keep(x.key, *x.value, x.revision) : recent_.forget(x.key);
}

}  // namespace coterie::engine
