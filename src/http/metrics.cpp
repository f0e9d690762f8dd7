#include "http/metrics.hpp"

#include <map>
#include <sstream>
#include <string_view>
#include <utility>
#include <vector>

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include "http/counter_names.hpp"
#include "http/documents.hpp"

namespace coterie::http {

namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;
using labels = std::vector<ClientMetric::Label>;

class families {
 public:
  void gauge(const char* name, const char* help, double value, labels l = {}) {
    auto& m = add(std::string("coterie_") + name, help, MetricType::Gauge, std::move(l));
    m.gauge.value = value;
  }
  /// Counted by the cluster, not by this node.
  void total(const char* name, const char* help, std::uint64_t n, labels l) {
    add(std::string("coterie_") + name + "_total", help, MetricType::Counter, std::move(l)).counter.value =
        static_cast<double>(n);
  }
  /// Names that mean the same in plain letters are one counter.
  void counter(std::string_view counted, std::uint64_t n) {
    const auto names = names_of_counter(counted);
    for (const auto& name : names) {
      auto& [help, sum] = counters_["coterie_" + name + "_total"];
      help = name == names.front() ? "How often this happened since the start: " + std::string(counted)
                                   : "The former name of coterie_" + names.front() + "_total";
      sum += n;
    }
  }
  std::string text() {
    for (const auto& [name, c] : counters_)
      add(name, c.first, MetricType::Counter, {}).counter.value = static_cast<double>(c.second);
    std::vector<MetricFamily> all;
    for (auto& [name, f] : list_) all.push_back(std::move(f));
    std::ostringstream out;
    prometheus::TextSerializer().Serialize(out, all);
    return out.str();
  }

 private:
  ClientMetric& add(const std::string& name, std::string help, MetricType type, labels l) {
    auto& f = list_[name];
    f.name = name;
    f.help = std::move(help);
    f.type = type;
    f.metric.emplace_back();
    f.metric.back().label = std::move(l);
    return f.metric.back();
  }
  std::map<std::string, MetricFamily> list_;
  std::map<std::string, std::pair<std::string, std::uint64_t>> counters_;
};

double number(std::uint64_t n) { return static_cast<double>(n); }

void add_queue(families& f, const wire::queue_info& q) {
  const labels l{{"queue", q.name}};
  f.gauge("queue_length", "Entries that wait: due, behind and later", number(q.length()), l);
  f.gauge("queue_due", "Entries that wait for nothing but a worker", number(q.due), l);
  f.gauge("queue_behind", "Entries that wait for an earlier one of their group", number(q.behind), l);
  f.gauge("queue_later", "Entries that wait for their time, or their retry", number(q.later), l);
  f.gauge("queue_taken", "Entries that a worker has", number(q.taken), l);
  f.gauge("queue_aside", "Entries that wait for a person: see coterie queue show", number(q.aside), l);
  f.gauge("queue_bytes", "The size of all entries", number(q.bytes), l);
  f.gauge("queue_places", "Entries that all workers together do at a time", number(q.places), l);
  f.gauge("queue_oldest_seconds", "For how long an entry has been due, at most",
          std::chrono::duration<double>(q.oldest).count(), l);
  f.gauge("queue_warning", "Whether the queue is longer or older than its options allow", q.warning.empty() ? 0 : 1, l);
  f.total("queue_added", "Entries that were added since the queue was made", q.totals.added, l);
  f.total("queue_done", "Entries that were done", q.totals.done, l);
  f.total("queue_failed", "Attempts that failed", q.totals.failed, l);
  f.total("queue_expired", "Entries whose turn came after their end", q.totals.expired, l);
}

// Prometheus has a label `job` of its own.
void add_job(families& f, const wire::job_success& j) {
  using seconds = std::chrono::duration<double>;
  const labels l{{"job_id", j.id}};
  f.gauge("job_last_success_timestamp_seconds", "When a run last ended well; 0 = none did",
          seconds(j.last.time_since_epoch()).count(), l);
  f.gauge("job_last_success_age_seconds", "How long that is ago, or else since the job was made",
          seconds(j.age).count(), l);
}

// Among the counters of the status, though they fall as well.
constexpr const char* other_plugins = "setup.other_components";
constexpr const char* other_home = "setup.other_shared_home";
constexpr const char* longest_turn = "loop.longest_turn_us";
constexpr const char* budget_limit = "budget.limit_bytes";
constexpr const char* budget_used = "budget.used_bytes";
constexpr const char* budget_waiting = "budget.waiting";
constexpr auto gauges_among_counters = std::to_array<std::string_view>(
    {other_plugins, other_home, longest_turn, budget_limit, budget_used, budget_waiting});

}  // namespace

