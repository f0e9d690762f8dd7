// `retry` and `remove` of single entries. Apply reads no disk, so this node looks for the entry's card and sends it
// along, and looks again when it has moved meanwhile. One order at a time: each would make the others look again.
#pragma once

#include <deque>
#include <optional>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/queues/protocol.hpp"

namespace coterie::engine {

class queue_orders final : public disk_reader, public proposer {
 public:
  queue_orders(context& c, outbox& o, std::optional<replica>& r) : ctx_(c), outbox_(o), replica_(r) {}

  /// After a read barrier: the entry may have been added elsewhere just now.
  void add(call_id, const wire::order_entry&, instant deadline);
  void on_read(const read_done&) override;
  void on_answer(const outbox::answered&) override;
  bool cancel(call_id);
  void retry();
  bool waits() const { return !orders_.empty(); }

 private:
  struct order {
    call_id call;
    machine::queue_order command;
    instant deadline;
  };
  bool is_in_memory(const machine::queue_order&) const;
  void go_on();
  void submit();
  void end(wire::response);

  context& ctx_;
  outbox& outbox_;
  std::optional<replica>& replica_;
  std::deque<order> orders_;
  // What the first of them waits for.
  read_id reading_;
  ticket asking_;
};

}  // namespace coterie::engine
