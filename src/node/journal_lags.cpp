#include "node/journal_lags.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "base/shell_word.hpp"
#include "base/sort.hpp"
#include "services/clients/clients.hpp"
#include "services/journals/journals.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t cursors_per_slice = 1'000;
constexpr duration step_period = 2s;

void set_age(journal_lag& lag, const machine::journal_record& j, const machine::journal_backlog& retained,
             const replica& r) {
  if (lag.cursor.has_gap)
    lag.cursor.waited = j.keep;
  else if (retained.count != 0)
    lag.cursor.waited = std::max(r.lived() - retained.since, 0ms);
  lag.retention_used = static_cast<double>(lag.cursor.waited.count()) / static_cast<double>(j.keep.count());
}

// An instance's cursor has no ordinal, so the number of its expired entries is unknown.
void add_instance_lag(std::vector<journal_lag>& all, const machine::instance_id& instance, const std::string& journal,
                      const std::string& consumer, std::uint64_t position, const replica& r) {
  const auto* j = journals_in(r.machine()).find(journal);
  if (j == nullptr) return;
  const auto retained = journals_in(r.machine()).backlog_after(*j, position);
  const bool has_gap = j->trimmed_for(position) > position;
  all.push_back({journal,
                 instance,
                 {.node = {},
                  .id = position,
                  .behind = retained.count + (has_gap ? 1 : 0),
                  .instance = instance.application + '/' + instance.name,
                  .consumer = consumer,
                  .has_gap = has_gap,
                  .is_estimate = retained.is_estimate || has_gap}});
  all.back().is_stopped = !clients_in(r.machine()).has_session(instance);
  set_age(all.back(), *j, retained, r);
}

// Stopped instances cause only a notice, so their abandoned cursors must not displace those of running ones.
void keep_worst(std::vector<journal_lag>& all, std::size_t max) {
  const auto rank = [](const journal_lag& l) {
    return std::tuple_cat(std::tuple(l.is_stopped, -l.retention_used, ~l.cursor.behind),
                          std::tie(l.journal, l.cursor.consumer, l.cursor.instance));
  };
  sort_by(all, rank);
  all.erase(std::ranges::unique(all, {}, rank).begin(), all.end());
  std::set<std::pair<std::string, bool>> seen;
  std::vector<journal_lag> worst, others;
  for (auto& l : all) (seen.emplace(l.journal, l.is_stopped).second ? worst : others).push_back(std::move(l));
  std::ranges::move(others, std::back_inserter(worst));
  worst.resize(std::min(worst.size(), max));
  all = std::move(worst);
}

bool is_at_risk(const journal_lag& l) { return l.retention_used >= 0.5; }

/// Describes the first of some cursors. The text has no figure that changes, because it may be gossiped.
wire::condition condition_of(wire::condition_code code, const std::vector<const journal_lag*>& cursors) {
  const auto& journal = cursors.front()->journal;
  const auto& c = cursors.front()->cursor;
  const auto instance = c.instance.empty() ? "" : " --instance " + shell_word(c.instance);
  const auto* where = c.instance.empty() ? " there" : "";
  auto summary =
      fmt::format("{}{} {} the journal {}{}", c.consumer.empty() ? "the default cursor" : "the consumer " + c.consumer,
                  c.instance.empty() ? "" : " of " + c.instance,
                  c.has_gap ? "has missed expired entries of" : "is more than half of the retention behind", journal,
                  cursors.size() > 1 ? ", and coterie journal list shows more such cursors" : "");
  const auto repair = c.has_gap ? fmt::format("rebuild its data and run `coterie journal skip-gap {}{}{}`{}", journal,
                                              c.consumer.empty() ? "" : " --consumer " + c.consumer, instance, where)
                                : "let it catch up";
  auto remedy = fmt::format("{}, or remove it with `coterie journal consumers {} --remove {}{}`{}", repair, journal,
                            c.consumer.empty() ? "-" : c.consumer, instance, where);
  std::set<std::string> applications;
  for (const auto* l : cursors)
    if (!l->instance.application.empty()) applications.insert(l->instance.application);
  return wire::make_condition(code, std::move(summary), std::move(remedy), {applications.begin(), applications.end()});
}

}  // namespace

