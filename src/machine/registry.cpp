// Members, sessions and runners applied. Knows nothing of locks, jobs or time-outs.
#include "machine/registry.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace coterie::machine {

const char* to_string(member_change c) {
  switch (c) {
    case member_change::added:
      return "added";
    case member_change::moved:
      return "moved";
    case member_change::left:
      return "left";
    case member_change::removed:
      return "removed";
    case member_change::failed:
      return "failed";
    case member_change::back:
      return "back";
  }
  return "?";
}

namespace {

template <class Map, class Key>
auto* lookup(Map& map, const Key& key) {
  const auto it = map.find(key);
  return it == map.end() ? nullptr : &it->second;
}

answer no_session() {
  return refuse(
      errc::bad_argument,
      "internal error: a command that needs a session was submitted without one; report this as a bug in coterie");
}

void note_offer(const turn& t, session_record& s) {
  if (t.level >= level_with::runner_slots && s.first_offer == wall_time()) s.first_offer = t.stamp;
}

}  // namespace

const member_record* registry::member(node_id id) const { return lookup(members_, id); }
const session_record* registry::session(session_epoch epoch) const {
  const auto* s = lookup(sessions_, epoch);
  return s != nullptr ? s : lookup(client_sessions_, epoch);
}

session_record* registry::change(session_epoch epoch) {
  auto* s = lookup(sessions_, epoch);
  if (s == nullptr) s = lookup(client_sessions_, epoch);
  if (s != nullptr) changed_sessions_.mark(epoch);
  return s;
}

// ---- members -------------------------------------------------------------------------------------------------------

void registry::found(const std::vector<member_record>& founders) {
  for (const auto& m : founders) {
    members_[m.id] = m;
    changed_members_.mark(m.id);
  }
}

answer registry::add(turn& t, const add_member& c, std::uint64_t& view) {
  auto* known = lookup(members_, c.id);
  if (known != nullptr && known->removed)
    return refuse(errc::closed,
                  "this node was removed from the cluster: start it with --rejoin or an empty data directory to join "
                  "as a new node");
  if (known != nullptr && is_set(known->key) && is_set(c.key) && known->key != c.key)
    return refuse(errc::exists, fmt::format("node {} is already registered with a different identity key: start it "
                                            "with an empty data directory to join as a new node",
                                            c.id.str()));
  if (known != nullptr && known->level != c.level) {
    known->level = c.level;
    changed_members_.mark(c.id);
  }
  const auto bind_key = [&] {
    if (!is_set(c.key) || known->key == c.key) return;
    known->key = c.key;
    changed_members_.mark(c.id);
    t.happened.emplace_back(key_bound{c.id, c.key});
  };
  if (known != nullptr) bind_key();
  if (known != nullptr && known->name == c.name && known->at == c.at) return done(view);
  std::size_t living = 0;
  for (const auto& [id, m] : members_) {
    if (m.removed) continue;
    ++living;
    if (!c.name.empty() && m.name == c.name && id != c.id)
      return refuse(errc::exists,
                    fmt::format("the name '{}' is taken by node {}: choose another node name", c.name, id.short_str()));
  }
  const auto what = known == nullptr ? member_change::added : member_change::moved;
  if (known == nullptr) {
    if (living >= t.max.members)
      return refuse(errc::limit,
                    fmt::format("the cluster has {} members, which is the limit: remove one first", living));
    known =
        &members_.emplace(c.id, member_record{.id = c.id, .name = {}, .at = {}, .view_joined = view + 1}).first->second;
  }
  known->name = c.name;
  known->at = c.at;
  known->level = c.level;
  ++view;
  changed_members_.mark(c.id);
  t.happened.emplace_back(member_changed{*known, what, view});
  bind_key();
  return done(view);
}

answer registry::remove(turn& t, const remove_member& c, std::uint64_t& view) {
  auto* known = lookup(members_, c.id);
  if (known == nullptr)
    return refuse(errc::not_found, fmt::format("no member has the id {}: see coterie members", c.id.str()));
  if (known->removed) return done(view);
  known->removed = true;
  known->left = c.by_itself;
  known->forgotten = c.forgotten;
  known->away = {};
  known->stopped = known->failed = false;
  ++view;
  if (t.level >= level_with::ordered_removals) known->view_removed = view;
  changed_members_.mark(c.id);
  t.happened.emplace_back(member_changed{*known, c.by_itself ? member_change::left : member_change::removed, view});
  forget_oldest_removed(t);
  return done(view);
}

