// What the parts of this folder share: what callers are told of entries and queues.
#pragma once

#include <string>

#include "kernel/log/replica.hpp"
#include "kernel/rows.hpp"
#include "services/queues/protocol.hpp"
#include "services/queues/queue.hpp"

namespace coterie::engine {

wire::queue_entry entry_of(const machine::entry_card&, machine::entry_text);
/// `leapt` converts the card's times to the time of day (global_record::leapt).
wire::entry_status status_of(machine::entry_card, machine::entry_text, machine::milliseconds leapt);
std::vector<wire::worker_info> workers_of(const machine::queue&);

/// Returns the queue's options and counts.
wire::queue_info statistics_of(const machine::queue&, const replica&);
/// Adds the queue's warning to them.
wire::queue_info described(const machine::queue&, const replica&);

}  // namespace coterie::engine
