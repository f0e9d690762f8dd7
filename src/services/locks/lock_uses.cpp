#include "services/locks/lock_uses.hpp"

#include <algorithm>

#include "machine/check.hpp"
#include "machine/types.hpp"

namespace coterie::engine {

namespace {

constexpr duration question_patience = 200ms;
constexpr std::size_t max_use_questions = 1'000;

/// Returns the labels of the callers that get the node's grant before it is passed on.
std::vector<std::string> next_labels_in(const lock_lines::line& l, const lock_callers& callers) {
  constexpr std::size_t max_label_bytes = 255;
  std::vector<std::string> labels;
  for (const auto& [order, call] : l.waiting) {
    if (!l.held || (l.wanted && order > l.wanted->before) || labels.size() == wire::max_listed_waiters) break;
    labels.emplace_back(machine::cut_text(callers.waiting().at(call).label, max_label_bytes));
  }
  return labels;
}

}  // namespace

void lock_uses::on_question(node_id from, const wire::lock_question& q) {
  if (questions_.size() >= max_use_questions) return;
  question mine{from, {q.id, {}}, {}, ctx_.now.steady + question_patience, q.last};
  for (const auto& asked : q.grants) {
    const auto it = lines_.find(asked.name);
    if (it == lines_.end() || !it->second.held || it->second.held->id != asked.grant) continue;
    if (q.last) grants_.end_with_owner(it);  // first: then a client that keeps it gives it to nobody else
    look(mine, it);
  }
  questions_.push_back(std::move(mine));
  if (questions_.back().missing.empty()) answer(questions_.size() - 1);
}

void lock_uses::look(question& q, lock_lines::iterator it) {
  const auto& [name, l] = *it;
  const auto& g = *l.held;
  if (!g.user) {
    const auto last = machine::fence_of(log_index(g.id.value), g.next == 0 ? 0 : g.next - 1);
    q.so_far.uses.push_back({name, last, false, g.used, {}, 0});
    return;
  }
  const auto& h = callers_.holding().at(g.user);
  if (h.keep && !h.gone)
    q.missing.emplace(g.user, question::ask{name, callers_.ask(g.user)});
  else
    q.so_far.uses.push_back({name, h.keep && q.last ? 0 : h.fence, true, h.since, h.label, 0});
}

// What a client did not say in time it uses, by whatever fence.
void lock_uses::answer(std::size_t i) {
  auto& q = questions_[i];
  const auto& holding = callers_.holding();
  for (const auto& [id, asked] : q.missing)
    if (const auto h = holding.find(id); h != holding.end())
      q.so_far.uses.push_back({asked.name, q.last ? 0 : h->second.fence, true, h->second.since, h->second.label, 0});
  // Beside those places that everybody sees in the replicated queue.
  for (auto& u : q.so_far.uses)
    if (const auto it = lines_.find(u.name); it != lines_.end()) {
      u.waiters = static_cast<std::uint32_t>(
          it->second.waiting.size() -
          std::ranges::count_if(it->second.queue, [](const auto& p) { return static_cast<bool>(p.seq); }));
      if (q.so_far.uses.size() == 1) u.next_labels = next_labels_in(it->second, callers_);
    }
  replies_.push_back({q.from, std::move(q.so_far)});
  questions_.erase(questions_.begin() + static_cast<std::ptrdiff_t>(i));
}

void lock_uses::on_told(const wire::lock_use& use) {
  const auto it = lines_.find(use.name);
  if (it == lines_.end() || !it->second.held || it->second.held->id != machine::grant_of(use.fence)) return;
  const auto user = it->second.held->user;
  const auto answered = callers_.on_told(user, use);
  for (std::size_t i = questions_.size(); i-- > 0;) {
    auto& q = questions_[i];
    const auto m = q.missing.find(user);
    if (m == q.missing.end() || m->second.number > answered) continue;
    q.missing.erase(m);
    q.so_far.uses.push_back(use);
    if (q.missing.empty()) answer(i);
  }
}

void lock_uses::tick() {
  while (!questions_.empty() && ctx_.now.steady >= questions_.front().until) answer(0);
}

}  // namespace coterie::engine
