#include "node/overview.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "base/sort.hpp"
#include "services/clients/client_lists.hpp"
#include "services/clients/clients.hpp"
#include "services/jobs/job_lists.hpp"
#include "services/journals/journals.hpp"
#include "services/locks/lock_lists.hpp"
#include "services/locks/locks.hpp"
#include "services/queues/queue_rows.hpp"
#include "services/queues/queues.hpp"
#include "services/tokens/token_expiry.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_shown = 200;  // of each list
constexpr std::size_t max_runs = 300;   // that have finished
constexpr std::size_t max_contended = 1'000;
constexpr std::size_t max_events = 100;
constexpr std::size_t max_asked = 64;  // nodes at once; the others have their turn the next time
constexpr duration ask_period = 1s;    // however many look
constexpr duration report_patience = 60s;

std::uint64_t ms_between(instant then, instant now) {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now - then).count());
}

void add_cursor(wire::journal_info& to, wire::node_cursor c) {
  (c.consumer.empty() && c.instance.empty() ? to.cursors : to.consumers).push_back(std::move(c));
}

// Prometheus misses the first increase of a series that does not start at zero. Empty histograms are therefore
// included, unless there are so many queues that they would bloat every scrape.
wire::latencies latencies_of(const context& ctx, const std::optional<replica>& r) {
  constexpr std::size_t few_queues = 100;
  wire::latencies out{.commit = ctx.commit_latency, .lock_wait = ctx.lock_wait};
  if (!r) return out;
  const auto& all = queues_in(r->machine()).all();
  for (const auto& [name, q] : all)
    if (all.size() <= few_queues || !q.wait_time().empty() || !q.handler_time().empty())
      out.queues.push_back({name, q.wait_time(), q.handler_time()});
  return out;
}
}  // namespace

void overview::get(call_id id, const std::optional<replica>& r) {
  ask_others();
  reports_[ctx_.self] = {ctx_.now.steady, own()};
  wire::services_info out;
  out.now = ctx_.now.wall;
  if (r) {
    add_jobs(out, r->machine());
    add_locks(out, r->machine());
    add_journals(out, *r);
    for (const auto& [name, q] : queues_in(r->machine()).all()) out.queues.push_back(described(q, *r));
    out.clients = clients_in(r->machine()).all().size();
    out.oldest_clients = page_of_clients({.max = max_shown}, r->machine(), all_.names).clients;
    out.tokens = token_expiries(r->machine(), ctx_.now.wall);
  }
  out.measured = std::make_shared<wire::latencies>(latencies_of(ctx_, r));
  add_caches(out);
  add_report_ages(out);
  out.events = all_.events.last(max_events);
  ctx_.reply(id, std::move(out));
}

void overview::get_cursors(call_id id, const std::string& journal, const replica& r) {
  if (const auto ok = machine::check_journal(journal); !ok) return ctx_.reply(id, ok.error());
  ask_others();
  reports_[ctx_.self] = {ctx_.now.steady, {}};  // all_in() has this node's cursors.
  wire::services_info out;
  out.now = ctx_.now.wall;
  if (const auto* j = journals_in(r.machine()).find(journal)) {
    out.journals = 1;
    auto& info = out.first_journals.emplace_back(wire::journal_info{journal, j->count, j->last, {}});
    for (auto& lag : all_.lags.all_in(journal)) {
      if (lag.cursor.instance.empty()) lag.cursor.node = all_.names.of(ctx_.self);
      add_cursor(info, std::move(lag.cursor));
    }
    for (auto& lag : reported_lags(r))
      if (lag.journal == journal) add_cursor(info, std::move(lag.cursor));
  }
  add_report_ages(out);
  ctx_.reply(id, std::move(out));
}

void overview::add_report_ages(wire::services_info& out) const {
  for (const auto& [who, h] : reports_) out.heard[all_.names.of(who)] = ms_between(h.at, ctx_.now.steady);
}

void overview::ask_others() {
  const auto now = ctx_.now.steady;
  if (asked_ != instant::min() && now - asked_ < ask_period) return;
  asked_ = now;
  std::erase_if(reports_, [&](const auto& r) { return now - r.second.at >= report_patience; });
  std::vector<node_id> others;
  for (const auto& m : all_.members.members())
    if (m.info.id != ctx_.self && m.state == swim::member_state::alive) others.push_back(m.info.id);
  sort_by(others);
  std::rotate(others.begin(), std::ranges::upper_bound(others, last_asked_), others.end());
  if (others.size() > max_asked) others.resize(max_asked);
  for (const auto id : others) all_.links.send(last_asked_ = id, wire::services_question{});
}

wire::services_report overview::own() {
  all_.lags.refresh();
  wire::services_report r{{}, all_.bus.caches(max_shown)};
  for (const auto& l : all_.lags.own())
    (l.cursor.consumer.empty() ? r.cursors : r.consumers)
        .push_back({l.journal, l.cursor.id, l.ordinal, l.cursor.consumer});
  return r;
}

