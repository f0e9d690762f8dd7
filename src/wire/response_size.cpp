#include "wire/response_size.hpp"

#include "base/overloaded.hpp"

namespace coterie::wire {

std::size_t response_size(const std::vector<machine::journal_entry>& list) {
  std::size_t n = 0;
  for (const auto& e : list) n += item_overhead + e.type.size() + e.message.size();
  return n;
}

std::size_t response_size(const machine::job_params& params) {
  std::size_t n = item_overhead;
  const auto add = [&](const machine::job_param& p) {
    const auto* text = std::get_if<std::string>(&p);
    n += sizeof p + (text != nullptr ? text->size() : 0);
  };
  for (const auto& [name, value] : params) {
    n += name.size();
    if (const auto* one = std::get_if<machine::job_param>(&value))
      add(*one);
    else
      std::ranges::for_each(std::get<std::vector<machine::job_param>>(value), add);
  }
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
                        [](const entry_page& x) {
                          std::size_t n = 0;
                          for (const auto& e : x.entries)
                            n += described_item + e.entry.item.message.size() + e.result.size();
                          return n;
                        },
                        [](const client_state& x) {
                          std::size_t n = x.locks.size() * sizeof(client_lock);
                          for (const auto& e : x.entries) n += item_overhead + e.entry.item.message.size();
                          for (const auto& run : x.runs) n += response_size(run.params);
                          return n;
                        },
                        [](const client_list& x) { return x.clients.size() * described_item; },
                        [](const lock_list& x) { return x.locks.size() * described_item; },
                        [](const job_list& x) { return x.jobs.size() * described_item; },
                        [](const queue_list& x) { return x.queues.size() * described_item; },
                        [](const run_list& x) { return x.runs.size() * described_item; },
                        [](const entry_given& x) { return x.entry.item.message.size(); },
                        [](const kv_out& x) { return x.value ? x.value->size() : 0; },
                        [](const message_out& x) { return x.body.size(); },
                        [](const question_out& x) { return x.body.size(); },
                        [](const node_answer& x) { return x.body.size(); },
                        [](const cache_lease& x) {
                          std::size_t n = 0;
                          for (const auto& change : x.changes) n += change.size();
                          return n;
                        },
                        [](const invalidation_out& x) {
                          return (x.key ? x.key->size() : 0) + (x.copy && x.copy->value ? x.copy->value->size() : 0);
                        },
                        [](const event_out&) { return described_item; },
                        [](const auto&) { return std::size_t{0}; },
                    },
                    r);
}

}  // namespace coterie::wire
