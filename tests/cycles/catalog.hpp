// The cycles: sequences of requests that leave no data behind, and that together send every type of request that
// writes. They must not depend on how often they are repeated or on what is measured.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cycles/quiet_node.hpp"

namespace coterie::test {

/// Runs one cycle, which gives this name to the objects that it creates.
using cycle_body = std::function<void(const std::string& name)>;

struct cycle {
  const char* title;
  /// Creates what lasts through all cycles, such as a worker, and returns the part to repeat.
  cycle_body (*prepare)(quiet_node&);
  /// Whether the body uses its name. It is then tested both under one name and under new names.
  bool has_names = false;
  /// The number of cycles that fill the node's bounded histories, if no option can scale their limit down.
  std::int64_t warm_up = 0;
};

std::vector<cycle> all_cycles();

/// Maps each type of request that writes but has no cycle to the reason.
std::map<std::string_view, std::string_view> requests_without_cycle();

/// Stores about this many bytes that do not compress, in journals, queues and keys that no cycle changes. Their names
/// sort before, between and after those of the cycles.
void store_unchanged_data(quiet_node&, std::size_t size);

/// Scales down the histories that the cycles fill, such as the Raft log and a job's runs.
void shorten_histories(engine::options&);

}  // namespace coterie::test
