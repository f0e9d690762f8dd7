#include "services/queues/queue_work.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "machine/check.hpp"
#include "services/queues/queue_rows.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

using machine::work_outcome;

queue_work::queue& queue_work::look_at(const std::string& name) {
  to_look_at_.insert(name);
  return queues_.try_emplace(name, ctx_).first->second;
}

void queue_work::look_at_all() {
  for (const auto& [name, q] : queues_) to_look_at_.insert(name);
}

wire::lock_renewed queue_work::deadline() const {
  const auto until = session_.validity();
  return {until.steady.time_since_epoch().count(), until.boot.time_since_epoch().count()};
}

// ---- what workers say ----------------------------------------------------------------------------------------------

void queue_work::add_worker(call_id id, const wire::work_queue& w) {
  const auto& max = ctx_.opt->limits;
  if (w.at_a_time == 0) return ctx_.refuse(id, errc::bad_argument, "a worker's concurrency must be at least 1");
  if (auto ok = machine::check(machine::queue_work{w.queue, w.at_a_time}, max); !ok) return ctx_.reply(id, ok.error());
  if (queues_.size() >= max.queues && !queues_.contains(w.queue))
    return ctx_.refuse(id, errc::limit,
                       fmt::format("this node already has workers for {} queues, which is the limit: stop the workers "
                                   "of a queue, or use another node",
                                   queues_.size()));
  auto& q = look_at(w.queue);
  if (auto ok = machine::check(machine::queue_work{w.queue, q.workers.places() + w.at_a_time}, max); !ok)
    return ctx_.refuse(id, ok.error().code, ok.error().message);  // temporary, because other workers may leave
  q.workers.add(id, w.at_a_time, w.window);
  queue_of_[id] = w.queue;
  ctx_.reply(id, wire::working{id.value}, false);
}

void queue_work::add_credit(call_id id, const wire::add_credit& c) {
  if (const auto it = queue_of_.find(call_id(c.worker)); it != queue_of_.end())
    look_at(it->second).workers.add_credit(it->first, c.message_bytes);
  ctx_.reply(id, wire::done{});
}

void queue_work::end_worker(call_id id, const wire::end_work& w) {
  if (const auto it = queue_of_.find(call_id(w.worker)); it != queue_of_.end()) {
    auto& workers = look_at(it->second).workers;
    if (workers.retire(it->first)) queue_of_.erase(it);
  }
  ctx_.reply(id, wire::done{});
}

void queue_work::end(call_id id, const wire::end_entry& e) {
  const auto fence = e.end.fence;
  const auto refuse = [&] {
    ctx_.refuse(id, errc::lock_lost,
                fmt::format("this node holds no entry of the queue {} with fencing token {}: the lease has expired, "
                            "and the entry may be delivered again",
                            e.queue, fence));
  };
  if (!queues_.contains(e.queue)) return refuse();
  auto& q = look_at(e.queue);
  if (const auto it = q.held.find(fence); it != q.held.end() && it->second.is == holding::stage::runs) {
    auto end = e.end;
    machine::fit_to_limits(end, ctx_.opt->limits);
    if (end.what == work_outcome::failed && (it->second.cut_off || q.workers.is_retired(fence)))
      end = {.what = work_outcome::handed_back};
    finish(e.queue, q, it->second, std::move(end));
    ctx_.reply(id, wire::done{});
  } else {
    refuse();
  }
  if (const auto over = q.workers.on_ended(fence, e.end.what)) queue_of_.erase(over);
}

void queue_work::finish(const std::string& name, queue& q, holding& h, machine::entry_end end) {
  clear_deadline(name, h);
  if (h.is == holding::stage::runs) --q.running;
  h.is = holding::stage::ended;
  end.id = h.card.id;
  end.fence = h.card.fence;
  q.ends.push_back(std::move(end));
}

