#include "services/clients/client_polls.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/limit_kind.hpp"
#include "base/sort.hpp"
#include "services/clients/client_states.hpp"
#include "services/clients/clients.hpp"
#include "services/jobs/jobs.hpp"
#include "services/queues/queue_rows.hpp"
#include "services/queues/queues.hpp"
#include "wire/request.hpp"

namespace coterie::engine {

namespace {
constexpr wire::milliseconds longest_poll = 30s;
// A poll may come from a node that was ahead of this one.
constexpr duration catch_up_period = 5ms, catch_up_patience = 500ms;
constexpr int polls_per_turn = 256, reads_per_poll = 32;
}  // namespace

void client_polls::begin(call_id id, const machine::client_header& header, wire::client_poll request) {
  if (polls_.size() >= ctx_.opt->limits.clients)
    return ctx_.refuse(id, errc::limit, "too many polls are open on this node: use another node");
  std::ranges::sort(request.known);
  const auto until = ctx_.now.steady + std::clamp(request.wait, wire::milliseconds(0), longest_poll);
  by_session_.emplace(header.session, id);
  set_timer(id, polls_.emplace(id, poll{header, std::move(request), until}).first->second, ctx_.now.steady);
}

void client_polls::set_timer(call_id id, poll& p, instant at) {
  timers_.erase({p.timer, id});
  p.timer = at;
  if (at != never) timers_.emplace(at, id);
}

bool client_polls::cancel(call_id id) {
  const auto gone = polls_.extract(id);
  if (!gone) return false;
  set_timer(id, gone.mapped(), never);
  by_session_.erase({gone.mapped().header.session, id});
  return true;
}

void client_polls::finish(call_id id, wire::response response) {
  cancel(id);
  ctx_.reply(id, std::move(response));
}

// ---- changes -------------------------------------------------------------------------------------------------------

void client_polls::wake(session_epoch epoch) {
  if (clients_in(replica_->machine()).find(epoch) != nullptr)
    changed_[epoch] = replica_->core().applied();
  else
    changed_.erase(epoch);
  for (auto it = by_session_.lower_bound({epoch, {}}); it != by_session_.end() && it->first == epoch; ++it) {
    auto& p = polls_.at(it->second);
    set_timer(it->second, p, std::min(p.timer, ctx_.now.steady));
  }
}

void client_polls::on_applied(const machine::applied& a) {
  if (clients_in(replica_->machine()).all().empty() && changed_.empty() && polls_.empty()) return;
  for (const auto& h : a.happened) {
    // The response to an acquire reports an immediate grant.
    if (const auto* x = get_if<machine::lock_granted>(&h);
        x != nullptr && a.result.value != machine::fence_of(x->holder))
      wake(x->holder.session);
    if (const auto* x = get_if<machine::lock_broken>(&h)) wake(x->holder.session);
    if (const auto* x = get_if<machine::entry_taken>(&h)) wake(x->card.session);
    if (const auto* x = get_if<machine::entry_stopped>(&h)) wake(x->session);
    if (const auto* x = get_if<machine::run_claimed>(&h)) wake(x->run.session);
    if (const auto* x = get_if<machine::run_cancelled>(&h)) wake(x->run.session);
    if (const auto* x = get_if<machine::client_changed>(&h)) wake(x->epoch);
  }
}

void client_polls::on_installed() {
  changed_.clear();
  unknown_until_ = replica_->core().applied();
  for (auto& [id, p] : polls_) set_timer(id, p, ctx_.now.steady);
}

bool client_polls::has_news(const poll& p) const {
  const auto changed = changed_.find(p.header.session);
  return p.request.after < std::min(unknown_until_, replica_->core().applied()) ||
         (changed != changed_.end() && p.request.after < changed->second);
}

// ---- responses -----------------------------------------------------------------------------------------------------

void client_polls::respond() {
  for (int i = 0; i < polls_per_turn && next_wake() <= ctx_.now.steady; ++i) {
    const auto id = timers_.begin()->second;
    auto& p = polls_.at(id);
    set_timer(id, p, never);
    if (!p.disk.is_reading()) serve(id, p);
  }
}

client_polls::selection client_polls::select(const poll& p) const {
  const auto& m = replica_->machine();
  selection out;
  const auto is_new = [&](wire::delivery_id id) {
    if (!std::ranges::binary_search(p.request.known, id)) return true;
    out.still_known.push_back(id);
    return false;
  };
  for (const auto* run : jobs_in(m).running_in(p.header.session)) {
    if (!is_new({0, run->fence}) || out.size >= wire::largest_item) continue;
    out.runs.push_back(run);
    out.size += wire::response_size(jobs_in(m).find_with_runs(run->job)->config.params);
  }
  for (const auto& [name, q] : queues_in(m).all()) {
    const auto* has = q.deliveries().find(p.header.session);
    if (has == nullptr) continue;
    for (const auto id : has->active)
      if (const auto* card = q.lanes().find(id); is_new({id, card->fence})) out.entries.emplace_back(&q, card);
    std::vector<machine::entry_end> missed;
    // A poll that was sent before the detachment may have been overtaken by one that delivered the entry.
    for (const auto fence : has->detached)
      if (const auto& d = q.record().detached.at(fence); is_new({d.id, fence}) && p.request.after >= d.since)
        missed.push_back({d.id, fence, machine::work_outcome::handed_back});
    if (!missed.empty()) out.missed.push_back({name, std::move(missed)});
  }
  sort_by(out.entries, [](const auto& e) { return e.second->fence; });
  std::size_t count = 0;
  for (; count < out.entries.size() && out.size < wire::largest_item; ++count)
    out.size += wire::item_overhead + out.entries[count].second->size;
  out.entries.resize(count);
  return out;
}

bool client_polls::load(call_id id, poll& p, const selection& work) {
  const machine::queue* unread_in = nullptr;
  std::vector<const machine::entry_card*> unread;
  for (const auto& [q, card] : work.entries) {
    if (p.loaded.contains(card->id)) continue;
    if (const auto unsaved = q->unsaved_text(card->id)) {
      p.loaded.emplace(card->id, *unsaved);
    } else if (auto stored = p.disk.take(card->id)) {
      p.loaded.emplace(card->id, std::move(*stored));
    } else if (unread_in == nullptr || unread_in == q) {
      unread_in = q;
      unread.push_back(card);
    }
  }
  if (unread_in == nullptr || ++p.reads > reads_per_poll) return true;
  for (const auto number : p.disk.fetch(ctx_, *this, unread_in->record().name, std::move(unread))) reads_[number] = id;
  return false;
}

void client_polls::on_read(const read_done& r) {
  const auto call = reads_.extract(r.id);
  if (!call) return;
  const auto it = polls_.find(call.mapped());
  if (it == polls_.end()) return;
  // An entry is missing while the state is being saved or replaced.
  const bool is_missing = !it->second.disk.on_read(r).empty();
  set_timer(it->first, it->second, ctx_.now.steady + (is_missing ? catch_up_period : duration::zero()));
}

// A poll that has seen a handler timeout proves that the client was alive after it. If a command fails, the next poll
// repeats it.
void client_polls::confirm_stops(const poll& p) {
  for (const auto& [name, q] : queues_in(replica_->machine()).all()) {
    const auto* has = q.deliveries().find(p.header.session);
    if (has == nullptr || has->stopping.empty()) continue;
    machine::queue_confirm_stop confirmation{name, {}, p.request.after};
    for (const auto& [fence, id] : has->stopping)
      if (q.find_active(id, fence) != nullptr && q.awaits_confirmation(id, p.request.after))
        confirmation.ids.push_back(id);
    if (!confirmation.ids.empty())
      std::ignore = outbox_.submit(nullptr, std::move(confirmation), ctx_.now.steady + ctx_.opt->call_timeout);
  }
}

void client_polls::serve(call_id id, poll& p) {
  const auto now = ctx_.now.steady;
  const auto standing = standing_of(p.header, *replica_);
  if (standing == client_standing::gone) return finish(id, wire::client_gone{});
  if (standing == client_standing::unknown || replica_->core().applied() < p.request.after) {
    if (now < p.until + catch_up_patience) return set_timer(id, p, now + catch_up_period);
    return finish(id, failure{errc::unavailable, "this node is behind the rest of the cluster: use another node"});
  }
  if (!std::exchange(p.has_confirmed_stops, true)) confirm_stops(p);
  auto work = select(p);
  if (work.size == 0 && !has_news(p)) {
    if (now < p.until) return set_timer(id, p, p.until);
    if (!outbox::quorum_contact(&*replica_, now))
      return finish(id, failure{errc::no_quorum, "no contact with a majority of the voters: use another node"});
  }
  if (p.request.max_bytes != 0 && work.size > p.request.max_bytes)
    return finish(id, limit_failure(limit_kind::response_too_large, "the deliveries exceed the response size limit"));
  if (!load(id, p, work)) return;
  // The client will never report these, so they would occupy its slots forever. If this fails, the next poll repeats
  // it.
  for (auto& ends : work.missed) std::ignore = outbox_.submit(nullptr, std::move(ends), now + ctx_.opt->call_timeout);

  auto state = state_of(p.header.session, *replica_);
  state.deliveries = std::move(work.still_known);
  for (const auto* run : work.runs) {
    const auto& config = jobs_in(replica_->machine()).find_with_runs(run->job)->config;
    state.deliveries.push_back({0, run->fence});
    // The run of a removed job must not start with its successor's parameters. A client requeues a run without a
    // runner.
    if (run->removed)
      state.runs.push_back({"", *run, {}});
    else
      state.runs.push_back({config.runner, *run, config.params});
  }
  for (const auto& [q, card] : work.entries) {
    auto text = p.loaded.extract(card->id);
    if (!text) continue;
    state.deliveries.push_back({card->id, card->fence});
    state.entries.push_back({q->record().name, entry_of(*card, std::move(text.mapped()))});
  }
  finish(id, std::move(state));
}

}  // namespace coterie::engine
