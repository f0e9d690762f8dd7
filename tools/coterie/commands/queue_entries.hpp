// The commands that list, look up, wait for and change the entries of a queue.
#pragma once

#include "commands/queue.hpp"
#include "services/queues/protocol.hpp"

namespace coterie::command {

// ---- queue_entries.cpp

struct entry_listing {
  wire::entry_filter filter{};
  std::uint64_t max = ~0ull;
  bool newest_first = false;
};
/// Calls `take` with each page that has entries. Returns true if it stopped at `max`, so that more entries may match.
bool each_entry_page(const common&, client&, const std::string& name, const entry_listing&,
                     const std::function<void(const std::vector<wire::entry_status>&)>& take);
std::optional<wire::entry_status> find_entry(const common&, client&, const std::string& name, std::uint64_t id);
/// Blocks until the entry is in a final state, also across failovers and restarts of the node.
wire::entry_status await_entry(const common&, const std::string& name, std::uint64_t id, std::optional<ms> max_wait);
/// Prints a finished entry's result, and throws command_error unless the entry has completed.
int print_entry_result(const common&, const std::string& name, const wire::entry_status&);

int queue_entries(const common&, const std::string& name, const entry_listing&);
int queue_entry(const common&, const std::string& name, std::uint64_t id);

// ---- queue_changes.cpp

struct entry_selection {
  std::vector<std::uint64_t> ids;  ///< If it is empty, `filter` selects the entries.
  wire::entry_filter filter;
  bool is_filtered = false;  ///< The user has given a filter option.
  bool release_keys = false, confirmed = false, dry_run = false;
};
/// Retries or removes entries. Exits with 1 if one of the IDs is not found, and with 6 if its entry is active.
int queue_order(const common&, const std::string& name, machine::entry_order, const entry_selection&);
/// Cancels or purges entries. A selection without IDs needs the user's confirmation.
int queue_discard(const common&, const std::string& name, machine::entry_action, const entry_selection&);
int queue_release_key(const common&, const std::string& name, const std::string& key);

}  // namespace coterie::command
