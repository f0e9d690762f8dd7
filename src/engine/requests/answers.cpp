#include "engine/requests/answers.hpp"

#include "base/overloaded.hpp"
#include "machine/due.hpp"

namespace coterie::engine {

namespace {

wire::response job_added(const std::string& id, const machine::answer& a, const machine::machine& m,
                         const calendar::zone_set* zones) {
  wire::job_added out{id, a.value, a.value2 != 0, {}, {}};
  if (const auto j = m.jobs().find(id); j != m.jobs().end()) {
    out.next = j->second.next;
    out.then = machine::time_after_next(j->second, zones);
  }
  return out;
}

}  // namespace

expectation expected_of(const machine::command_body& body) {
  if (const auto* job = std::get_if<machine::schedule_job>(&body)) return expects_job{job->id};
  if (std::holds_alternative<machine::order_job>(body)) return expects_count{};
  if (std::holds_alternative<machine::change_kv>(body)) return expects_revision{};
  if (std::holds_alternative<machine::step_kv>(body)) return expects_step{};
  // What was appended with a key before may have been of another length.
  if (const auto* append = std::get_if<machine::journal_append>(&body))
    return append->key.empty() ? expects_ids{0, append->items.size()} : expects_ids{};
  if (const auto* add = std::get_if<machine::queue_add>(&body)) return expects_ids{0, add->items.size()};
  if (std::holds_alternative<machine::queue_drop>(body)) return expects_change{};
  return expects_done{};
}

wire::response response_to(const expectation& e, const machine::answer& a, const machine::machine& m,
                           const calendar::zone_set* zones) {
  return std::visit(overloaded{
                        [](const expects_done&) -> wire::response { return wire::done{}; },
                        [&](const expects_ids& x) -> wire::response {
                          if (!a.ids.empty()) return wire::appended{a.ids};
                          wire::appended out;
                          for (auto id = a.value + x.first; id <= a.value2 && out.ids.size() < x.count; ++id)
                            out.ids.push_back(id);
                          return out;
                        },
                        [&](const expects_count&) -> wire::response { return wire::job_ordered{a.value}; },
                        [&](const expects_revision&) -> wire::response {
                          return wire::kv_set{a.value, a.value2 != 0};
                        },
                        [&](const expects_step&) -> wire::response {
                          return wire::kv_stepped{a.value2 != 0, a.value,
                                                  a.ids.empty() ? 0 : static_cast<std::int64_t>(a.ids.front()),
                                                  a.value2 == 2};
                        },
                        [&](const expects_change&) -> wire::response { return wire::queue_changed{a.value != 0}; },
                        [&](const expects_job& x) { return job_added(x.id, a, m, zones); },
                    },
                    e);
}

}  // namespace coterie::engine
