#include "engine/services/queues/queue_work.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "engine/services/queues/queue_rows.hpp"
#include "machine/check.hpp"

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
    const auto& max = ctx_.opt->limits;
    machine::entry_end end{.what = e.end.what, .error = machine::cut_text(e.end.error, max.error_bytes)};
    if (e.end.pause) end.pause = std::clamp(*e.end.pause, machine::milliseconds(0), max.queue_span_max);
    if (end.what == work_outcome::failed && (it->second.cut_off || q.workers.is_retired(fence)))
      end = {.what = work_outcome::handed_back};
    finish(e.queue, q, it->second, std::move(end));
    ctx_.reply(id, wire::done{});
  } else {
    refuse();
  }
  if (const auto over = q.workers.on_ended(fence)) queue_of_.erase(over);
}

void queue_work::finish(const std::string& name, queue& q, holding& h, machine::entry_end end) {
  if (h.until != never) deadlines_.erase({h.until, name, h.card.fence});
  if (h.is == holding::stage::runs) --q.running;
  h.is = holding::stage::ended;
  end.id = h.card.id;
  end.fence = h.card.fence;
  q.ends.push_back(std::move(end));
}

void queue_work::tell_progress(call_id id, const wire::tell_progress& p) {
  if (const auto q = queues_.find(p.queue); q != queues_.end())
    if (const auto it = q->second.held.find(p.fence); it != q->second.held.end())
      it->second.progress = machine::cut_text(p.text, ctx_.opt->limits.message_bytes);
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
  if (h.is != holding::stage::runs || h.until != never) return;
  h.until = ctx_.opt->bug == planted_bug::eager_worker ? ctx_.now.steady : session_.validity().steady;
  deadlines_.emplace(h.until, name, h.card.fence);
}

void queue_work::tick() {
  while (next_wake() <= ctx_.now.steady) {
    const auto [until, name, fence] = *deadlines_.begin();
    auto& q = look_at(name);
    auto& h = q.held.at(fence);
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

void queue_work::on_installed(const machine::machine& m) {
  for (const auto& [name, q] : m.queues().all())
    if (const auto mine = q.taken().find(session_.epoch()); mine != q.taken().end())
      for (const auto id : mine->second) on_taken({name, *q.lanes().find(id), q.unsaved_text(id)});
  look_at_all();
}

bool queue_work::on_read(const read_done& r) {
  const auto name = reads_.extract(r.id);
  if (!name) return false;
  auto& q = look_at(name.mapped());
  // Only a disk that has received a later state lacks one.
  if (const auto missing = q.texts.on_read(r))
    std::erase_if(q.waiting, [&](std::uint64_t fence) {
      auto& h = q.held.at(fence);
      if (h.card.id == missing) finish(name.mapped(), q, h, {.what = work_outcome::handed_back});
      return h.card.id == missing;
    });
  return true;
}

bool queue_work::on_answer(const outbox::answered& a) {
  const auto said = words_.extract(a.id);
  if (!said) return false;
  auto& q = look_at(said.mapped().queue);
  for (const auto fence : said.mapped().ended) q.held.erase(fence);
  if (!said.mapped().ended.empty()) return true;
  q.tells_places = false;
  if (a.what.code == errc::limit) refuse_workers(q, a.what);
  return true;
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
      if (h.is == holding::stage::runs && !h.cut_off) q.workers.ask_to_stop(fence);
      q.workers.on_lost(fence);
    }
    q.waiting.clear();
    q.ends.clear();
    q.running = 0;
    q.tells_places = false;
  }
  look_at_all();
}

// ---- at the end of a round -----------------------------------------------------------------------------------------

void queue_work::settle() {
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
  std::uint64_t unread = 0;  // the one that was taken first
  bool is_paused = false;
  std::erase_if(q.waiting, [&](std::uint64_t fence) {
    auto& h = q.held.at(fence);
    if (!closed_) {
      is_paused = is_paused || q.workers.waits_for_credit();
      if (is_paused) return false;
      if (auto text = h.text ? std::nullopt : q.texts.take(h.card.id))
        h.text = std::make_shared<const machine::entry_text>(std::move(*text));
      if (!h.text && unread == 0) unread = h.card.id;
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
  if (unread == 0) return;
  if (const auto number = q.texts.fetch(ctx_, name, unread)) reads_[number] = name;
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
  if (q.ends.empty()) return;
  word said{name};
  said.ended.reserve(q.ends.size());
  for (const auto& e : q.ends) said.ended.push_back(e.fence);
  words_[outbox_.submit_in_any_case(machine::queue_end{name, std::exchange(q.ends, {})})] = std::move(said);
}

void queue_work::tell_places(const std::string& name, queue& q) {
  if (q.tells_places || !session_.epoch() || replica_->machine().globals().level < machine::queue_level(name)) return;
  std::uint32_t told = 0;
  if (const auto* known = replica_->machine().queues().find(name))
    if (const auto it = known->record().workers.find(session_.epoch()); it != known->record().workers.end())
      told = it->second.places;
  const auto wanted = closed_ ? 0 : q.workers.places_for_log(q.running);
  const auto places = static_cast<std::uint32_t>(std::min(wanted, ctx_.opt->limits.queue_places));
  if (places == told) return;
  q.tells_places = true;
  words_[outbox_.submit_in_any_case(machine::queue_work{name, places})] = {name};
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
      if (h.is != holding::stage::runs || h.until != never) continue;
      h.cut_off = true;
      q.workers.ask_to_stop(fence);
      keep_until_deadline(name, h);
    }
}

bool queue_work::any_runs() const {
  return std::ranges::any_of(queues_, [](const auto& q) { return q.second.running != 0; });
}

bool queue_work::idle() const {
  return std::ranges::all_of(queues_, [](const auto& q) { return q.second.held.empty(); });
}

}  // namespace coterie::engine
