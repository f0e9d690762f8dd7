#include "services/locks/lock_uses.hpp"

#include <algorithm>

#include "machine/check.hpp"
#include "machine/types.hpp"

namespace coterie::engine {

namespace {

constexpr duration client_report_timeout = 200ms;
constexpr std::size_t max_use_questions = 1'000;

/// Returns the labels of the waiters that get the node's grant before it is passed on.
std::vector<std::string> next_labels_in(const lock_queue& q) {
  constexpr std::size_t max_label_bytes = 255;
  std::vector<std::string> labels;
  for (const auto& [at, w] : q.waiters()) {
    if (q.granted() == nullptr || at > q.granted()->last || labels.size() == wire::max_listed_waiters) break;
    labels.emplace_back(machine::cut_text(w.label, max_label_bytes));
  }
  return labels;
}

}  // namespace

const lock_queue* lock_uses::find(const std::string& name, grant_id id) const {
  const auto* q = locks_.find(name);
  return q != nullptr && q->has_grant(id) ? q : nullptr;
}

void lock_uses::on_question(node_id from, const wire::lock_question& asked) {
  if (questions_.size() >= max_use_questions) return;
  question open{from, {asked.id, {}}, {}, ctx_.now.steady + client_report_timeout, asked.last};
  for (const auto& [name, grant] : asked.grants) {
    const auto* q = find(name, grant);
    if (q == nullptr) continue;
    // The recall must precede the question, so that the client starts no further use after its report.
    if (asked.last) locks_.retire(name);
    if (q->granted()->client == lock_queue::caching::none)
      open.reply.uses.push_back(describe(name, *q, asked.last));
    else
      open.missing.emplace(q->holder(), awaited_report{name, locks_.ask_client(name)});
  }
  questions_.push_back(std::move(open));
  if (questions_.back().missing.empty()) finish(questions_.size() - 1);
  if (!asked.last) return;
  for (const auto& [name, grant] : asked.grants)
    if (const auto* q = find(name, grant); q != nullptr && !q->holder()) locks_.return_if_unused(name);
}

// Describes a grant without a report from its client. The fencing token 0 means that the last one is unknown.
wire::lock_use lock_uses::describe(const std::string& name, const lock_queue& q, bool retires) const {
  const auto& g = *q.granted();
  if (const auto* h = locks_.holds().find(g.holder))
    return {name, h->is_cacheable && retires ? 0 : h->fence, true, g.changed, h->label, 0};
  const auto last = machine::fence_of(log_index(g.id.value), g.next_sequence == 0 ? 0 : g.next_sequence - 1);
  return {name, last, false, g.changed, {}, 0};
}

void lock_uses::finish(std::size_t index) {
  auto& open = questions_[index];
  auto& uses = open.reply.uses;
  for (const auto& [holder, awaited] : open.missing)
    if (const auto* q = locks_.find(awaited.name); q != nullptr && q->holder() == holder)
      uses.push_back(describe(awaited.name, *q, open.retires));
  for (auto& use : uses) {
    const auto* q = locks_.find(use.name);
    if (q == nullptr) continue;
    // The asker already counts each request in the replicated queue as one waiter.
    const auto queued = std::ranges::count_if(q->requests(), [](const auto& r) { return static_cast<bool>(r.seq); });
    use.waiters = static_cast<std::uint32_t>(q->waiters().size() - queued);
    if (uses.size() == 1) use.next_labels = next_labels_in(*q);
  }
  replies_.push_back({open.from, std::move(open.reply)});
  questions_.erase(questions_.begin() + static_cast<std::ptrdiff_t>(index));
}

void lock_uses::on_report(const wire::lock_use& use) {
  const auto* q = find(use.name, machine::grant_of(use.fence));
  if (q == nullptr) return;
  const auto answered = locks_.on_report(use);
  for (std::size_t i = questions_.size(); i-- > 0;) {
    auto& open = questions_[i];
    const auto awaited = open.missing.find(q->holder());
    if (awaited == open.missing.end() || awaited->second.number > answered) continue;
    open.missing.erase(awaited);
    open.reply.uses.push_back(use);
    if (open.missing.empty()) finish(i);
  }
}

void lock_uses::tick() {
  while (!questions_.empty() && ctx_.now.steady >= questions_.front().until) finish(0);
}

}  // namespace coterie::engine
