#include "kernel/tree/tree_keeper.hpp"

#include <utility>

namespace coterie::engine {

namespace {
constexpr duration period = 10s;  // estimated round trips change by and by, and nobody says so
}

void tree_keeper::settle(replica& r, bool is_disk_hung) {
  const auto now = ctx_.now.steady;
  const bool again = now >= next_;
  if (again) next_ = now + period;
  relay_.settle(r, is_disk_hung);
  if (!relay_.asking() || !(std::exchange(changed_, false) || again)) return;
  std::vector<relay_parent> strangers;
  const auto members = living(r, &strangers);
  auto parents = relay_tree(members, ctx_.opt->relay_fan_out).parents(ctx_.self);
  parents.insert(parents.end(), strangers.begin(), strangers.end());
  relay_.set_parents(std::move(parents));
  relay_.settle(r, is_disk_hung);
}

relay_tree tree_keeper::tree(const replica& r) const { return {living(r), ctx_.opt->relay_fan_out}; }

// One that was away for long, or is new, may not know the members: then it asks strangers, whom only gossip knows, last
// of all.
relay_members tree_keeper::living(const replica& r, std::vector<relay_parent>* strangers) const {
  const auto& registry = r.machine().members();
  const auto& conf = r.core().conf();
  relay_members tree;
  for (const auto& m : members_.everybody()) {
    const auto id = m.info.id;
    if (!is_living(m.state) && id != ctx_.self) continue;
    const auto known = registry.find(id);
    if (id != ctx_.self && (known == registry.end() || known->second.removed)) {
      if (strangers) strangers->push_back({.id = id});
      continue;
    }
    if (id == r.leader()) tree.leader = m.place;
    auto& part = conf.contains(id) ? tree.roots : tree.others;
    part.push_back({id, zone_of(m.info), m.place});
  }
  return tree;
}

}  // namespace coterie::engine
