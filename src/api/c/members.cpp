// The membership watch of coterie.h.
#include <span>
#include <vector>

#include "api/c/handles.hpp"

namespace coterie::c {
namespace {

static_assert(COTERIE_STATE_LEFT == static_cast<int>(member_state::left) &&
              COTERIE_ROLE_OBSERVER == static_cast<int>(member_role::observer) &&
              COTERIE_MEMBER_LEADER_LOST == static_cast<int>(member_event_kind::leader_lost));

void call_with_members(coterie_member_listener f, void* user, member_event_kind kind, std::span<const member> members) {
  std::vector<std::vector<coterie_item>> tags;
  std::vector<coterie_member> records;
  std::vector<const coterie_member*> pointers;
  tags.reserve(members.size());
  records.reserve(members.size());
  for (const auto& m : members) {
    auto& own = tags.emplace_back();
    for (const auto& [key, value] : m.tags) own.push_back({key.c_str(), value.c_str(), value.size(), 0, 0});
    records.push_back({.name = m.name.c_str(),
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
    pointers.push_back(&records.back());
  }
  f(user, static_cast<int>(kind), pointers.data(), pointers.size());
}

}  // namespace
}  // namespace coterie::c

int coterie_node_watch_members(coterie_node* n, coterie_member_listener f, void* user, coterie_subscription** to) {
  using namespace coterie;
  return c::subscribe(n, f != nullptr, to, [&](node& x, const auto&) {
    return x.watch_members([f, user](const member_event& e) {
      if (e.kind == member_event_kind::snapshot) return c::call_with_members(f, user, e.kind, e.members);
      c::call_with_members(f, user, e.kind, {&e.member, 1});
    });
  });
}