std::string metrics(const wire::status_info& s, const wire::member_list& all,
                    const std::vector<wire::queue_info>& queues, const std::vector<wire::job_success>& jobs) {
  families f;
  f.gauge("node_info", "Always 1; the labels say which node this is", 1,
          {{"node", s.node}, {"cluster", s.cluster}, {"version", s.version}});
  f.gauge("node_state", "1 for the state that the node is in", 1, {{"state", std::string(to_string(s.state))}});
  f.gauge("ready", "Whether the node is active, has a quorum in contact and has caught up", s.ready ? 1 : 0);
  f.gauge("quorum", "Whether a majority of the voters is in contact", s.quorum ? 1 : 0);
  f.gauge("leads", "Whether this node leads", !s.leader.empty() && s.leader == s.node ? 1 : 0);
  f.gauge("voters", "Nodes that vote", number(s.quorum_size));
  f.gauge("voters_in_contact", "Of those, the ones that this node hears", number(s.quorum_alive));
  if (s.may_fail) f.gauge("may_fail", "So many voters can fail now, and a majority is left", number(*s.may_fail));
  f.gauge("term", "The present term of the log", number(s.term));
  f.gauge("commit_index", "Up to where the log is committed, as far as this node knows", number(s.commit));
  f.gauge("applied_index", "Up to where this node has applied it", number(s.applied));
  f.gauge("feature_level", "The level of the cluster", number(s.level.now));
  f.gauge("other_clusters", "Clusters of the same name that this node heard of, and is not in: see coterie status",
          number(s.other_clusters.size()));
  f.gauge("warnings", "Warnings of this node: see coterie status", number(s.warnings.size()));
  const auto present = [&](const char* name) {
    const auto n = s.counters.find(name);
    return n == s.counters.end() ? 0 : number(n->second);
  };
  f.gauge("nodes_with_other_plugins", "Living nodes whose plugins are not those of this one", present(other_plugins));
  f.gauge("nodes_with_other_shared_home", "Living nodes that see another directory there", present(other_home));
  std::map<std::string, double> states;
  for (const auto state : wire::names_of<wire::member_standing>) states[std::string(state)] = 0;
  states.erase(std::string(to_string(wire::member_standing::unknown)));
  for (const auto& m : all.members) ++states[std::string(to_string(m.state))];
  for (const auto& [state, n] : states) f.gauge("members", "Members, as this node sees them", n, {{"state", state}});
  f.gauge("passive_members", "Members that take no work until they are activated", number(s.passive.size()));
  // A dead node and its successor have one name.
  std::map<std::string, const wire::member_info*> measured;
  for (const auto& m : all.members) {
    if (!m.rtt_ms) continue;
    auto& known = measured.try_emplace(m.name, &m).first->second;
    if (m.state == wire::member_standing::alive) known = &m;
  }
  for (const auto& [name, m] : measured)
    f.gauge("round_trip_seconds", "To another member, measured", *m->rtt_ms / 1e3, {{"member", name}});
  f.gauge("longest_turn_seconds", "The longest turn of the node's loop", present(longest_turn) / 1e6);
  f.gauge("budget_limit_bytes", "The memory budget for requests, responses and watches", present(budget_limit));
  f.gauge("budget_used_bytes", "The part of the memory budget that is reserved or in use", present(budget_used));
  f.gauge("budget_waiting", "Requests that are waiting for the memory budget", present(budget_waiting));
  for (const auto& q : queues) add_queue(f, q);
  for (const auto& j : jobs) add_job(f, j);
  for (const auto name : counter_names) f.counter(name, 0);
  for (const auto& [part, name] : bare_counter_names) f.counter(name, 0);
  for (const auto& [name, n] : s.counters)
    if (std::ranges::count(gauges_among_counters, std::string_view(name)) == 0) f.counter(name, n);
  return f.text();
}

}  // namespace coterie::http