void queue_work::tell_progress(call_id id, const wire::tell_progress& p) {
  if (const auto q = queues_.find(p.queue); q != queues_.end())
    if (const auto it = q->second.held.find(p.fence); it != q->second.held.end()) {
      it->second.progress = machine::cut_text(p.text, ctx_.opt->limits.message_bytes);
      it->second.has_new_progress = true;
    }
  ctx_.reply(id, wire::done{});
}

std::vector<wire::running_entry> queue_work::running(const std::string& name) const {
  std::vector<wire::running_entry> out;
  if (const auto q = queues_.find(name); q != queues_.end())
    for (const auto& [fence, h] : q->second.held)
      if (h.is == holding::stage::runs) out.push_back({h.card.id, h.card.attempt, h.began, h.progress});
  return out;
}

bool queue_work::cancel(call_id id) {
  const auto name = queue_of_.extract(id);
  if (!name) return false;
  auto& q = look_at(name.mapped());
  for (const auto fence : q.workers.remove(id))
    if (const auto it = q.held.find(fence); it != q.held.end()) keep_until_deadline(name.mapped(), it->second);
  return true;
}

/// Its worker was told of each renewal so far.
void queue_work::keep_until_deadline(const std::string& name, holding& h) {
  if (h.is != holding::stage::runs) return;
  clear_deadline(name, h);
  h.until = ctx_.opt->bug == planted_bug::eager_worker ? ctx_.now.steady : session_.validity().steady;
  deadlines_.emplace(h.until, name, h.card.fence);
}

void queue_work::clear_deadline(const std::string& name, holding& h) {
  if (h.until != never) deadlines_.erase({std::exchange(h.until, never), name, h.card.fence});
}

void queue_work::tick() {
  while (next_wake() <= ctx_.now.steady) {
    const auto [until, name, fence] = *deadlines_.begin();
    auto& q = look_at(name);
    auto& h = q.held.at(fence);
    if (q.workers.has(fence) && ctx_.end == end_wanted::none) {
      clear_deadline(name, h);
      ctx_.log(log_level::warn, fmt::format("the handler of entry {} of queue {} has outlasted the drain, and keeps "
                                            "its entry: wait for it, or stop its worker or this node",
                                            h.card.id, name));
      continue;
    }
    finish(name, q, h, {.what = h.cut_off ? work_outcome::handed_back : work_outcome::lost});
    q.workers.on_lost(fence);
  }
}

// ---- what the log says ---------------------------------------------------------------------------------------------

void queue_work::on_taken(const machine::entry_taken& t) {
  if (!session_.epoch() || t.card.session != session_.epoch()) return;
  auto& q = look_at(t.queue);
  if (q.held.try_emplace(t.card.fence, holding{.card = t.card, .text = t.text}).second) q.waiting.insert(t.card.fence);
}

// The entry stays with its handler until that returns, because the rest of its group must wait for it.
void queue_work::on_stopped(const machine::entry_stopped& s) {
  if (!session_.epoch() || s.session != session_.epoch()) return;
  auto& q = look_at(s.queue);
  const auto it = q.held.find(s.fence);
  if (it == q.held.end()) return;
  if (q.waiting.contains(s.fence) || q.workers.has(s.fence)) confirm_stop(s.queue, it->second.card);
  if (std::exchange(it->second.is_revoked, true)) return;
  if (q.waiting.erase(s.fence) != 0)
    finish(s.queue, q, it->second, {.what = work_outcome::handed_back});
  else if (it->second.is == holding::stage::runs && !it->second.cut_off)
    q.workers.ask_to_stop(s.fence);
}

void queue_work::confirm_stop(const std::string& name, const machine::entry_card& delivered) {
  const auto* stored = queues_in(replica_->machine()).find(name);
  const auto* card = stored != nullptr ? stored->find_active(delivered.id, delivered.fence) : nullptr;
  if (card != nullptr && card->details.unconfirmed_stop)
    outbox_.submit_quietly(machine::queue_confirm_stop{name, {card->id}, card->details.unconfirmed_stop});
}

