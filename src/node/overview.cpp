#include "node/overview.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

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
    add_journals(out, r->machine());
    for (const auto& [name, q] : queues_in(r->machine()).all()) out.queues.push_back(described(q, *r));
    out.clients = clients_in(r->machine()).all().size();
    out.oldest_clients = page_of_clients({.max = max_shown}, r->machine(), all_.names).clients;
    out.tokens = token_expiries(r->machine(), ctx_.now.wall);
  }
  out.measured = std::make_shared<wire::latencies>(latencies_of(ctx_, r));
  add_caches(out);
  for (const auto& [who, h] : reports_) out.heard[all_.names.of(who)] = ms_between(h.at, ctx_.now.steady);
  out.events = all_.events.last(max_events);
  ctx_.reply(id, std::move(out));
}

void overview::ask_others() {
  const auto now = ctx_.now.steady;
  if (asked_ != instant::min() && now - asked_ < ask_period) return;
  asked_ = now;
  std::erase_if(reports_, [&](const auto& r) { return now - r.second.at >= report_patience; });
  std::vector<node_id> others;
  for (const auto& m : all_.members.members())
    if (m.info.id != ctx_.self && m.state == swim::member_state::alive) others.push_back(m.info.id);
  std::ranges::sort(others);
  std::rotate(others.begin(), std::ranges::upper_bound(others, last_asked_), others.end());
  if (others.size() > max_asked) others.resize(max_asked);
  for (const auto id : others) all_.links.send(last_asked_ = id, wire::services_question{});
}

wire::services_report overview::own() const { return {all_.journals.cursors(max_shown), all_.bus.caches(max_shown)}; }

void overview::on_question(node_id from) { all_.links.send(from, own()); }

void overview::on_report(node_id from, wire::services_report r) {
  if (all_.members.find(from) == nullptr) return;
  r.cursors.resize(std::min(r.cursors.size(), max_shown));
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

// What runs now first, then what is due next. Parameters are for runners, not for onlookers.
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
  std::ranges::stable_sort(shown, std::greater(), [](const auto* l) { return l->waiters.size(); });
  for (auto l = all.begin(); l != all.end() && shown.size() < max_shown; ++l)
    if (!contended_.contains(l->first)) shown.push_back(&l->second);
  shown.resize(std::min(shown.size(), max_shown));
  for (const auto* l : shown) out.top_locks.push_back(described(*l, all_.names, m));
}

void overview::add_journals(wire::services_info& out, const machine::machine& m) const {
  out.journals = journals_in(m).all().size();
  std::map<std::string_view, wire::journal_info*> shown;
  out.first_journals.reserve(max_shown);
  for (const auto& [name, j] : journals_in(m).all()) {
    if (out.first_journals.size() == max_shown) break;
    shown[name] = &out.first_journals.emplace_back(wire::journal_info{name, j.count, j.last, {}});
  }
  for (const auto& [who, h] : reports_)
    for (const auto& c : h.said.cursors) {
      const auto j = shown.find(c.journal);
      if (j == shown.end()) continue;
      // The cursor may stem from an earlier journal of this name.
      const auto& record = journals_in(m).all().find(c.journal)->second;
      const auto lag = record.total - std::clamp(c.ordinal, record.origin, record.total);
      j->second->cursors.push_back({all_.names.of(who), c.id, lag});
    }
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
