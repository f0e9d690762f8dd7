// `coterie queue`: what each of its commands is given, and what they have in common.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "commands.hpp"
#include "shell/output.hpp"

namespace coterie::command {

/// The message - makes an entry of each line of standard input.
int queue_add(const common&, const std::string& name, const machine::queue_item&);
int queue_list(const common&);
/// With at most so many of the entries that are aside.
int queue_show(const common&, const std::string& name, std::uint64_t max);
/// For those entries; without any, for all that are aside. Ends with 1 or 6 when it could not be done to one.
int queue_order(const common&, const std::string& name, machine::entry_order, const std::vector<std::uint64_t>& ids);
int queue_drop(const common&, const std::string& name);

/// The changes are applied in order to the queue's current options.
using queue_changes = std::vector<std::function<void(machine::queue_options&)>>;
int queue_set(const common&, const std::string& name, const queue_changes&);

struct queue_work_options {
  std::string name;
  std::uint32_t at_a_time = 1;
  bool drain = false;
  std::vector<std::string> command;
};
int queue_work(const common&, const queue_work_options&);

client connect_for_queues(const common&);

}  // namespace coterie::command
