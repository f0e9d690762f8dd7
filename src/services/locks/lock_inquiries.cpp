#include "services/locks/lock_inquiries.hpp"

#include <algorithm>

namespace coterie::engine {

namespace {
constexpr duration inquiry_patience = 300ms;
constexpr int trips_with_dial = 5;
constexpr std::size_t grants_a_question = 1'000;
}  // namespace

inquiry_id lock_inquiries::begin(std::map<node_id, std::vector<wire::held_grant>> where, bool last) {
  const inquiry_id id(++last_);
  inquiry open;
  open.until = ctx_.now.steady;
  open.answer.id = id;
  for (auto& [node, grants] : where) {
    const auto way = distances_.to(node);
    open.answer.way = std::max(open.answer.way, way);
    open.until =
        std::max(open.until, ctx_.now.steady + inquiry_patience + (links_.up(node) ? 1 : trips_with_dial) * way);
    for (std::size_t i = 0; i < grants.size(); i += grants_a_question) {
      const auto n = std::min(grants_a_question, grants.size() - i);
      wire::lock_question q{++last_, {}, last};
      q.grants.assign(std::make_move_iterator(grants.begin() + static_cast<std::ptrdiff_t>(i)),
                      std::make_move_iterator(grants.begin() + static_cast<std::ptrdiff_t>(i + n)));
      const auto number = q.id;
      if (node == ctx_.self) {
        own_.push_back(std::move(q));
      } else if (!links_.up(node) && distances_.lives(node)) {
        links_.keep({node});  // in a large cluster most nodes have no stream to each other
        unsent_[node].push_back(std::move(q));
      } else if (!links_.send(node, std::move(q))) {
        open.answer.complete = false;
        continue;
      }
      questions_[number] = id;
      open.missing.insert(number);
    }
  }
  if (open.missing.empty()) {
    finished_.push_back(std::move(open.answer));
  } else {
    ends_.emplace(open.until, id);
    open_.emplace(id, std::move(open));
  }
  return id;
}

void lock_inquiries::finish(std::map<inquiry_id, inquiry>::iterator it) {
  auto& over = it->second;
  over.answer.complete = over.answer.complete && over.missing.empty();
  for (const auto number : over.missing) questions_.erase(number);
  finished_.push_back(std::move(over.answer));
  ends_.erase({over.until, it->first});
  open_.erase(it);
}

std::vector<lock_inquiries::finished> lock_inquiries::take() {
  for (auto it = unsent_.begin(); it != unsent_.end();) {
    auto& [node, waiting] = *it;
    const auto is_open = [this](const wire::lock_question& q) { return questions_.contains(q.id); };
    waiting.erase(waiting.begin(), std::ranges::find_if(waiting, is_open));
    if (links_.up(node))
      for (auto& q : std::exchange(waiting, {}))
        if (is_open(q)) links_.send(node, std::move(q));
    it = waiting.empty() ? unsent_.erase(it) : std::next(it);
  }
  return std::exchange(finished_, {});
}

void lock_inquiries::on_reply(wire::lock_reply r) {
  const auto q = questions_.extract(r.id);
  if (!q) return;  // too late
  const auto it = open_.find(q.mapped());
  for (auto& u : r.uses) it->second.answer.uses[u.name] = std::move(u);
  it->second.missing.erase(r.id);
  if (it->second.missing.empty()) finish(it);
}

void lock_inquiries::tick() {
  while (!ends_.empty() && ctx_.now.steady >= ends_.begin()->first) finish(open_.find(ends_.begin()->second));
}

instant lock_inquiries::next_wake() const {
  if (!finished_.empty()) return instant::min();
  return ends_.empty() ? never : ends_.begin()->first;
}

}  // namespace coterie::engine
