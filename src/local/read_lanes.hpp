// A lock for what is read much more often than it is changed. Each processor has a lane of its own to read in, so
// readers write to no memory that others use. Who changes something closes all lanes.
//
// A thread that reads in a lane again and again comes to own it. Then it enters with plain writes, and whoever wants
// the lane makes all threads of the process see them, which takes a microsecond (biased locking).
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

namespace coterie::local {

class read_lanes {
  static constexpr std::size_t most_lanes = 8;
  static constexpr int is_open = 0, is_read = 1, is_closed = 2;
  static constexpr std::size_t most_owners = 8;
  static constexpr std::uint32_t owned_after = 4'096;  // entries in a row
  /// A place belongs to one thread in one lane for ever, so that a thread that comes late cannot undo another's entry.
  struct place {
    const void* thread = nullptr;
    std::atomic<int> state{is_open};
  };
  struct alignas(128) lane {
    std::atomic<int> state{is_open};      // is_read as long as it is owned
    std::atomic<place*> owner = nullptr;  // who may enter by its place
    std::atomic<std::uint64_t> hits{0};
    // By who holds it.
    const void* sampled = nullptr;
    std::uint32_t run = 0;
    std::size_t watched = 0;  // a lane, and the hits that each had when it was looked at last
    std::array<std::uint64_t, most_lanes> seen{};
    const void* last = nullptr;  // a thread
    std::uint32_t in_a_row = 0;
    std::array<place, most_owners> places{};
  };

 public:
  /// Tells on which processor this thread is, from 0 on. It may be another one right after.
  using processor = int (*)();
  /// Where the kernel keeps that number for each thread, in bytes from the thread pointer: it saves the call.
  using processor_place = std::optional<std::ptrdiff_t>;

  /// All threads of this process go through a barrier, wherever they are: what they wrote before is seen then, and they
  /// see what was written here.
  using barrier = void (*)();

  /// As many as there are processors, about. Without a barrier nobody owns any.
  explicit read_lanes(processor, barrier = nullptr, processor_place = {});
  std::size_t count() const noexcept { return mask_ + 1; }
  /// The lane of this thread's processor.
  std::size_t here() const noexcept {
    if (!processor_at_) [[unlikely]]
      return static_cast<std::size_t>(processor_()) & mask_;
    const auto* at = static_cast<const std::byte*>(__builtin_thread_pointer()) + *processor_at_;
    return *reinterpret_cast<const volatile std::uint32_t*>(at) & mask_;
  }

  /// Holds a lane. Nothing may be waited for meanwhile. It has none when somebody changes something.
  class reader {
   public:
    explicit reader(read_lanes& l) noexcept : all_(l), number_(l.here()) {
      if (!enter()) [[unlikely]]
        look_further();
    }
    ~reader() {
      if (lane_ != nullptr) entry_->store(is_open, std::memory_order_release);
    }
    reader(const reader&) = delete;
    explicit operator bool() const noexcept { return lane_ != nullptr; }
    /// Who has none.
    void try_again() noexcept {
      if (lane_ == nullptr) look_further();
    }
    std::size_t number() const noexcept { return number_; }
    void count_hit() noexcept {
      lane_->hits.store(lane_->hits.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
    }
    /// True after one hit in sixteen, in no order.
    bool now_and_then() const noexcept {
      constexpr std::uint64_t scatters = 0x9e37'79b9'7f4a'7c15;
      return lane_->hits.load(std::memory_order_relaxed) * scatters >> 60 == 0;
    }
    /// Whether another lane had hits since it was looked at last; one of them at a time.
    bool others_read() noexcept {
      auto& at = lane_->watched;
      at = (at + 1) & all_.mask_;
      if (at == number_) at = (at + 1) & all_.mask_;
      const auto hits = at == number_ ? 0 : all_.lanes_[at].hits.load(std::memory_order_relaxed);
      return std::exchange(lane_->seen[at], hits) != hits;
    }
    /// For how many more hits a decision holds that was made in this lane.
    std::uint32_t& run() noexcept { return lane_->run; }
    /// Whether the one before was the same.
    bool again(const void* what) noexcept { return std::exchange(lane_->sampled, what) == what; }

   private:
    bool enter() noexcept {
      auto& l = all_.lanes_[number_];
      const void* me = __builtin_thread_pointer();  // as the thread's id, without a call
      if (auto* owner = l.owner.load(std::memory_order_acquire)) [[likely]] {
        if (owner->thread != me) [[unlikely]]
          return false;
        owner->state.store(is_read, std::memory_order_relaxed);
        std::atomic_signal_fence(std::memory_order_seq_cst);  // the barrier makes it one for the processor
        if (l.owner.load(std::memory_order_acquire) == owner) [[likely]]
          return have(l, owner->state);
        owner->state.store(is_open, std::memory_order_release);
        return false;
      }
      int found = is_open;
      if (!l.state.compare_exchange_strong(found, is_read, std::memory_order_acquire, std::memory_order_relaxed))
        return false;
      have(l, l.state);
      if (l.last != me) l.in_a_row = 0;
      l.last = me;
      if (++l.in_a_row >= owned_after) own();
      return true;
    }
    bool have(lane& l, std::atomic<int>& entry) noexcept {
      lane_ = &l;
      entry_ = &entry;
      return true;
    }
    [[gnu::noinline]] void own() noexcept;
    bool take_over() noexcept;
    [[gnu::noinline]] void look_further() noexcept;

    const read_lanes& all_;
    std::size_t number_;
    lane* lane_ = nullptr;
    std::atomic<int>* entry_ = nullptr;  // what says that it is here
  };

  /// Waits until nobody reads. By one thread at a time: the caller has a mutex for that.
  void close() noexcept;
  void reopen() noexcept;

  /// By all readers so far.
  std::uint64_t hits() const noexcept;

 private:
  const processor processor_;
  const processor_place processor_at_;
  const barrier barrier_;
  const std::size_t mask_;
  std::unique_ptr<lane[]> lanes_;
};

}  // namespace coterie::local
