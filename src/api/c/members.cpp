// The list of members and the membership watch of coterie.h.
#include <memory>
#include <utility>
#include <vector>

#include "api/c/handles.hpp"

namespace coterie::c {

static_assert(COTERIE_STATE_LEFT == static_cast<int>(member_state::left) &&
              COTERIE_ROLE_OBSERVER == static_cast<int>(member_role::observer) &&
              COTERIE_MEMBER_LEADER_LOST == static_cast<int>(member_event_kind::leader_lost));

stored_members::stored_members(std::vector<member> all) : source(std::move(all)) {
  tags.reserve(source.size());
  for (const auto& m : source) {
    auto& own = tags.emplace_back();
    for (const auto& [key, value] : m.tags) own.push_back({key.c_str(), value.c_str(), value.size(), 0, 0});
    views.push_back({.name = m.name.c_str(),
                     .id = m.id.c_str(),
                     .address = m.address.c_str(),
                     .version = m.version.c_str(),
                     .state = static_cast<int>(m.typed_state()),
                     .role = static_cast<int>(m.typed_role()),
                     .is_leader = m.leader ? 1 : 0,
                     .is_self = m.self ? 1 : 0,
                     .is_passive = m.passive ? 1 : 0,
                     .tags = own.data(),
                     .tag_count = own.size()});
  }
}

}  // namespace coterie::c

coterie_call* coterie_node_members(coterie_node* n) {
  using namespace coterie;
  return c::begin_call(
      n, [](node& x) { return x.async_members(); },
      [](std::vector<member> all) {
        c::gift g;
        for (const auto& m : all) g.rows.push_back({m.name, to_string(m.typed_state()), m.leader ? 1U : 0U});
        g.members = std::make_unique<const c::stored_members>(std::move(all));
        return g;
      });
}

int coterie_node_watch_members(coterie_node* n, coterie_member_listener f, void* user, coterie_subscription** to) {
  using namespace coterie;
  return c::subscribe(n, f != nullptr, to, [&](node& x, const auto&) {
    return x.watch_members([f, user](const member_event& e) {
      const c::stored_members members(e.kind == member_event_kind::snapshot ? e.members : std::vector{e.member});
      std::vector<const coterie_member*> pointers;
      pointers.reserve(members.views.size());
      for (const auto& m : members.views) pointers.push_back(&m);
      f(user, static_cast<int>(e.kind), pointers.data(), pointers.size());
    });
  });
}
