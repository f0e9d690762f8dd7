// Describes queues to callers, and reads their dead letters and the histories of entries from the disk.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "services/queues/queue_work.hpp"

namespace coterie::engine {

class queue_lists final : public disk_reader {
 public:
  queue_lists(context& c, const queue_work& w) : ctx_(c), work_(w) {}

  void list(call_id, const wire::list_queues&, const replica&);
  void begin_aside(call_id, const wire::list_aside&, replica&);
  void begin_history(call_id, const wire::get_entry_history&, replica&);
  void on_read(const read_done&) override;
  bool cancel(call_id id) { return pages_.erase(id) != 0; }

 private:
  struct page {
    std::string queue;
    bool has_cards = false;
    std::map<read_id, machine::entry_card> unread{};  // whose texts are on their way
    wire::entry_list out{};
  };
  void read_texts(call_id, page&, const read_done& cards);
  read_id begin(call_id, bytes from, bytes to, std::size_t max);

  context& ctx_;
  const queue_work& work_;
  std::map<call_id, page> pages_;
  std::map<read_id, call_id> reads_, history_reads_;
};

}  // namespace coterie::engine
