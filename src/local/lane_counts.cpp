#include "local/lane_counts.hpp"

#include <utility>

namespace coterie::local {

/// An allocator of one block.
template <class T>
struct lane_counts::count::in_place {
  using value_type = T;
  explicit in_place(count* c) noexcept : at(c) {}
  template <class U>
  in_place(const in_place<U>& other) noexcept : at(other.at) {}

  T* allocate(std::size_t) noexcept {
    static_assert(sizeof(T) <= sizeof at->block_ && alignof(T) <= alignof(void*));
    at->row_->holders.fetch_add(1, std::memory_order_relaxed);
    return reinterpret_cast<T*>(at->block_.data());
  }
  void deallocate(T*, std::size_t) noexcept { release(*at->row_); }
  bool operator==(const in_place&) const = default;

  count* at;
};

void lane_counts::count::set(const value& v) noexcept {
  shared_ = value(std::allocate_shared<value>(in_place<value>(this), v), v.get());
}

lane_counts::count* lane_counts::take() {
  const std::unique_lock alone(taking_, std::try_to_lock);
  if (!alone) return nullptr;
  if (unused_.load(std::memory_order_relaxed) == nullptr) add_sheet();
  auto* r = unused_.load(std::memory_order_acquire);
  while (!unused_.compare_exchange_weak(r, r->next_unused, std::memory_order_acquire)) {
  }
  r->of = shared_from_this();
  r->holders.store(1, std::memory_order_relaxed);
  return r->first;
}

void lane_counts::give_back(count* first) noexcept {
  if (first == nullptr) return;
  for (std::size_t lane = 0; lane < first->row_->of->lanes_; ++lane) first->in(lane).shared_.reset();
  release(*first->row_);
}

void lane_counts::add_sheet() {
  std::vector<count> counts(lanes_ * rows_in_a_sheet);
  auto& s = sheets_.emplace_front();
  s.counts = std::move(counts);
  for (auto i = rows_in_a_sheet; i-- > 0;) {
    auto& r = s.rows[i];
    r.first = &s.counts[i];
    for (std::size_t lane = 0; lane < lanes_; ++lane) r.first->in(lane).row_ = &r;
    add_unused(r);
  }
}

void lane_counts::add_unused(row& r) noexcept {
  r.next_unused = unused_.load(std::memory_order_relaxed);
  while (!unused_.compare_exchange_weak(r.next_unused, &r, std::memory_order_release, std::memory_order_relaxed)) {
  }
}

void lane_counts::release(row& r) noexcept {
  if (r.holders.fetch_sub(1, std::memory_order_acq_rel) > 1) return;
  const auto all = std::move(r.of);
  all->add_unused(r);
}

}  // namespace coterie::local
