// Serves the requests that list, await and change entries in any state. Each begins with an entry_scan, after a read
// barrier. A few scans run at once, and further requests wait for their turn.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/queues/entry_scan.hpp"

namespace coterie::engine {

class entry_calls final : public disk_reader, public proposer {
 public:
  using request = std::variant<wire::list_entries, wire::wait_entry, wire::change_entries>;

  entry_calls(context& c, outbox& o, std::optional<replica>& r) : ctx_(c), outbox_(o), replica_(r) {}

  void begin(call_id, request, instant deadline);
  /// The entry has reached a final state, or was removed.
  void on_finished(std::uint64_t entry);
  void on_read(const read_done&) override;
  void on_answer(const outbox::answered&) override;
  void on_installed();
  bool cancel(call_id);
  /// Starts scans. They save the state, so they must not start while log entries are being applied.
  void settle();
  instant next_wake() const { return may_start() ? ctx_.now.steady : never; }
  void retry();
  bool waits() const { return !calls_.empty(); }

 private:
  struct pending {
    request what;
    instant deadline;
    std::unique_ptr<entry_scan> scan{};  // A change keeps it until it is committed.
    ticket command{};
  };

  bool may_start() const;
  bool keeps_results(const std::string& queue) const;
  void advance(call_id, pending&);
  void complete(call_id, pending&, const wire::list_entries&);
  void complete(call_id, pending&, const wire::wait_entry&);
  void complete(call_id, pending&, const wire::change_entries&);
  void end_scan(call_id, pending&);
  void restart(call_id, pending&);
  void finish(call_id, wire::response);

  context& ctx_;
  outbox& outbox_;
  std::optional<replica>& replica_;
  std::map<call_id, pending> calls_;
  std::set<call_id> unstarted_;
  std::size_t scans_ = 0;
  std::map<read_id, call_id> reads_;  // The call is zero if it has abandoned the read.
  std::map<ticket, call_id> commands_;
  std::set<std::pair<std::uint64_t, call_id>> awaited_;
};

}  // namespace coterie::engine
