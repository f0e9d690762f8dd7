#include "render/metrics.hpp"

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include "render/counter_names.hpp"
#include "render/documents.hpp"

namespace coterie::render {

namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;
using labels = std::vector<ClientMetric::Label>;
using seconds = std::chrono::duration<double>;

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
  void durations(const char* name, const char* help, const histogram& h, labels l = {}) {
    auto& out = add(std::string("coterie_") + name + "_seconds", help, MetricType::Histogram, std::move(l)).histogram;
    out.sample_sum = h.sum_seconds();
    for (std::size_t i = 0; i < h.counts().size(); ++i) {
      out.sample_count += h.counts()[i];
      auto& bucket = out.bucket.emplace_back();
      bucket.cumulative_count = out.sample_count;
      bucket.upper_bound = i < histogram::bounds.size() ? std::chrono::duration<double>(histogram::bounds[i]).count()
                                                        : std::numeric_limits<double>::infinity();
    }
  }
  /// Adds `n` to a counter. The first call for a counter sets its help text.
  void counter(std::string_view counted, std::string_view description, std::uint64_t n) {
    auto& [help, sum] = counters_["coterie_" + names_of_counter(counted).front() + "_total"];
    if (help.empty()) help = description;
    sum += n;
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
  f.gauge("queue_length", "Queue entries that are waiting: ready, blocked or delayed", number(q.length()), l);
  f.gauge("queue_due", "Queue entries that are ready for a worker", number(q.due), l);
  f.gauge("queue_behind", "Queue entries that are blocked by an earlier entry of their group", number(q.behind), l);
  f.gauge("queue_later", "Queue entries that are waiting for their delay or retry backoff", number(q.later), l);
  f.gauge("queue_taken", "Queue entries that workers are processing", number(q.taken), l);
  f.gauge("queue_aside", "Dead-lettered queue entries; coterie queue show lists them", number(q.aside), l);
  f.gauge("queue_bytes", "Size of all entries of the queue, including dead letters", number(q.bytes), l);
  f.gauge("queue_places", "Combined concurrency of all workers of the queue", number(q.places), l);
  f.gauge("queue_oldest_seconds", "Time for which the oldest entry has been ready or blocked",
          std::chrono::duration<double>(q.oldest).count(), l);
  f.gauge("queue_warning", "1 if the queue has a warning, such as for its length or age, otherwise 0",
          q.warning.empty() ? 0 : 1, l);
  f.gauge("queue_failure_streak", "Failed attempts since the queue's last successful one", number(q.failure_streak), l);
  f.gauge("queue_paused", "1 if the queue is paused, otherwise 0", q.controls.paused ? 1 : 0, l);
  f.gauge("queue_finished", "Completed, cancelled and expired entries that are kept for the result TTL",
          number(q.finished), l);
}

void add_queue_totals(families& f, const wire::queue_info& q) {
  const labels l{{"queue", q.name}};
  f.total("queue_added", "Entries added since the queue was created", q.totals.added, l);
  f.total("queue_done", "Queue entries completed successfully", q.totals.done, l);
  f.total("queue_failed", "Failed attempts to process a queue entry", q.totals.failed, l);
  f.total("queue_expired", "Queue entries dropped because they expired before delivery", q.totals.expired, l);
  f.total("queue_cancelled", "Queue entries that were cancelled, or purged while active", q.totals.cancelled, l);
  f.total("queue_timed_out", "Deliveries that exceeded their handler timeout", q.totals.timed_out, l);
}

void add_latencies(families& f, const wire::latencies& all) {
  f.durations("fsync_duration", "Time to write a batch to this node's write-ahead log and sync it", all.fsync);
  f.durations("commit_duration", "Time from submitting a command on this node until it is committed and applied here",
              all.commit);
  f.durations("lock_wait", "Time from a request to this node until the lock, permit or leadership is granted",
              all.lock_wait);
  for (const auto& r : all.routes)
    f.durations("api_request_duration", "Time to answer an HTTP API request, excluding streams and long polls",
                r.requests, {{"method", r.method}, {"route", r.route}});
  for (const auto& q : all.queues) {
    const labels l{{"queue", q.queue}};
    f.durations("queue_wait", "Time from when an entry is ready until its delivery, recorded by the leader", q.wait, l);
    f.durations("queue_handler_duration", "Time from a delivery until its outcome, recorded by the leader", q.handler,
                l);
  }
}

void add_conditions(families& f, const wire::conditions& all) {
  std::map<std::pair<std::string_view, wire::severity>, std::uint64_t> counts;
  for (const auto& kind : wire::condition_kinds) counts[{kind.code, kind.level}] = 0;
  for (const auto& c : all) counts[{c.code, c.level}] += std::max<std::uint64_t>(c.count, 1);
  for (const auto& [kind, count] : counts)
    f.gauge("conditions", "Subjects in the whole cluster that have this health condition", number(count),
            {{"code", std::string(kind.first)}, {"severity", std::string(to_string(kind.second))}});
}

// Each code has a bounded number of named series. One more, with an empty subject, counts all its other subjects.
void add_condition_subjects(families& f, const wire::conditions& all) {
  constexpr std::size_t max_named_subjects = 50;
  struct subjects {
    std::set<std::string_view> named;
    std::uint64_t others = 0;
  };
  std::map<std::tuple<std::string_view, wire::severity, std::string_view>, subjects> kinds;
  for (const auto& c : all) {
    auto& [named, others] = kinds[{c.code, c.level, c.subject_type}];
    others += std::max<std::uint64_t>({c.count, c.subjects.size(), 1}) - c.subjects.size();
    for (const auto& name : c.subjects) {
      if (!name.empty() && (named.size() < max_named_subjects || named.contains(name)))
        named.insert(name);
      else
        ++others;
    }
  }
  for (const auto& kind : kinds) {
    const auto add = [&](std::string_view subject, std::uint64_t count) {
      const auto& [code, level, type] = kind.first;
      f.gauge("condition_subjects", "1 for each named subject of a health condition; the empty subject counts the rest",
              number(count),
              {{"code", std::string(code)},
               {"severity", std::string(to_string(level))},
               {"subject_type", std::string(type)},
               {"subject", std::string(subject)}});
    };
    for (const auto name : kind.second.named) add(name, 1);
    if (kind.second.others > 0) add("", kind.second.others);
  }
}

// The other nodes' cursors are left to their own metrics, because their reports are as old as the previous scrape.
void add_journal(families& f, const wire::journal_info& j, const std::string& node) {
  std::optional<std::uint64_t> entries;
  std::chrono::milliseconds waited{0};
  for (const auto* list : {&j.cursors, &j.consumers})
    for (const auto& c : *list) {
      if (!c.node.empty() && c.node != node) continue;
      entries = std::max(entries.value_or(0), c.behind);
      waited = std::max(waited, c.waited);
    }
  if (!entries) return;
  const labels l{{"journal", j.name}};
  f.gauge("journal_lag_entries", "Most unprocessed entries of any cursor on this node or of an instance",
          number(*entries), l);
  f.gauge("journal_lag_seconds",
          "Age of the oldest entry that a cursor on this node or of an instance has not processed",
          seconds(waited).count(), l);
}

void add_quota(families& f, const wire::quota& q) {
  const labels l{{"quota", q.name}};
  f.gauge("quota_used", "Usage of a quota of the cluster; coterie cluster quotas describes them", number(q.used), l);
  f.gauge("quota_max", "Usage of a quota beyond which the cluster refuses more", number(q.max), l);
}

// Prometheus has a label `job` of its own.
void add_job(families& f, const wire::job_success& j) {
  const labels l{{"job_id", j.id}};
  f.gauge("job_last_success_timestamp_seconds", "Unix time of the job's last successful run, or 0 if none succeeded",
          seconds(j.last.time_since_epoch()).count(), l);
  f.gauge("job_last_success_age_seconds",
          "Time since the job's last successful run, or since its creation if none succeeded", seconds(j.age).count(),
          l);
}

void add_token(families& f, const wire::token_expiry& t) {
  const labels l{{"token", t.id}};
  f.gauge("token_expiry_timestamp_seconds", "Unix time at which the API token expires or expired",
          seconds(t.ends.time_since_epoch()).count(), l);
  if (t.added != wall_time())
    f.gauge("token_lifetime_seconds", "Time for which the API token was issued", seconds(t.ends - t.added).count(), l);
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

std::string metrics(const wire::status_info& s, const wire::member_list& all, const wire::services_info& services,
                    const std::vector<wire::job_success>& jobs) {
  families f;
  f.gauge("node_info", "Always 1; the labels identify the node, its cluster and its version", 1,
          {{"node", s.node}, {"cluster", s.cluster}, {"version", s.version}});
  f.gauge("node_starts", "Number of times that this node has started with its data directory", number(s.boot.value));
  f.gauge("node_state", "Always 1; the label is the current state of this node", 1,
          {{"state", std::string(to_string(s.state))}});
  f.gauge("ready", "1 if this node is active, is in contact with a quorum and has caught up, otherwise 0",
          s.ready ? 1 : 0);
  f.gauge("quorum", "1 if a majority of the voters is in contact, otherwise 0", s.quorum ? 1 : 0);
  f.gauge("leads", "1 if this node is the Raft leader, otherwise 0", !s.leader.empty() && s.leader == s.node ? 1 : 0);
  f.gauge("voters", "Number of voting members", number(s.quorum_size));
  f.gauge("voters_in_contact", "Number of voters that this node is in contact with", number(s.quorum_alive));
  if (s.may_fail)
    f.gauge("may_fail", "Number of additional voters that can fail without loss of quorum", number(*s.may_fail));
  f.gauge("only_copy_since_timestamp_seconds",
          "Unix time since which the sole voter's disk has had the only copy of new writes, or 0 if it has not",
          std::chrono::duration<double>(s.only_copy_since.time_since_epoch()).count());
  f.gauge("term", "Current Raft term", number(s.term));
  f.gauge("commit_index", "Highest Raft log index that this node knows to be committed", number(s.commit));
  f.gauge("applied_index", "Highest Raft log index that this node has applied", number(s.applied));
  f.gauge("feature_level", "Feature level of the cluster", number(s.level.now));
  f.gauge("other_clusters", "Other clusters with the same name that this node has detected; coterie status lists them",
          number(s.other_clusters.size()));
  f.gauge("warnings", "Current conditions with the severity warning or critical", number(s.warnings.size()));
  add_conditions(f, s.conditions);
  add_condition_subjects(f, s.conditions);
  const auto present = [&](const char* name) {
    const auto n = s.counters.find(name);
    return n == s.counters.end() ? 0 : number(n->second);
  };
  f.gauge("nodes_with_other_plugins", "Live nodes whose plugins differ from this node's", present(other_plugins));
  f.gauge("nodes_with_other_shared_home", "Live nodes whose shared directory is not the one that this node sees",
          present(other_home));
  std::map<std::string, double> states;
  for (const auto state : wire::names_of<wire::member_standing>) states[std::string(state)] = 0;
  states.erase(std::string(to_string(wire::member_standing::unknown)));
  for (const auto& m : all.members) ++states[std::string(to_string(m.state))];
  for (const auto& [state, n] : states)
    f.gauge("members", "Members in each state, as this node sees them", n, {{"state", state}});
  f.gauge("passive_members", "Members that take no work until they are activated", number(s.passive.size()));
  f.gauge("client_sessions", "Client sessions in the whole cluster; coterie instances lists them",
          number(services.clients));
  // A dead node and its successor have one name.
  std::map<std::string, const wire::member_info*> measured;
  for (const auto& m : all.members) {
    if (!m.rtt_ms) continue;
    auto& known = measured.try_emplace(m.name, &m).first->second;
    if (m.state == wire::member_standing::alive) known = &m;
  }
  for (const auto& [name, m] : measured)
    f.gauge("round_trip_seconds", "Measured round-trip time to another member", *m->rtt_ms / 1e3, {{"member", name}});
  f.gauge("longest_turn_seconds", "Longest event loop iteration since the node started, or 0 if none took 20 ms",
          present(longest_turn) / 1e6);
  f.gauge("budget_limit_bytes", "The memory budget for requests, responses and watches", present(budget_limit));
  f.gauge("budget_used_bytes", "The part of the memory budget that is reserved or in use", present(budget_used));
  f.gauge("budget_waiting", "Requests that are waiting for the memory budget", present(budget_waiting));
  for (const auto& q : s.quotas) add_quota(f, q);
  for (const auto& q : services.queues) add_queue(f, q);
  // A restarted node first shows an older state, and Prometheus would take a lower total for a counter reset.
  if (s.has_recovered)
    for (const auto& q : services.queues) add_queue_totals(f, q);
  for (const auto& j : services.first_journals) add_journal(f, j, s.node);
  if (services.measured) add_latencies(f, *services.measured);
  for (const auto& j : jobs) add_job(f, j);
  for (const auto& t : services.tokens) add_token(f, t);
  for (const auto& c : known_counters) f.counter(c.name, c.help, 0);
  for (const auto& [name, n] : s.counters)
    if (std::ranges::count(gauges_among_counters, std::string_view(name)) == 0)
      f.counter(name, "Internal counter " + name, n);
  return f.text();
}

}  // namespace coterie::render
