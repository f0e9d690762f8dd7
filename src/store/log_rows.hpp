// The space `log`. Its rows are only in the write-ahead log, as operations in its records, and a start gathers them
// from there. Knows how a record holds them, and which records they still need. Private to src/store.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/disk.hpp"

namespace coterie {

/// The first four bytes of a key: which of the logs a row is of.
std::string_view log_of(std::string_view key);

/// The rows of a log before `to` were removed, as of this record.
struct log_cut {
  std::uint64_t record = 0;
  std::string to;
  std::string encode() const;
  static log_cut decode(std::string_view);
};

class log_rows {
 public:
  /// Records with about `stretch` bytes of rows are tracked as one part, which is needed as long as any of its rows is.
  explicit log_rows(std::size_t stretch) : stretch_(stretch) {}

  // ---- writing: the operations of one record ----
  void add(const disk::op&);
  bool empty() const { return text_.size() == prefix; }
  /// What goes to the front of the record's payload.
  std::string_view text();
  /// The record is written: the next one begins.
  void written(std::uint64_t record);

  // ---- reading ----
  struct parts {
    std::string_view rows, rest;
  };
  /// Splits the payload of a record; nullopt if it is not one of ours.
  static std::optional<parts> split(std::string_view payload);
  /// Notes what a record that was found holds.
  void found(std::uint64_t record, std::string_view rows);
  struct row {
    std::uint64_t record = 0;
    std::string value;
  };
  using table = std::map<std::string, row, std::less<>>;
  using names = std::set<std::string, std::less<>>;
  /// `only`: of these logs; null = of all.
  static void apply(std::uint64_t record, std::string_view rows, table&, const names* only = nullptr);

  // ---- what is needed yet ----
  struct need {
    std::uint64_t from = 0;  ///< record
    names of{};              ///< the logs that need it
  };
  /// The oldest record with a row that is still needed; nullopt: none. `cut_of` gives the durable cut of a log.
  std::optional<need> oldest_needed(const std::function<std::optional<log_cut>(std::string_view log)>& cut_of);
  /// The records from this one on have all rows of these logs again.
  void repeated(const need&);

 private:
  static constexpr std::size_t prefix = 4;  // the length of the rows
  /// Neighbouring records, and the highest key that they have of each log.
  struct part {
    std::uint64_t first = 0, last = 0;
    std::size_t size = 0;
    std::map<std::string, std::string, std::less<>> highest;
  };
  void note(disk::op::kind, std::string_view key, std::string_view end);
  void count(std::uint64_t record, std::size_t size);

  std::size_t stretch_;
  std::string text_ = std::string(prefix, '\0');
  std::map<std::string, std::string, std::less<>> highest_;  // each log's highest key in the record being built
  std::deque<part> parts_;
};

}  // namespace coterie
