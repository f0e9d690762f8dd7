// A queue whose links are in its items: nothing is allocated, and an item leaves it from wherever it is.
#pragma once

#include <cstddef>

namespace coterie::local {

template <class T>
struct link {
  T *before = nullptr, *after = nullptr;
};

template <class T, link<T> T::*at>
class queue {
 public:
  /// The one that came first; null when there is none.
  T* front() const noexcept { return first_; }
  std::size_t size() const noexcept { return size_; }
  bool empty() const noexcept { return size_ == 0; }

  void push(T& t) noexcept {
    (t.*at) = {last_, nullptr};
    (last_ != nullptr ? (last_->*at).after : first_) = &t;
    last_ = &t;
    ++size_;
  }
  void remove(T& t) noexcept {
    const auto [before, after] = t.*at;
    (before != nullptr ? (before->*at).after : first_) = after;
    (after != nullptr ? (after->*at).before : last_) = before;
    --size_;
  }
  void push_again(T& t) noexcept {
    remove(t);
    push(t);
  }

 private:
  T *first_ = nullptr, *last_ = nullptr;
  std::size_t size_ = 0;
};

}  // namespace coterie::local