void queue_work::on_installed(const machine::machine& m) {
  for (const auto& [name, stored] : queues_in(m).all()) {
    const auto* mine = stored.deliveries().find(session_.epoch());
    if (mine == nullptr) continue;
    auto& q = look_at(name);
    for (const auto id : mine->active) on_taken({name, *stored.lanes().find(id), stored.unsaved_text(id)});
    for (const auto& [fence, id] : mine->stopping) on_stopped({name, session_.epoch(), fence});
    // The state may include entries after the snapshot, for which on_taken() is yet to be called. It must skip these.
    for (const auto fence : mine->detached)
      if (const auto [it, is_new] = q.held.try_emplace(fence, holding{.card = {.fence = fence}}); is_new)
        finish(name, q, it->second, {.what = work_outcome::handed_back});
  }
  look_at_all();
}

void queue_work::on_read(const read_done& r) {
  const auto name = reads_.extract(r.id);
  if (!name) return;
  auto& q = look_at(name.mapped());
  // A text is missing if the disk has received a later state, or if a transaction has completed the entry.
  if (const auto missing = q.texts.on_read(r); !missing.empty())
    std::erase_if(q.waiting, [&](std::uint64_t fence) {
      auto& h = q.held.at(fence);
      const bool is_missing = std::ranges::binary_search(missing, h.card.id);
      if (is_missing) finish(name.mapped(), q, h, {.what = work_outcome::handed_back});
      return is_missing;
    });
}

void queue_work::on_answer(const outbox::answered& a) {
  const auto said = words_.extract(a.id);
  if (!said) return;
  auto& q = look_at(said.mapped().queue);
  for (const auto fence : said.mapped().ended) q.held.erase(fence);
  if (!said.mapped().ended.empty()) return;
  if (said.mapped().is_progress) return void(q.tells_progress = false);
  q.tells_places = false;
  if (a.what.code == errc::limit) refuse_workers(q, a.what);
}

/// The cluster has no room for their queue, so they have no entries.
void queue_work::refuse_workers(queue& q, const machine::answer& why) {
  for (const auto id : q.workers.calls()) {
    cancel(id);
    ctx_.refuse(id, why.code, why.text);
  }
}

void queue_work::on_renewed() {
  for (auto& [name, q] : queues_) q.workers.tell_renewal(deadline());
  look_at_all();
}

void queue_work::on_lapsed() {
  for (const auto& [id, said] : std::exchange(words_, {})) outbox_.abandon(id);
  deadlines_.clear();
  for (auto& [name, q] : queues_) {
    for (const auto& [fence, h] : std::exchange(q.held, {})) {
      if (h.is == holding::stage::runs && !h.cut_off && !h.is_revoked) q.workers.ask_to_stop(fence);
      q.workers.on_lost(fence);
    }
    q.waiting.clear();
    q.ends.clear();
    q.running = 0;
    q.tells_places = q.tells_progress = false;
  }
  look_at_all();
}

// ---- at the end of a round -----------------------------------------------------------------------------------------

void queue_work::settle() {
  if (to_look_at_.empty()) return;
  for (const auto& name : std::exchange(to_look_at_, {})) {
    const auto it = queues_.find(name);
    auto& q = it->second;
    begin_waiting(name, q);
    tell_places(name, q);  // first: who hands back is not to get the same again
    tell_ends(name, q);
    if (q.workers.empty() && q.held.empty() && !q.tells_places && !q.texts.is_reading()) queues_.erase(it);
  }
}

void queue_work::begin_waiting(const std::string& name, queue& q) {
  std::vector<const machine::entry_card*> unread;
  bool is_paused = false;
  std::erase_if(q.waiting, [&](std::uint64_t fence) {
    auto& h = q.held.at(fence);
    if (!closed_) {
      is_paused = is_paused || q.workers.waits_for_credit();
      if (is_paused) return false;
      if (auto text = h.text ? std::nullopt : q.texts.take(h.card.id))
        h.text = std::make_shared<const machine::entry_text>(std::move(*text));
      if (!h.text) unread.push_back(&h.card);
      if (!h.text || !session_.valid()) return false;
      const auto [raw_ns, boot_ns] = deadline();
      if (q.workers.give({entry_of(h.card, *std::exchange(h.text, nullptr)), session_.epoch(), raw_ns, boot_ns})) {
        h.is = holding::stage::runs;
        ++q.running;
        h.began = ctx_.now.wall;
        return true;
      }
    }
    finish(name, q, h, {.what = work_outcome::handed_back});
    return true;
  });
  if (is_paused) unload_waiting(q);
  for (const auto number : q.texts.fetch(ctx_, *this, name, std::move(unread))) reads_[number] = name;
}