std::optional<journal_lag> lag_of(const wire::journal_cursor& c, const replica& r) {
  const auto* j = journals_in(r.machine()).find(c.journal);
  if (j == nullptr) return std::nullopt;
  // The cursor may stem from an earlier journal of this name, or from a node that has applied more.
  journal_lag lag{c.journal,
                  {},
                  {.node = {},
                   .id = c.id,
                   .behind = j->total - std::clamp(c.ordinal, j->origin, j->total),
                   .consumer = c.consumer,
                   .has_gap = c.ordinal < j->total - j->count},
                  c.ordinal};
  set_age(lag, *j, journals_in(r.machine()).backlog_after(*j, c.id), r);
  return lag;
}

void journal_lags::chore() {
  if (ctx_.now.steady >= next_step_) refresh();
}

void journal_lags::refresh() {
  next_step_ = ctx_.now.steady + step_period;
  if (!replica_) return;
  refresh_own();
  refresh_instances();
}

void journal_lags::add(std::vector<journal_lag>& all, const journal_calls::cursor_map::value_type& stored) const {
  const auto [journal, consumer] = journal_calls::parts_of(stored.first);
  const wire::journal_cursor c{std::string(journal), stored.second.id, stored.second.ordinal, std::string(consumer)};
  if (auto lag = lag_of(c, *replica_)) all.push_back(std::move(*lag));
}

void journal_lags::refresh_own() {
  const auto& cursors = journals_.cursors();
  for (const auto& old : std::exchange(own_, {}))
    if (const auto it = cursors.find(journal_calls::place_of(old.journal, old.cursor.consumer).value_or(""));
        it != cursors.end())
      add(own_, *it);
  auto it = cursors.lower_bound(next_place_);
  for (std::size_t n = 0; it != cursors.end() && n < cursors_per_slice; ++it, ++n) add(own_, *it);
  next_place_ = it == cursors.end() ? "" : it->first;
  keep_worst(own_, max_own);
}

void journal_lags::refresh_instances() {
  const auto& clients = clients_in(replica_->machine());
  for (const auto& old : std::exchange(of_instances_, {}))
    if (const auto position = clients.position(old.instance, old.journal, old.cursor.consumer))
      add_instance_lag(of_instances_, old.instance, old.journal, old.cursor.consumer, *position, *replica_);
  auto it = clients.instances().lower_bound(next_instance_);
  for (std::size_t n = 0; it != clients.instances().end() && n < cursors_per_slice; ++it) {
    for (const auto& c : it->second.cursors)
      add_instance_lag(of_instances_, it->first, c.journal, c.consumer, c.position, *replica_);
    n += it->second.cursors.size();
  }
  next_instance_ = it == clients.instances().end() ? machine::instance_id() : it->first;
  keep_worst(of_instances_, max_of_instances);
}

std::vector<journal_lag> journal_lags::all_in(const std::string& journal) const {
  constexpr std::size_t max_listed = 20'000;
  std::vector<journal_lag> all;
  const auto& cursors = journals_.cursors();
  if (const auto it = cursors.find(journal); it != cursors.end()) add(all, *it);
  const auto prefix = journal + '/';
  for (auto it = cursors.lower_bound(prefix); it != cursors.end() && it->first.starts_with(prefix); ++it) add(all, *it);
  for (const auto& [id, instance] : clients_in(replica_->machine()).instances()) {
    for (const auto& c : instance.cursors)
      if (c.journal == journal) add_instance_lag(all, id, journal, c.consumer, c.position, *replica_);
    if (all.size() >= max_listed) break;
  }
  return all;
}

void journal_lags::add_own_conditions(wire::conditions& all) const {
  std::vector<const journal_lag*> at_risk;
  for (const auto& l : own_)
    if (is_at_risk(l)) at_risk.push_back(&l);
  if (!at_risk.empty()) all.push_back(condition_of("journal_lag", at_risk));
}

void journal_lags::add_instance_conditions(wire::conditions& all) const {
  std::vector<const journal_lag*> running, stopped;
  for (const auto& l : of_instances_)
    if (is_at_risk(l)) (l.is_stopped ? stopped : running).push_back(&l);
  if (!running.empty()) all.push_back(condition_of("instance_journal_lag", running));
  if (!stopped.empty()) all.push_back(condition_of("stopped_instance_lag", stopped));
}

}  // namespace coterie::engine
