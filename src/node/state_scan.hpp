// Reads and hashes a frozen view of this node's stored state, one small page at a time. It knows no other node.
#pragma once

#include <cstdint>
#include <optional>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "node/scan_report.hpp"

namespace coterie::engine {

class state_scan final : public disk_reader {
 public:
  explicit state_scan(context& c) : ctx_(c) {}

  /// Replaces the previous scan. The marker must be the last entry that the replica has applied.
  void begin(const comparison_marker&, replica&);
  /// Replaces the previous scan with a report of why there is none for this marker.
  void skip(const comparison_marker&, scan_stage why);
  const scan_report& report() const { return report_; }

  void on_read(const read_done&) override;
  void tick();
  instant next_wake() const { return open_ ? open_->next_read : never; }

 private:
  struct open_scan {
    std::uint64_t view;
    state_hasher hasher;
    instant next_read;  // It is `never` while a read is pending.
    read_id pending{};
    bytes next_key{};
  };
  void end(scan_stage);
  void end_as_unreadable(std::string_view why);

  context& ctx_;
  scan_report report_;
  std::optional<open_scan> open_;  // It is set exactly while the report's stage is `running`.
};

}  // namespace coterie::engine
