#include "render/cluster.hpp"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/sort.hpp"
#include "node/protocol.hpp"
#include "render/items.hpp"

namespace coterie::render {

namespace {

template <class List, class F>
json array_of(const List& l, F f) {
  json r = json::array();
  for (const auto& x : l) r.push_back(f(x));
  return r;
}

json run(const machine::job_run_record& r, const std::string& node) {
  json j{{"job", r.job},
         {"node", or_null(node)},
         {"scheduled", rfc3339(r.scheduled)},
         {"started", json_of(r.started)},
         {"took_ms", r.took ? json(r.took->count()) : json(nullptr)},
         {"outcome", r.what ? json(machine::to_string(*r.what)) : json(nullptr)},
         {"attempt", r.attempt}};
  return with_instance(std::move(j), r.instance);
}

json caches(const std::vector<wire::node_cache>& all) {
  std::map<std::string_view, json> by_name;
  for (const auto& [node, c] : all)
    by_name.try_emplace(c.name, json::array())
        .first->second.push_back({{"node", node},
                                  {"invalidations_in", c.invalidations_in},
                                  {"invalidations_out", c.invalidations_out},
                                  {"gaps_repaired", c.gaps_repaired},
                                  {"unverified", c.unverified}});
  return array_of(by_name, [](auto& c) { return json{{"name", c.first}, {"nodes", std::move(c.second)}}; });
}

/// Those that need a person first, then the longest.
json queues(const std::vector<wire::queue_info>& all) {
  constexpr std::size_t most_shown = 200;
  std::vector<const wire::queue_info*> shown;
  for (const auto& q : all) shown.push_back(&q);
  sort_by(
      shown, [](const wire::queue_info* q) { return std::tuple(!q->warning.empty(), q->aside > 0, q->length()); },
      std::greater());
  shown.resize(std::min(shown.size(), most_shown));
  return array_of(shown, [](const wire::queue_info* q) { return to_json(*q); });
}

json event(wire::event_out e) {
  e.fields.erase("key");
  return to_json(e);
}

json part(std::uint64_t total, json shown) { return {{"total", total}, {"shown", std::move(shown)}}; }

}  // namespace

json to_json(const wire::node_cursor& c) {
  const auto or_null = [](const std::string& name) { return name.empty() ? json() : json(name); };
  return {{"node", or_null(c.node)},
          {"instance", or_null(c.instance)},
          {"consumer", or_null(c.consumer)},
          {"cursor", c.id},
          {"behind", c.behind},
          {"estimated", c.is_estimate},
          {"oldest_ms", c.waited.count()},
          {"gap", c.has_gap}};
}

json to_json(const wire::journal_info& j) {
  const auto cursor = [](const wire::node_cursor& c) { return to_json(c); };
  return {{"name", j.name},
          {"retained", j.retained},
          {"last", j.last},
          {"nodes", array_of(j.cursors, cursor)},
          {"consumers", array_of(j.consumers, cursor)}};
}

json cluster(const wire::status_info& s, const wire::member_list& all, const wire::services_info& x) {
  auto j = to_json(s);
  j.erase("counters");
  j["time"] = rfc3339(x.now);
  j["members"] = to_json(all);
  const auto name_of = [&](node_id id) {
    for (const auto& m : all.members)
      if (m.id == id) return m.name;
    return std::string();
  };
  j["jobs"] = part(x.jobs, array_of(x.next_jobs, [&](const wire::job_info& i) {
                     auto one = to_json(i);
                     one["running"] = array_of(i.job.running, [&](const auto& r) { return run(r, name_of(r.node)); });
                     return one;
                   }));
  j["runs"] = array_of(x.last_runs, [](const wire::run_out& r) { return run(r.run, r.node); });
  j["locks"] = part(x.locks, array_of(x.top_locks, [](const wire::lock_info& l) { return to_json(l); }));
  j["queues"] = part(x.queues.size(), queues(x.queues));
  j["journals"] =
      part(x.journals, array_of(x.first_journals, [](const wire::journal_info& one) { return to_json(one); }));
  j["caches"] = part(x.caches, caches(x.first_caches));
  j["instances"] = part(x.clients, array_of(x.oldest_clients, [](const wire::client_info& c) { return to_json(c); }));
  j["heard"] = x.heard;
  j["events"] = array_of(x.events, event);
  return j;
}

}  // namespace coterie::render