answer registry::judge(turn& t, const change_view& c, std::uint64_t& view) {
  std::vector<member_record*> changed;
  const auto set = [&](const std::vector<node_id>& ids, bool failed) {
    for (const auto id : ids) {
      auto* m = lookup(members_, id);
      if (m == nullptr || m->removed || m->failed == failed || (failed && m->stopped)) continue;
      m->failed = failed;
      note_away(t, *m);
      changed.push_back(m);
    }
  };
  set(c.back, false);
  set(c.failed, true);
  if (changed.empty()) return done(view);
  ++view;
  for (const auto* m : changed) {
    changed_members_.mark(m->id);
    t.happened.emplace_back(member_changed{*m, m->failed ? member_change::failed : member_change::back, view});
  }
  return done(view);
}

void registry::raise(const turn& t) {
  for (auto& [id, m] : members_) {
    m.level = t.level;
    note_away(t, m);
    changed_members_.mark(id);
  }
}

void registry::mark_stopped(const turn& t, node_id id, bool stopped) {
  auto* m = lookup(members_, id);
  if (m == nullptr || m->removed || m->stopped == stopped) return;
  m->stopped = stopped;
  note_away(t, *m);
  changed_members_.mark(id);
}

/// Who stopped in order and then failed, or the other way round, was away all the time.
void registry::note_away(const turn& t, member_record& m) {
  if (t.level < level_with::forgotten_members || m.removed) return;
  if (!m.stopped && !m.failed)
    m.away = {};
  else if (m.away == wall_time())
    m.away = t.lived;
}

// A reaped member may join again anyway, whereas one that was removed must stay out.
void registry::forget_oldest_removed(const turn& t) {
  std::vector<std::tuple<bool, std::uint64_t, std::uint64_t, node_id>> removed;
  for (const auto& [id, m] : members_)
    if (m.removed)
      removed.emplace_back(t.level < level_with::ordered_removals || !m.forgotten, m.view_removed, m.view_joined, id);
  if (removed.size() <= t.max.members) return;
  const auto oldest = std::get<node_id>(std::ranges::min(removed));
  members_.erase(oldest);
  changed_members_.mark(oldest);
}

std::size_t registry::member_count() const {
  return std::ranges::count_if(members_, [](const auto& m) { return !m.second.removed; });
}

// ---- sessions ------------------------------------------------------------------------------------------------------

bool registry::has_session(node_id node) const {
  const auto it = by_node_.lower_bound({node, session_epoch{}});
  return it != by_node_.end() && it->first == node;
}

const session_record* registry::newest_session(node_id node) const {
  const auto behind = by_node_.upper_bound({node, session_epoch{~std::uint64_t{0}}});
  return behind != by_node_.begin() && std::prev(behind)->first == node ? &sessions_.at(std::prev(behind)->second)
                                                                        : nullptr;
}

std::vector<session_epoch> registry::sessions_of(node_id node) const {
  std::vector<session_epoch> out;
  for (auto it = by_node_.lower_bound({node, session_epoch{}}); it != by_node_.end() && it->first == node; ++it)
    out.push_back(it->second);
  return out;
}

answer registry::open(turn& t, const open_session& c) {
  for (const auto epoch : sessions_of(c.node))
    if (sessions_.at(epoch).nonce == c.nonce) return done(epoch.value);
  if (const auto* m = member(c.node); m != nullptr && m->removed)
    return refuse(errc::closed,
                  "this node was removed from the cluster: start it with --rejoin or an empty data directory to join "
                  "as a new node");
  if (sessions_.size() >= t.max.sessions)
    return refuse(errc::limit, fmt::format("the cluster has {} sessions, which is the limit: wait until some expire",
                                           sessions_.size()));
  session_record s;
  s.epoch = session_epoch(t.index.value);
  s.node = c.node;
  s.boot = c.boot;
  s.nonce = c.nonce;
  s.ttl = c.ttl;
  s.active = c.active;
  by_node_.emplace(s.node, s.epoch);
  mark_stopped(t, s.node, false);
  changed_sessions_.mark(s.epoch);
  t.happened.emplace_back(session_opened{s});
  const auto epoch = s.epoch;
  sessions_.emplace(epoch, std::move(s));
  return done(epoch.value);
}

void registry::open(const session_record& s) {
  restore(s);
  changed_sessions_.mark(s.epoch);
}

/// A node has stopped gracefully if its last session was closed, or expired after the node had announced its stop.
void registry::end(const turn& t, session_epoch epoch, bool expired) {
  const auto* s = change(epoch);
  if (s == nullptr) return;
  for (const auto& runner : s->runners) {
    const auto with = with_runner_.find(runner);
    with->second.erase(epoch);
    if (with->second.empty()) with_runner_.erase(with);
  }
  if (s->is_client) return void(client_sessions_.erase(epoch));
  const auto node = s->node;
  by_node_.erase({node, epoch});
  const bool is_graceful = !expired || (s->stopping && t.level >= level_with::expiring_stops);
  if (is_graceful && !has_session(node)) mark_stopped(t, node, true);
  sessions_.erase(epoch);
}

