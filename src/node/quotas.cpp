#include "node/quotas.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "services/clients/clients.hpp"
#include "services/jobs/jobs.hpp"
#include "services/journals/journals.hpp"
#include "services/kv/kv.hpp"
#include "services/locks/locks.hpp"
#include "services/queues/queues.hpp"
#include "services/tokens/tokens.hpp"

namespace coterie::engine {

namespace {

struct quota_row {
  std::string_view name;
  std::string_view unit, owner;  // They are phrases for people.
  std::uint64_t used, max;
  std::string_view remedy;
};

std::vector<quota_row> shared_quotas(const machine::machine& m, wall_time now) {
  const auto& max = m.max();
  const auto& kv = kv_in(m);
  const auto& clients = clients_in(m);
  constexpr std::string_view store = "the key-value store", cluster = "the cluster";
  constexpr std::string_view fewer_keys = "remove keys, give them a TTL, or see coterie cluster quotas --help";
  return {
      {"kv_keys", "keys", store, kv.all().size(), kv.quotas(max).max_keys, fewer_keys},
      {"kv_bytes", "bytes of values", store, kv.bytes(), kv.quotas(max).max_bytes, fewer_keys},
      {"journals", "journals", cluster, journals_in(m).quota_used(), max.journals,
       "reuse journals, or let the entries of unused ones expire"},
      {"queues", "queues", cluster, queues_in(m).all().size(), max.queues, "remove unused queues"},
      {"jobs", "jobs", cluster, jobs_in(m).quota_used(), max.jobs, "remove unused jobs"},
      {"locks", "held locks", cluster, locks_in(m).all().size(), max.locks, "release locks that are no longer needed"},
      {"tokens", "API tokens", cluster, tokens_in(m).quota_used(now), max.tokens, "remove unused tokens"},
      {"client_sessions", "client sessions", cluster, clients.all().size(), max.clients, "close unused clients"},
      {"token_sessions", "client sessions", "the busiest API token", clients.most_sessions_of_a_token(),
       max.clients_per_token, "close unused clients, or spread the clients over several tokens"},
      {"instances", "named instances", cluster, clients.instances_in_use(m.lived(), max), max.instances,
       "run coterie instance prune, reuse instance names, and activate passive instances that no longer exist"},
      {"members", "members", cluster, m.who().member_count(), max.members, "remove members that no longer exist"},
      {"node_sessions", "node sessions", cluster, m.sessions().size(), max.sessions,
       "find the nodes that restart repeatedly"},
  };
}

double used_share(const wire::quota& q) {
  return static_cast<double>(q.used) / static_cast<double>(std::max<std::uint64_t>(q.max, 1));
}

/// Adds each quota of a queue once, for the queue that has used the largest share of it.
void add_fullest_queues(const machine::machine& m, std::vector<wire::quota>& all) {
  const auto add = [&](const char* name, std::string_view unit, auto usage_and_max) {
    std::optional<wire::quota> fullest;
    for (const auto& [queue_name, queue] : queues_in(m).all()) {
      wire::quota q;
      std::tie(q.used, q.max) = usage_and_max(queue.record());
      if (fullest && used_share(q) <= used_share(*fullest)) continue;
      fullest = {name, fmt::format("{} of the fullest queue, {}", unit, queue_name), q.used, q.max};
    }
    if (fullest) all.push_back(std::move(*fullest));
  };
  using machine::queue_record;
  add("queue_entries", "entries", [](const queue_record& r) { return std::pair(r.entries, r.options.most_entries); });
  add("queue_bytes", "bytes", [](const queue_record& r) { return std::pair(r.bytes, r.options.most_bytes); });
  add("queue_keys", "idempotency keys", [&](const queue_record& r) {
    const auto keys = queues_in(m).key_count(r.name);
    return std::pair(keys, keys + key_room(m, r.name));
  });
}

}  // namespace

std::vector<wire::quota> quotas_of(const machine::machine& m, wall_time now) {
  std::vector<wire::quota> all;
  for (const auto& q : shared_quotas(m, now))
    all.push_back({std::string(q.name), fmt::format("{} of {}", q.unit, q.owner), q.used, q.max});
  add_fullest_queues(m, all);
  return all;
}

void add_quota_conditions(const machine::machine& m, wall_time now, wire::conditions& all) {
  for (const auto& q : shared_quotas(m, now)) {
    if (q.used * 5 <= q.max * 4) continue;
    all.push_back(wire::make_condition(
        "quota_usage",
        q.used >= q.max ? fmt::format("{} has reached its limit of {} {}, and refuses more", q.owner, q.max, q.unit)
                        : fmt::format("{} has used {}% of its limit of {} {}, and will refuse more at the limit",
                                      q.owner, q.used * 100 / q.max, q.max, q.unit),
        std::string(q.remedy)));
  }
}

}  // namespace coterie::engine
