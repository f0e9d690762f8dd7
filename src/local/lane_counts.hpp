// Reference counts of values, one for each lane (read_lanes). Those of a lane lie side by side, whatever allocator the
// host has, and are found without a step in between: to count waits for each line of memory that is not near.
// Knows neither keys nor entries.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <forward_list>
#include <memory>
#include <mutex>
#include <vector>

namespace coterie::local {

/// Owned by a std::shared_ptr, for references may outlive their cache. It keeps the most memory that it ever needed.
class lane_counts : public std::enable_shared_from_this<lane_counts> {
  static constexpr std::size_t rows_in_a_sheet = 64;
  struct row;

 public:
  using value = std::shared_ptr<const void>;

  /// One value's in one lane. That of the first lane stands for the value's row of them.
  class alignas(64) count {
   public:
    count& in(std::size_t lane) noexcept { return this[lane * rows_in_a_sheet]; }
    /// These two by who holds its lane. Null until it is set, once.
    const value& shared() const noexcept { return shared_; }
    void set(const value&) noexcept;

   private:
    friend class lane_counts;
    template <class T>
    struct in_place;

    value shared_;
    alignas(void*) std::array<std::byte, 40> block_;  // where shared_ counts
    row* row_ = nullptr;
  };

  explicit lane_counts(std::size_t lanes) noexcept : lanes_(lanes) {}

  /// An unused row. Null while another thread takes one.
  count* take();
  /// While nobody reads it. It is used again when the references that it counts are gone. Null is nothing.
  static void give_back(count*) noexcept;

 private:
  struct row {
    std::shared_ptr<lane_counts> of;       // while it is used
    std::atomic<std::size_t> holders = 0;  // who took it, and each count that is set
    count* first = nullptr;
    row* next_unused = nullptr;
  };
  struct sheet {
    std::vector<count> counts;  // lane after lane
    std::array<row, rows_in_a_sheet> rows{};
  };
  void add_sheet();
  void add_unused(row&) noexcept;
  static void release(row&) noexcept;

  const std::size_t lanes_;
  std::mutex taking_;
  std::forward_list<sheet> sheets_;
  std::atomic<row*> unused_ = nullptr;  // any thread adds to it, without a lock: also one of a forked child
};

}  // namespace coterie::local