answer registry::register_runner(turn& t, const std::string& runner, runner_slots slots) {
  auto* s = change(t.session);
  if (s == nullptr) return no_session();
  const auto at = std::lower_bound(s->runners.begin(), s->runners.end(), runner);
  const bool is_new = at == s->runners.end() || *at != runner;
  if (!is_new && !s->is_client)
    return refuse(errc::exists, fmt::format("the job runner '{}' is already registered on this node: "
                                            "unregister it first, or choose another name",
                                            runner));
  if (is_new && s->runners.size() >= t.max.runners_per_session)
    return refuse(errc::limit,
                  fmt::format("this node has {} job runners, which is the limit: unregister some", s->runners.size()));
  if (is_new) s->runners.insert(at, runner);
  note_offer(t, *s);
  s->slots.erase(runner);
  if (slots != runner_slots()) s->slots.emplace(runner, slots);
  with_runner_[runner].insert(t.session);
  return done();
}

answer registry::unregister_runner(turn& t, const std::string& runner) {
  auto* s = change(t.session);
  if (s == nullptr) return no_session();
  const auto at = std::lower_bound(s->runners.begin(), s->runners.end(), runner);
  if (at == s->runners.end() || *at != runner)
    return s->is_client
               ? done()
               : refuse(errc::not_found, fmt::format("the job runner '{}' is not registered on this node", runner));
  s->runners.erase(at);
  s->slots.erase(runner);
  const auto with = with_runner_.find(runner);
  with->second.erase(t.session);
  if (with->second.empty()) with_runner_.erase(with);
  return done();
}

answer registry::give_places(turn& t, std::uint32_t places, const std::vector<std::string>& apart, std::uint32_t hung) {
  auto* s = change(t.session);
  if (s == nullptr) return no_session();
  s->places = places;
  s->apart = apart;
  note_offer(t, *s);
  s->hung = hung;
  return done();
}

bool registry::takes_work(session_epoch epoch) const {
  const auto* s = session(epoch);
  return s != nullptr && s->active && !s->stopping;
}

bool registry::runnable(std::string_view runner) const {
  const auto with = with_runner_.find(runner);
  return with != with_runner_.end() &&
         std::any_of(with->second.begin(), with->second.end(), [&](session_epoch e) { return takes_work(e); });
}

bool registry::may_own(session_epoch epoch, std::string_view runner) const {
  const auto with = with_runner_.find(runner);
  return with != with_runner_.end() && with->second.contains(epoch) && may_work(epoch);
}

bool registry::may_work(session_epoch epoch) const {
  if (!takes_work(epoch)) return false;
  if (client_sessions_.contains(epoch)) return true;
  const auto node = sessions_.at(epoch).node;
  const auto newer = by_node_.upper_bound({node, epoch});
  if (newer != by_node_.end() && newer->first == node) return false;
  const auto* m = member(node);
  return m != nullptr && !m->removed;
}

std::vector<std::pair<session_epoch, node_id>> registry::owners(std::string_view runner) const {
  std::vector<std::pair<session_epoch, node_id>> out;
  const auto with = with_runner_.find(runner);
  if (with == with_runner_.end()) return out;
  for (const auto epoch : with->second)
    if (may_own(epoch, runner)) out.emplace_back(epoch, placement_id(*session(epoch)));
  return out;
}

// ---- storage -------------------------------------------------------------------------------------------------------

void registry::restore(const member_record& r) { members_[r.id] = r; }

void registry::restore(const session_record& r) {
  (r.is_client ? client_sessions_ : sessions_)[r.epoch] = r;
  if (!r.is_client) by_node_.emplace(r.node, r.epoch);
  for (const auto& runner : r.runners) with_runner_[runner].insert(r.epoch);
}

void registry::collect(std::vector<write>& out) {
  changed_members_.drain([&](node_id id) {
    if (const auto* m = member(id)) return void(out.emplace_back(put{*m}));
    member_record gone;
    gone.id = id;
    out.emplace_back(erase{key_of(gone)});
  });
  changed_sessions_.drain([&](session_epoch epoch) {
    if (const auto* s = session(epoch)) return void(out.emplace_back(put{*s}));
    session_record gone;
    gone.epoch = epoch;
    out.emplace_back(erase{key_of(gone)});
  });
}

void registry::add_to(digest_builder& d, bool levels) const {
  for (const auto& [id, m] : members_) d.add(m, levels ? m.level : first_level);
  for (const auto& [epoch, s] : sessions_) d.add(s);
  for (const auto& [epoch, s] : client_sessions_) d.add(s);
}

}  // namespace coterie::machine
