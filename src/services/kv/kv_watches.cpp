#include "services/kv/kv_watches.hpp"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "services/kv/kv.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t kept_changes = 8'192, max_change_bytes = 16u << 20;   // that are remembered
constexpr std::size_t most_untold = 65'536, most_untold_bytes = 64u << 20;  // so many when watchers have to hear them
constexpr std::size_t work_a_turn = 8'192, work_of_telling = 16;            // to look at one is 1
constexpr duration soon = std::chrono::microseconds(100);

std::size_t size_of(const wire::kv_out& c) { return c.key.size() + (c.value ? c.value->size() : 0); }
}  // namespace

void kv_watches::watch(call_id id, const wire::watch_kv& w, const machine::machine& m) {
  if (watchers_.size() >= wire::max_kv_watches)
    return ctx_.refuse(
        id, errc::limit,
        fmt::format("this node has reached its limit of {} key-value watches: close some, or use another node",
                    wire::max_kv_watches));
  const auto now = m.globals().revision;
  const auto first = (last_changes_.empty() ? now : forgotten_) + 1;  // that is known here
  const auto after = w.after.value_or(now);
  if (after > now)
    return ctx_.reply(id, failure{errc::retention_gap,
                                  fmt::format("the kv store is at revision {}, not yet at {}: the cluster was restored "
                                              "from an older state, so read the values again",
                                              now, after),
                                  now + 1, now + 1});
  // A key that has not changed since that revision needs no history.
  const auto value = w.prefix ? kv_in(m).all().end() : kv_in(m).all().find(w.key);
  const bool is_unchanged = value != kv_in(m).all().end() && value->second.revision <= after;
  if (after + 1 < first && !is_unchanged)
    return ctx_.reply(id, failure{errc::retention_gap,
                                  fmt::format("this node retains changes only from revision {}, so it cannot resume "
                                              "after {}: read the values again, and watch from their revision",
                                              first, after),
                                  after + 1, first});
  seen_ = now;
  const auto known = std::ranges::upper_bound(last_changes_, after, {}, &wire::kv_out::revision);
  const auto next = is_unchanged ? end_place() : first_ + static_cast<place>(known - last_changes_.begin());
  auto& mine = watchers_.emplace(id, watcher{w.key, w.prefix, next}).first->second;
  (w.prefix ? of_prefix_ : of_key_)[w.key].emplace(id, &mine);
  if (next < untold_) late_.insert(id);
  ctx_.reply(id, wire::kv_list{{}, after}, false);
}

template <class F>
bool kv_watches::each_watcher(const std::string& key, F f) const {
  const auto each = [&](const callers& all, std::string_view name) {
    const auto it = all.find(name);
    return it == all.end() || std::ranges::all_of(it->second, [&](const auto& w) { return f(w.first, *w.second); });
  };
  if (!each(of_key_, key)) return false;
  for (std::size_t n = 0; n <= key.size() && !of_prefix_.empty(); ++n)
    if (!each(of_prefix_, std::string_view(key).substr(0, n))) return false;
  return true;
}

void kv_watches::on_changed(const machine::kv_changed& x) {
  if (last_changes_.empty()) forgotten_ = x.revision == seen_ ? x.revision : x.revision - 1;
  seen_ = x.revision;
  last_changes_.push_back({x.key, x.value, x.revision, x.ended});
  bytes_ += size_of(last_changes_.back());
  if (watchers_.empty()) untold_ = end_place();
  const auto too_many = [&](std::size_t most, std::size_t most_bytes) {
    return last_changes_.size() > most || bytes_ > most_bytes;
  };
  while (too_many(kept_changes, max_change_bytes) && (first_ < untold_ || too_many(most_untold, most_untold_bytes)))
    forget_oldest();
}

/// Who should have heard of it is told that something is missing.
void kv_watches::forget_oldest() {
  const auto gone = std::move(last_changes_.front());
  last_changes_.pop_front();
  ++first_;
  forgotten_ = gone.revision;
  bytes_ -= size_of(gone);
  if (first_ <= untold_) return;
  std::vector<call_id> lost;
  each_watcher(gone.key, [&](call_id id, const watcher& w) {
    if (w.next < first_) lost.push_back(id);
    return true;
  });
  for (const auto id : lost) end(id);
  untold_ = first_;
}

/// False: the rest has to wait for the next turn.
bool kv_watches::pass_on(call_id id, watcher& w, place p, std::size_t& work) {
  if (work == 0) return false;
  auto c = at(p);
  w.next = p + 1;
  // Keys with one prefix follow each other.
  c.more = w.next < end_place() && at(w.next).revision == c.revision && w.is_concerned(at(w.next));
  work -= std::min(work, work_of_telling + size_of(c) / 256);
  ctx_.reply(id, std::move(c), false);
  return true;
}

void kv_watches::tell() {
  auto work = work_a_turn / 2;
  while (!late_.empty() && catch_up(*late_.begin(), work)) late_.erase(late_.begin());
  work += work_a_turn / 2;
  for (; untold_ < end_place(); ++untold_, --work) {
    const bool all = each_watcher(at(untold_).key, [&](call_id id, watcher& w) {
      return w.next > untold_ || late_.contains(id) || pass_on(id, w, untold_, work);
    });
    if (!all || work == 0) return;
  }
}

/// Whether it knows what the others do.
bool kv_watches::catch_up(call_id id, std::size_t& work) {
  auto& w = watchers_.at(id);
  if (w.next < first_) {
    end(id);
    return false;
  }
  for (auto p = w.next; p < untold_; w.next = ++p) {
    if (work == 0 || (w.is_concerned(at(p)) && !pass_on(id, w, p, work))) return false;
    if (work > 0) --work;
  }
  return true;
}

instant kv_watches::next_wake() const {
  return late_.empty() && (untold_ == end_place() || watchers_.empty()) ? never : ctx_.now.steady + soon;
}

void kv_watches::end(call_id id) {
  ctx_.reply(id, failure{errc::retention_gap,
                         "this watch fell so far behind that changes are missing: read the values again, and watch "
                         "from their revision",
                         forgotten_ + 1, forgotten_ + 1});
  cancel(id);
}

void kv_watches::on_installed(const machine::machine& m) {
  if (seen_ == m.globals().revision) return;
  first_ = untold_ = end_place();
  last_changes_.clear();
  bytes_ = 0;
  const auto next = m.globals().revision + 1;
  for (const auto& [id, w] : std::exchange(watchers_, {}))
    ctx_.reply(
        id,
        failure{
            errc::retention_gap,
            "this node fell so far behind that it missed changes: read the values again, and watch from their revision",
            next, next});
  of_key_.clear();
  of_prefix_.clear();
  late_.clear();
}

bool kv_watches::cancel(call_id id) {
  const auto gone = watchers_.extract(id);
  if (!gone) return false;
  late_.erase(id);
  auto& all = gone.mapped().prefix ? of_prefix_ : of_key_;
  const auto it = all.find(gone.mapped().key);
  it->second.erase(id);
  if (it->second.empty()) all.erase(it);
  return true;
}

}  // namespace coterie::engine
