#include "wire/response_size.hpp"

#include <algorithm>

#include "base/overloaded.hpp"

namespace coterie::wire {

namespace {

constexpr std::size_t largest_item = 1u << 20, described_item = 1u << 10;

/// A page has at most 10,000 items, and ends with the item that takes it beyond 8 MiB. A `max_items` of 0 means all.
std::size_t page_size_of(std::size_t max_items, std::size_t each) {
  return std::min((max_items == 0 ? 10'000 : max_items) * each, 9 * largest_item);
}

}  // namespace

std::size_t expected_response_size(const request& r) {
  return std::visit(
      overloaded{
          [](const get_kv& x) {
            return page_size_of(x.prefix ? x.part.max : 1, x.keys_only ? described_item : largest_item);
          },
          [](const page_kv& x) { return page_size_of(x.part.max, largest_item); },
          [](const read_journal& x) { return page_size_of(x.max, largest_item); },
          [](const peek_journal& x) { return page_size_of(x.max, largest_item); },
          // A consumer may wait long for its turn, so it reserves a typical batch instead of the largest one.
          [](const begin_process& x) { return std::min(page_size_of(x.max, described_item), largest_item); },
          [](const list_aside& x) { return page_size_of(x.max, largest_item); },
          [](const list_locks& x) { return page_size_of(x.name.empty() ? x.part.max : 1, described_item); },
          [](const list_jobs& x) { return page_size_of(x.id.empty() ? x.part.max : 1, described_item); },
          [](const list_queues& x) { return page_size_of(x.queue.empty() ? 1'000 : 1, described_item); },
          [](const job_history& x) { return page_size_of(x.max, described_item); },
          [](const follow_events& x) { return x.follow ? 0 : 4 * largest_item; },
          [](const auto&) { return std::size_t{0}; },
      },
      r);
}

std::size_t response_size(const std::vector<machine::journal_entry>& list) {
  std::size_t n = 0;
  for (const auto& e : list) n += item_overhead + e.type.size() + e.message.size();
  return n;
}

std::size_t response_size(const response& r) {
  return std::visit(overloaded{
                        [](const entries& x) { return response_size(x.list); },
                        [](const kv_list& x) {
                          std::size_t n = 0;
                          for (const auto& v : x.values) n += item_overhead + v.key.size() + v.value.size();
                          return n;
                        },
                        [](const entry_list& x) {
                          std::size_t n = 0;
                          for (const auto& e : x.entries) n += item_overhead + e.item.message.size();
                          return n;
                        },
                        [](const lock_list& x) { return x.locks.size() * described_item; },
                        [](const job_list& x) { return x.jobs.size() * described_item; },
                        [](const queue_list& x) { return x.queues.size() * described_item; },
                        [](const run_list& x) { return x.runs.size() * described_item; },
                        [](const entry_given& x) { return x.entry.item.message.size(); },
                        [](const kv_out& x) { return x.value ? x.value->size() : 0; },
                        [](const message_out& x) { return x.body.size(); },
                        [](const question_out& x) { return x.body.size(); },
                        [](const node_answer& x) { return x.body.size(); },
                        [](const invalidation_out& x) {
                          return (x.key ? x.key->size() : 0) + (x.copy && x.copy->value ? x.copy->value->size() : 0);
                        },
                        [](const event_out&) { return described_item; },
                        [](const auto&) { return std::size_t{0}; },
                    },
                    r);
}

}  // namespace coterie::wire
