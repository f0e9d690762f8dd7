#include "cycles/repetition.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <fmt/format.h>

#include "cycles/steady_disk.hpp"

namespace coterie::test {
namespace {

work mean(const work& total, std::int64_t count) {
  return {total.allocations / count, total.allocated_bytes / count, total.steps / count};
}

const std::filesystem::path& filled(const std::filesystem::path& directory, const std::filesystem::path& data) {
  if (!data.empty()) std::filesystem::copy(data, directory, std::filesystem::copy_options::recursive);
  return directory;
}

}  // namespace

repetition::repetition(const cycle& c, bool uses_new_names, quiet_node::options o, const std::filesystem::path& data)
    : cycle_(c),
      uses_new_names_(uses_new_names),
      options_(std::move(o)),
      node_(filled(directory_, data), options_, start),
      body_(c.prepare(node_)) {}

// All names have the same length, at which a copy needs an allocation.
std::string repetition::next_name() { return fmt::format("n{:019}", uses_new_names_ ? ++names_ : 0); }

void repetition::run_cycle() {
  const auto before = compactions();
  body_(next_name());
  node_.rest();
  ++cycles_;
  if (compactions() != before) last_compaction_ = cycles_;
}

void repetition::warm_up() {
  for (std::int64_t i = 0; i < cycle_.warm_up; ++i) body_(next_name());
}

void repetition::run_until(std::int64_t total) {
  while (cycles_ < total) run_cycle();
}

costs repetition::measure(std::int64_t cycles) {
  for (std::int64_t i = 0; i < cycles && is_within_period(); ++i) run_cycle();
  costs out;
  take_peak_heap_bytes();
  std::int64_t count = 0;
  for (; count < cycles || (count < 2 * cycles && is_within_period()); ++count) {
    const auto began = work_so_far();
    run_cycle();
    const auto ended = work_so_far();
    out.rows = std::max(out.rows, static_cast<std::int64_t>(node_.read_all_rows()));
    out.cycle = out.cycle + (ended - began);
    out.reading = out.reading + (work_so_far() - ended);
    out.engine_bytes += heap_bytes_outside_store() - bytes_outside_store_before_;
  }
  out.cycle = mean(out.cycle, count);
  out.reading = mean(out.reading, count);
  out.engine_bytes /= count;
  out.peak_bytes = take_peak_heap_bytes() - bytes_before_;
  out.restart_bytes = restart_bytes();
  return out;
}

// It restarts a copy, because a restart of the node itself would free whatever the node has accumulated.
std::int64_t repetition::restart_bytes() {
  const temporary_directory copy;
  filled(copy, directory_);
  auto flushing = options_;
  flushing.store.max_log = 1;
  const auto before = heap_bytes();
  take_peak_heap_bytes();
  quiet_node(copy, flushing, node_.now()).read_all_rows();
  return take_peak_heap_bytes() - before;
}

}  // namespace coterie::test