void overview::on_question(node_id from) { all_.links.send(from, own()); }

void overview::on_report(node_id from, wire::services_report r) {
  if (all_.members.find(from) == nullptr) return;
  r.cursors.resize(std::min(r.cursors.size(), journal_lags::max_own));
  r.consumers.resize(std::min(r.consumers.size(), journal_lags::max_own - r.cursors.size()));
  r.caches.resize(std::min(r.caches.size(), max_shown));
  reports_[from] = {ctx_.now.steady, std::move(r)};
}

void overview::on_happening(const machine::happening& h) {
  if (const auto* f = get_if<machine::run_finished>(&h)) {
    runs_.push_back(f->run);
    runs_.back().message.clear();
    if (runs_.size() > max_runs) runs_.pop_front();
  } else if (const auto* w = get_if<machine::lock_waited>(&h)) {
    contended_.insert(w->name);
    if (contended_.size() > max_contended) contended_.erase(contended_.begin());
  }
}

// What runs now first, then what is due next. Parameters can be large, so the overview omits them.
void overview::add_jobs(wire::services_info& out, const machine::machine& m) const {
  out.jobs = jobs_in(m).all().size();
  for (const auto* j : jobs_in(m).soonest(max_shown)) {
    out.next_jobs.push_back(described(*j, all_.names, m, ctx_.now.wall));
    out.next_jobs.back().job.config.params.clear();
  }
  for (auto r = runs_.rbegin(); r != runs_.rend(); ++r)
    out.last_runs.push_back({*r, r->node ? all_.names.of(r->node) : ""});
}

void overview::add_locks(wire::services_info& out, const machine::machine& m) {
  const auto& all = locks_in(m).all();
  out.locks = all.size();
  std::vector<const machine::lock_record*> shown;
  std::erase_if(contended_, [&](const auto& name) {
    const auto l = all.find(name);
    const bool waits = l != all.end() && !l->second.waiters.empty();
    if (waits) shown.push_back(&l->second);
    return !waits;
  });
  sort_by(shown, [](const auto* l) { return l->waiters.size(); }, std::greater());
  for (auto l = all.begin(); l != all.end() && shown.size() < max_shown; ++l)
    if (!contended_.contains(l->first)) shown.push_back(&l->second);
  shown.resize(std::min(shown.size(), max_shown));
  for (const auto* l : shown) out.top_locks.push_back(described(*l, all_.names, m));
}

std::vector<journal_lag> overview::reported_lags(const replica& r) const {
  std::vector<journal_lag> all;
  for (const auto& [who, h] : reports_) {
    const auto node = all_.names.of(who);
    for (const auto* list : {&h.said.cursors, &h.said.consumers})
      for (const auto& c : *list)
        if (auto lag = lag_of(c, r)) all.emplace_back(std::move(*lag)).cursor.node = node;
  }
  return all;
}

// The journals with the worst lag are chosen first, and the others by name.
void overview::add_journals(wire::services_info& out, const replica& r) const {
  const auto& journals = journals_in(r.machine());
  auto lags = reported_lags(r);
  std::ranges::copy(all_.lags.of_instances(), std::back_inserter(lags));
  std::vector<const journal_lag*> behind;
  for (const auto& lag : lags)
    if (lag.cursor.behind != 0 || lag.cursor.has_gap) behind.push_back(&lag);
  sort_by(behind, &journal_lag::retention_used, std::greater());
  std::map<std::string_view, wire::journal_info> shown;
  const auto show = [&](const machine::journal_record& j) {
    shown.try_emplace(j.name, wire::journal_info{j.name, j.count, j.last, {}});
  };
  for (auto it = behind.begin(); it != behind.end() && shown.size() < max_shown; ++it)
    show(*journals.find((*it)->journal));
  for (auto it = journals.all().begin(); it != journals.all().end() && shown.size() < max_shown; ++it) show(it->second);
  for (auto& lag : lags)
    if (const auto j = shown.find(lag.journal); j != shown.end()) add_cursor(j->second, std::move(lag.cursor));
  out.journals = journals.all().size();
  for (auto& [name, info] : shown) out.first_journals.push_back(std::move(info));
}

void overview::add_caches(wire::services_info& out) const {
  std::map<std::string_view, std::vector<wire::node_cache>> all;
  for (const auto& [who, h] : reports_)
    for (const auto& c : h.said.caches) all[c.name].push_back({all_.names.of(who), c});
  out.caches = all.size();
  for (auto& [name, nodes] : all) {
    if (out.first_caches.size() + nodes.size() > max_shown * 5) break;
    std::ranges::move(nodes, std::back_inserter(out.first_caches));
  }
}

}  // namespace coterie::engine
