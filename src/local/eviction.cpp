#include "local/eviction.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

namespace coterie::local {

namespace {
constexpr std::array shares_for_new{0.01, 0.1, 0.3, 0.6, 0.8};  // of the room
constexpr std::size_t accesses_an_entry = 5;                    // in a period
constexpr std::uint64_t fewest_accesses = 10'000;
// Parts of the misses that ask for what was refused just before: too many, and few.
constexpr double much_missed_again = 0.1, little_missed_again = 0.05;
constexpr double gain = 0.01, loss = 0.005;  // of the hit ratio, that are more than chance
constexpr unsigned longest_wait = 64;
}  // namespace

eviction::history::history(std::size_t n)
    : entries(n), counts(n), refused(std::bit_ceil(std::max<std::size_t>(1, n / 8))) {}

eviction::eviction(std::size_t room, bool weighs) : room_(room), weighs_(weighs) { resize(0); }

void eviction::push(item& i, part to) noexcept {
  i.in = to;
  of(to).push(i);
  weight_of(to) += i.weight;
}

void eviction::take(item& i) noexcept {
  of(i.in).remove(i);
  weight_of(i.in) -= i.weight;
}

void eviction::weigh(item& i, std::uint32_t weight) noexcept {
  weight_of(i.in) += weight - std::size_t{i.weight};
  i.weight = weight;
}

void eviction::add(item& i, std::uint64_t hits) {
  if (history_) note_miss(i.hash, hits);
  push(i, part::fresh);
  i.is_tracked = true;
}

void eviction::remove(item& i) noexcept {
  if (std::exchange(i.is_tracked, false)) take(i);
}

void eviction::clear() noexcept {
  items_ = {};
  weights_ = {};
}

void eviction::move(item& i, part to) noexcept {
  take(i);
  push(i, to);
}

/// How many entries there is room for shows when there is none left, and may grow.
void eviction::remember() {
  const auto entries = weighs_ ? items_[0].size() + items_[1].size() + items_[2].size() : room_;
  if (!history_ || entries > 4 * history_->entries) history_.emplace(entries);
}

eviction::item* eviction::next_to_go() {
  while (weight() > room_) {
    remember();
    auto& fresh = of(part::fresh);
    const auto others = weight() - weight_of(part::fresh);
    if (weight_of(part::fresh) <= room_for_new_ && others > 0) return &least_used();
    auto& oldest = *fresh.front();
    if (others + room_for_new_ < room_) {
      move(oldest, part::settled);
      continue;
    }
    if (others == 0) return &oldest;
    history_->counts.add(oldest.hash, oldest.uses.exchange(0, std::memory_order_relaxed));
    auto& other = least_used();
    if (history_->counts.of(oldest.hash) > history_->counts.of(other.hash)) {
      move(oldest, part::settled);
      return &other;
    }
    refuse(oldest);
    return &oldest;
  }
  return nullptr;
}

/// Picks the first item that is not new and was not used since it was looked at. After some tries it takes any: the
/// readers of the cache wait meanwhile.
eviction::item& eviction::least_used() {
  auto& settled = of(part::settled);
  auto& proven = of(part::proven);
  const auto was_used = [this](item& i) {
    const auto uses = i.uses.exchange(0, std::memory_order_relaxed);
    if (uses > 0) history_->counts.add(i.hash, uses);
    return uses > 0;
  };
  for (int chances = 256;;) {
    while (settled.empty() || weight_of(part::proven) > room_ / 5 * 4) {
      auto& i = *proven.front();
      move(i, was_used(i) && --chances > 0 ? part::proven : part::settled);
    }
    auto& i = *settled.front();
    if (!was_used(i) || --chances <= 0) return i;
    move(i, part::proven);
  }
}

void eviction::refuse(const item& i) {
  auto& r = history_->refused;
  r[i.hash & (r.size() - 1)] = static_cast<std::uint32_t>(i.hash >> 32);
}

void eviction::note_miss(std::uint64_t hash, std::uint64_t hits) {
  history_->counts.add(hash, 1);
  auto& r = history_->refused[hash & (history_->refused.size() - 1)];
  if (r == static_cast<std::uint32_t>(hash >> 32)) {
    ++now_.missed_again;
    r = 0;
  }
  ++now_.misses;
  const auto hits_now = hits - now_.hits_before, accesses = hits_now + now_.misses;
  if (accesses < std::max<std::uint64_t>(fewest_accesses, accesses_an_entry * history_->entries)) return;
  const auto ratio = [](std::uint64_t a, std::uint64_t b) { return static_cast<double>(a) / static_cast<double>(b); };
  end_period(ratio(hits_now, accesses), ratio(now_.missed_again, now_.misses));
  now_ = {hits, 0, 0};
}

void eviction::end_period(double hit_ratio, double missed_again) {
  if (std::exchange(unsettled_, false)) return;
  if (const auto tried = std::exchange(trying_, 0); tried != 0) {
    if (hit_ratio > ratio_before_ + (tried > 0 ? gain : -loss)) {
      next_wait_ = 1;
    } else {
      resize(-tried);
      wait_ = next_wait_;
      next_wait_ = std::min(longest_wait, 2 * next_wait_);
      return;
    }
  }
  if (wait_ > 0) {
    --wait_;
    return;
  }
  if (missed_again > much_missed_again && size_step_ + 1 < shares_for_new.size()) trying_ = 1;
  if (missed_again < little_missed_again && size_step_ > 0) trying_ = -1;
  if (trying_ == 0) return;
  ratio_before_ = hit_ratio;
  resize(trying_);
}

void eviction::resize(int steps) {
  size_step_ += static_cast<std::size_t>(steps);
  room_for_new_ =
      std::max<std::size_t>(1, static_cast<std::size_t>(static_cast<double>(room_) * shares_for_new[size_step_]));
  unsettled_ = true;
}

}  // namespace coterie::local