/// Entries that wait for a slow worker keep only a few messages in memory. The others are read from disk again.
void queue_work::unload_waiting(queue& q) {
  constexpr std::size_t max_kept = 4u << 20;
  std::size_t total = 0;
  for (const auto fence : q.waiting) {
    auto& text = q.held.at(fence).text;
    if (text) total += text->message.size();
    if (total > max_kept) text.reset();
  }
  if (total > max_kept) replica_->save_state();
}

void queue_work::tell_ends(const std::string& name, queue& q) {
  constexpr std::size_t command_bytes = 1u << 20;
  for (auto next = q.ends.begin(); next != q.ends.end();) {
    word said{name};
    const auto first = next;
    for (std::size_t size = 0; next != q.ends.end() && size < command_bytes; size += bytes_of(*next++))
      said.ended.push_back(next->fence);
    machine::queue_end command{name, {std::make_move_iterator(first), std::make_move_iterator(next)}};
    words_[outbox_.submit_in_any_case(this, std::move(command))] = std::move(said);
  }
  q.ends.clear();
}

void queue_work::chore() {
  look_at_all();
  for (auto& [name, q] : queues_)
    if (q.running != 0 && !q.tells_progress) replicate_progress(name, q);
}

void queue_work::replicate_progress(const std::string& name, queue& q) {
  machine::queue_progress command{name};
  for (auto& [fence, h] : q.held)
    if (std::exchange(h.has_new_progress, false) && h.is == holding::stage::runs)
      command.reports.push_back({h.card.id, fence, h.progress});
  if (command.reports.empty()) return;
  q.tells_progress = true;
  words_[outbox_.submit_in_any_case(this, std::move(command))] = {.queue = name, .is_progress = true};
}

void queue_work::tell_places(const std::string& name, queue& q) {
  if (q.tells_places || !session_.epoch()) return;
  std::uint32_t told = 0;
  if (const auto* known = queues_in(replica_->machine()).find(name))
    if (const auto it = known->record().workers.find(session_.epoch()); it != known->record().workers.end())
      told = it->second.places;
  const auto wanted = closed_ ? 0 : q.workers.places_for_log(q.running);
  const auto places = static_cast<std::uint32_t>(std::min(wanted, ctx_.opt->limits.queue_places));
  if (places == told) return;
  q.tells_places = true;
  words_[outbox_.submit_in_any_case(this, machine::queue_work{name, places})] = {name};
}

// ---- stopping and passivation --------------------------------------------------------------------------------------

void queue_work::close() {
  closed_ = true;
  look_at_all();
}

void queue_work::open() {
  closed_ = false;
  look_at_all();
}

void queue_work::ask_to_stop() {
  for (auto& [name, q] : queues_)
    for (auto& [fence, h] : q.held) {
      if (h.is != holding::stage::runs || !q.workers.has(fence)) continue;
      if (!std::exchange(h.cut_off, true) && !h.is_revoked) q.workers.ask_to_stop(fence);
      keep_until_deadline(name, h);
    }
}

pending_work queue_work::pending(bool is_passivation) const {
  pending_work work;
  for (const auto& [name, q] : queues_)
    for (const auto& [fence, h] : q.held) {
      if (is_passivation && h.is == holding::stage::runs && h.cut_off && h.until == never) continue;
      work.unreported = true;
      if (h.is == holding::stage::runs) return {.leased = true, .unreported = true};
    }
  return work;
}

}  // namespace coterie::engine
