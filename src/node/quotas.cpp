#include "node/quotas.hpp"

#include <cstdint>
#include <string_view>

#include <fmt/format.h>

#include "services/clients/clients.hpp"
#include "services/jobs/jobs.hpp"
#include "services/journals/journals.hpp"
#include "services/kv/kv.hpp"
#include "services/locks/locks.hpp"
#include "services/queues/queues.hpp"
#include "services/tokens/tokens.hpp"

namespace coterie::engine {

void add_quota_conditions(const machine::machine& m, wall_time now, wire::conditions& all) {
  const auto check = [&](std::string_view who, std::uint64_t used, std::uint64_t limit, std::string_view unit,
                         std::string_view remedy) {
    if (used * 5 <= limit * 4) return;
    all.push_back(wire::make_condition(
        "quota_usage",
        used >= limit ? fmt::format("{} has reached its limit of {} {}, and refuses more", who, limit, unit)
                      : fmt::format("{} has used {}% of its limit of {} {}, and will refuse more at the limit", who,
                                    used * 100 / limit, limit, unit),
        std::string(remedy)));
  };
  const auto& max = m.max();
  const auto& kv = kv_in(m);
  constexpr std::string_view store = "the key-value store", cluster = "the cluster";
  constexpr std::string_view fewer_keys = "remove keys, or give them a TTL";
  check(store, kv.all().size(), max.kv_keys, "keys", fewer_keys);
  check(store, kv.bytes(), max.kv_bytes, "bytes of values", fewer_keys);
  check(cluster, journals_in(m).quota_used(), max.journals, "journals",
        "reuse journals, or let the entries of unused ones expire");
  check(cluster, queues_in(m).all().size(), max.queues, "queues", "remove unused queues");
  check(cluster, jobs_in(m).quota_used(), max.jobs, "jobs", "remove unused jobs");
  check(cluster, locks_in(m).all().size(), max.locks, "held locks", "release locks that are no longer needed");
  check(cluster, tokens_in(m).quota_used(now), max.tokens, "API tokens", "remove unused tokens");
  const auto& clients = clients_in(m);
  check(cluster, clients.all().size(), max.clients, "client sessions", "close unused clients");
  check("an API token", clients.most_sessions_of_a_token(), max.clients_per_token, "client sessions",
        "close unused clients, or spread the clients over several tokens");
  check(cluster, clients.instances_in_use(m.lived(), max), max.instances, "named instances",
        "run coterie instance prune, reuse instance names, and activate passive instances that no longer exist");
  check(cluster, m.who().member_count(), max.members, "members", "remove members that no longer exist");
  check(cluster, m.sessions().size(), max.sessions, "node sessions", "find the nodes that restart repeatedly");
}

}  // namespace coterie::engine
