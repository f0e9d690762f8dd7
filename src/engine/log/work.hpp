// Estimates how much CPU time a command takes to apply and save
// (docs/internals/decisions/0030-turns-do-bounded-work.md). The estimate only schedules work on one node and never
// affects the replicated state.
#pragma once

#include <cstddef>
#include <variant>

#include "machine/types.hpp"

namespace coterie::engine {

/// Returns the work of a command, not counting its bytes. A small command or one queue entry is one unit.
inline std::size_t work_of(const machine::command_body& b) {
  constexpr std::size_t journal_items_per_unit = 16;  // they are stored in blocks
  if (const auto* append = std::get_if<machine::journal_append>(&b))
    return 1 + append->items.size() / journal_items_per_unit;
  if (const auto* add = std::get_if<machine::queue_add>(&b)) return add->items.size();
  if (const auto* load = std::get_if<machine::queue_load>(&b)) return 1 + load->cards.size();
  if (const auto* end = std::get_if<machine::queue_end>(&b)) return end->ends.size();
  if (const auto* step = std::get_if<machine::step_kv>(&b)) return step->parts();
  if (const auto* change = std::get_if<machine::queue_change>(&b)) return change->targets.size();
  return 1;
}

/// An overloaded leader defers writes with more work than this.
inline constexpr std::size_t small_work = 16;

/// This many payload bytes, or saved records, count as one unit of work.
inline constexpr std::size_t bytes_per_work = 4'096, records_per_work = 5;

}  // namespace coterie::engine
