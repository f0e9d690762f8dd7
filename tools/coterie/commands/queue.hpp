// `coterie queue`: what each of its commands is given, and what they have in common.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "commands.hpp"
#include "services/queues/types.hpp"
#include "shell/output.hpp"

namespace coterie::command {

struct queue_add_options {
  /// The message - stands for standard input: all of it if the item is binary, and otherwise one entry per line.
  machine::queue_item item;
  bool wait = false;
  std::optional<ms> max_wait;
};
int queue_add(const common&, const std::string& name, const queue_add_options&);
int queue_list(const common&);
/// With at most so many of the entries that are aside.
int queue_show(const common&, const std::string& name, std::uint64_t max);
int queue_drop(const common&, const std::string& name);

/// The changes are applied in order to the queue's current options.
using queue_changes = std::vector<std::function<void(machine::queue_options&)>>;
int queue_set(const common&, const std::string& name, const queue_changes&, machine::queue_control);
int queue_set_paused(const common&, const std::string& name, bool paused);
/// Reports the progress of the delivery that the environment names.
int queue_progress(const common&, const std::string& text);

struct queue_work_options {
  std::string name;
  std::uint32_t at_a_time = 1;
  bool drain = false;
  ms drain_timeout = default_drain_timeout;
  bool stores_result = false;  ///< A command's standard output becomes the result of its entry.
  std::vector<std::string> command;
};
int queue_work(const common&, const queue_work_options&);

/// Throws command_error if the queue does not exist.
wire::queue_info existing_queue(const common&, client&, const std::string& name);
/// Calls `take` for the first `max` dead letters, in the order of their IDs.
void each_dead_letter(const common&, client&, const std::string& name, std::uint64_t max,
                      const std::function<void(const wire::queue_entry&)>& take);

}  // namespace coterie::command
