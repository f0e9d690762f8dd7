// What a client of a node asks and is told about queues (docs/services/queues.md). Plain data; wire/request.hpp has all
// else.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "machine/queue_types.hpp"

namespace coterie::wire {

// ---- requests ------------------------------------------------------------------------------------------------------

/// Makes the queue, or changes its options.
struct set_queue {
  std::string queue;
  machine::queue_options options{};
};

/// Removes it with all its entries. Answer: queue_changed; errc::held while it has workers, or entries are taken.
struct drop_queue {
  std::string queue;
};

/// All or none. Answer: appended, with an id for each item.
struct add_entries {
  std::string queue;
  std::vector<machine::queue_item> items{};
};

/// The caller does so many entries at a time. It is told `working` at once. Then come entry_given, stop_entry, and
/// lock_renewed while it has entries. The last answer is `done` after an end_work, or a failure.
/// A caller that goes away loses its entries at the last deadline that it was told.
struct work_queue {
  std::string queue;
  std::uint32_t at_a_time = 1;
  /// If not 0, deliveries pause while this many bytes of messages have not been acknowledged by add_credit.
  std::uint32_t window = 0;
};

/// Acknowledges this many bytes of the messages that were delivered to a worker with a window.
struct add_credit {
  std::uint64_t worker = 0, message_bytes = 0;
};

/// The worker gets no more entries, but those that are on their way to it. An entry that fails from now on was cut off.
/// Its call ends with the last of them.
struct end_work {
  std::uint64_t worker = 0;
};

/// The node carries it into the log, and answers at once; errc::lock_lost when the entry is not the caller's any more.
/// `fence`, `what`, `error` and `pause` count. After a stop_entry a failure is no attempt.
struct end_entry {
  std::string queue;
  machine::entry_end end{};
};

/// How far the work on an entry is. Its node shows that, and no other.
struct tell_progress {
  std::string queue;
  std::uint64_t fence = 0;
  std::string text{};
};

/// Answer: queue_list, with nothing for a queue that is not there; linearizable.
struct list_queues {
  std::string queue{};  ///< empty = all
};

/// Entries that were put aside, by id. Answer: entry_list; linearizable.
struct list_aside {
  std::string queue;
  std::uint64_t after = 0;
  std::uint32_t max = 100;
};

/// Answer: queue_changed; errc::held for removing an entry that is taken.
struct order_entry {
  std::string queue;
  std::uint64_t id = 0;
  machine::entry_order what = machine::entry_order::retry;
};

// ---- answers -------------------------------------------------------------------------------------------------------

struct working {
  std::uint64_t worker = 0;  ///< names it in end_work
};

struct queue_entry {
  machine::queue_item item{};
  std::uint64_t id = 0, fence = 0;
  std::uint32_t attempt = 1;  ///< of one that is aside: its last
  wall_time created{};
  std::string error{};  ///< the last one
};

/// Begin it now, and end it by end_entry. Epoch and deadlines are as of lock_granted.
struct entry_given {
  queue_entry entry{};
  session_epoch epoch{};
  std::int64_t deadline_raw_ns = 0, deadline_boot_ns = 0;
};

/// The lease is over, or the node stops or passivates. No lock_renewed counts for this entry any more: at the last
/// deadline another worker may get it.
struct stop_entry {
  std::uint64_t fence = 0;
};

struct running_entry {
  std::uint64_t id = 0;
  std::uint32_t attempt = 1;
  wall_time began{};
  std::string progress{};
};

struct queue_info {
  std::string name;
  machine::queue_options options{};
  std::uint64_t due = 0;     ///< wait for nothing but a worker
  std::uint64_t behind = 0;  ///< wait for an earlier entry of their group
  std::uint64_t later = 0;   ///< wait for their time, or their retry
  std::uint64_t taken = 0, aside = 0, bytes = 0;
  std::uint64_t places = 0;             ///< of all workers that get entries
  std::chrono::milliseconds oldest{0};  ///< for how long an entry has been due, at most
  double rate = 0;                      ///< done in a second, lately
  machine::queue_totals totals{};
  std::string warning{};              ///< it is longer or older than its options allow; for people
  std::vector<running_entry> here{};  ///< on the answering node; only when the queue was asked for by name

  std::uint64_t length() const { return due + behind + later; }
};

struct queue_list {
  std::vector<queue_info> queues{};
};

struct entry_list {
  std::vector<queue_entry> entries{};
  bool more = false;       ///< others follow: a page has at most 1 000 entries, and about 8 MiB
  std::uint64_t next = 0;  ///< then: list_aside::after of the next page
};

struct queue_changed {
  bool is = false;  ///< false: there was nothing to do it to
};

}  // namespace coterie::wire
