#include "sim/queue_checker.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace coterie::sim {

void queue_checker::adding(const std::string& queue, const machine::queue_item& what) {
  items_.try_emplace(what.message, item{queue, what, world_.now()});
}

void queue_checker::added(const std::string& message, std::uint64_t id) {
  auto& mine = items_.at(message);
  if (const auto [it, is_new] = acknowledged_.try_emplace(id, message); it->second != message)
    world_.watch.violation(fmt::format("entry {} is both '{}' and '{}'", id, it->second, message));
  if (mine.first_id == 0) mine.first_id = id;
  note(known_[id].added);
  if (may_lose_key_.contains(std::min(mine.first_id, id))) return;
  if (exclusion_ && mine.first_id != id && world_.now() - mine.first_asked < world_.shortest(key_window / 2))
    world_.watch.violation(fmt::format("the key '{}' gave entries {} and {}", mine.what.key, mine.first_id, id));
}

std::uint64_t queue_checker::given(std::size_t node, const std::string& queue, const wire::queue_entry& e,
                                   virtual_time until) {
  const auto fail = [&](const std::string& what) {
    world_.watch.violation(fmt::format("{}: entry {} is given to {} {}", queue, e.id, world_.name(node), what));
  };
  const auto asked = items_.find(e.item.message);
  const auto known = acknowledged_.find(e.id);
  if (asked == items_.end() || asked->second.queue != queue || asked->second.what.group != e.item.group ||
      (known != acknowledged_.end() && known->second != e.item.message))
    fail(fmt::format("as '{}', which nobody added so", e.item.message));
  else if (!retried_.contains(e.id) &&
           ((e.id > missed_up_to_ && highest_stamp_ < asked->second.what.not_before) ||
            (exclusion_ && world_.now() + unnoticed_leap < asked->second.first_asked + world_.shortest(e.item.delay))))
    fail("before its time");
  if (!fences_[queue].insert(e.fence).second) fail(fmt::format("by fence {}, which was given before", e.fence));
  const bool may_time_out = asked != items_.end() && asked->second.what.handler_timeout.count() != 0;
  const work mine{node, queue, e.item.group, e.id, e.fence, until, may_time_out};
  if (exclusion_ && !may_time_out && until > world_.now()) {
    if (removed_.contains(e.id)) fail("after it was removed");
    check_alone(mine);
  }
  check_order(queue, e,
              e.item.delay.count() != 0 || (asked != items_.end() && asked->second.what.not_before != wall_time()));
  works_.emplace(++last_work_, mine);
  return last_work_;
}

void queue_checker::check_alone(const work& w) {
  for (const auto& [number, other] : works_) {
    const bool is_same = other.id == w.id || (other.queue == w.queue && !w.group.empty() && other.group == w.group);
    if (is_same && !other.may_time_out && other.until > world_.now())
      world_.watch.violation(fmt::format("{}: {} begins entry {} (group '{}') while {} has entry {}", w.queue,
                                         world_.name(w.node), w.id, w.group, world_.name(other.node), other.id));
  }
}

// Fences tell the order of takings, whenever their nodes hear of them.
void queue_checker::check_order(const std::string& queue, const wire::queue_entry& e, bool is_delayed) {
  const auto& retries = ranks_[e.id];
  const auto later = retries.lower_bound(e.fence);
  if (e.item.group.empty() || unordered_.contains(e.id) || (is_delayed && later == retries.begin())) return;
  const auto position = later == retries.begin() ? rank(e.id, 0) : std::prev(later)->second;
  auto& all = in_order_[fmt::format("{} {} {}", queue, e.item.group, e.item.priority)];
  auto& mine = all.try_emplace(position, fences{e.fence, e.fence}).first->second;
  mine = {std::min(mine.first, e.fence), std::max(mine.last, e.fence)};
  for (const auto& [at, other] : all)
    if ((at < position && other.last > mine.first) || (at > position && other.first < mine.last))
      return world_.watch.violation(fmt::format("{}: entry {} of group '{}' is out of order with the one at {}.{}",
                                                queue, e.id, e.item.group, at.first, at.second));
}

void queue_checker::extended(std::uint64_t number, virtual_time until) {
  auto& w = works_.at(number);
  if (exclusion_ && w.until <= world_.now() && until > world_.now())
    world_.watch.violation(fmt::format("{}: the lease for entry {} had ended, and was extended", w.queue, w.id));
  w.until = std::max(w.until, until);
}

std::string queue_checker::ended(std::uint64_t number, bool done) {
  const auto w = works_.extract(number);
  if (!done) return {};
  done_.insert(w.mapped().id);
  if (!world_.has_controls()) return {};
  return *known_[w.mapped().id].results.insert(fmt::format("result {}", number)).first;
}

bool queue_checker::may_be_gone(std::uint64_t id) const {
  return done_.contains(id) || discarded_.contains(id) || items_.at(acknowledged_.at(id)).what.expires.count() != 0;
}

std::string queue_checker::undone() const {
  for (const auto& [id, message] : acknowledged_)
    if (!may_be_gone(id)) return fmt::format("entry {} ('{}') was never done", id, message);
  return {};
}

std::uint64_t queue_checker::last_fence(const std::string& queue) const {
  const auto it = fences_.find(queue);
  return it == fences_.end() ? 0 : *it->second.rbegin();
}

}  // namespace coterie::sim
