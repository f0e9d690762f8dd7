#include "kernel/requests/barriers.hpp"

#include <algorithm>
#include <utility>

#include "base/oldest_first.hpp"

namespace coterie::engine {

void barriers::add(wait w) {
  to_ask_.push_back(w.call);
  next_deadline_ = std::min(next_deadline_, w.deadline);
  const auto id = w.call;
  waits_.insert_or_assign(waits_.end(), id, std::move(w));
}

bool barriers::cancel(call_id id) { return waits_.erase(id) != 0; }

void barriers::ask(std::uint64_t number, question q) {
  q.calls = std::exchange(to_ask_, {});
  questions_.emplace_hint(questions_.end(), number, std::move(q));
}

const barriers::question* barriers::find(std::uint64_t number) const {
  const auto it = questions_.find(number);
  return it == questions_.end() ? nullptr : &it->second;
}

void barriers::confirm(std::uint64_t number, log_index i) {
  auto q = questions_.extract(number);
  if (!q) return;
  auto& calls = q.mapped().calls;
  auto& same = confirmed_[i];
  same.empty() ? same.swap(calls) : void(same.insert(same.end(), calls.begin(), calls.end()));
}

void barriers::refuse(std::uint64_t number, instant again) {
  if (const auto it = questions_.find(number); it != questions_.end()) it->second.again = again;
}

std::vector<barriers::wait> barriers::take_applied(log_index applied) {
  std::vector<wait> r;
  for (auto it = confirmed_.begin(); it != confirmed_.end() && it->first <= applied; it = confirmed_.erase(it)) {
    if (r.empty()) r.reserve(it->second.size());
    for (const auto id : it->second)
      if (const auto w = find_oldest_first(waits_, id); w != waits_.end())
        r.push_back(std::move(waits_.extract(w).mapped()));
  }
  return r;
}

std::vector<barriers::wait> barriers::tick(instant now) {
  for (auto it = questions_.begin(); it != questions_.end();) {
    auto& q = it->second;
    if (now < q.again) {
      ++it;
      continue;
    }
    to_ask_.insert(to_ask_.end(), q.calls.begin(), q.calls.end());
    it = questions_.erase(it);
  }
  std::vector<wait> late;
  if (now < next_deadline_) return late;
  next_deadline_ = never;
  for (auto it = waits_.begin(); it != waits_.end();) {
    const auto here = it++;
    if (now >= here->second.deadline)
      late.push_back(std::move(waits_.extract(here).mapped()));
    else
      next_deadline_ = std::min(next_deadline_, here->second.deadline);
  }
  return late;
}

}  // namespace coterie::engine
