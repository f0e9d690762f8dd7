#include "kernel/members/key_changes.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/sort.hpp"
#include "kernel/members/key_names.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t most_changes = 16, most_tasks = 64;
constexpr duration gossip_patience = 2s;  // until all members have said which keys they have now
constexpr duration asked_again = 500ms;

wire::key_report refused(std::string why) { return {0, wire::key_outcome::refused, std::move(why)}; }
std::string away(wire::key_change what) {
  return what == wire::key_change::install ? "it is offline: run this command again when it is back"
                                           : "it is offline: give it the current key file before it starts";
}
std::string first_of(const std::string& keys) { return keys.substr(0, keys.find(' ')); }
}  // namespace

// ---- the node that is asked ---------------------------------------------------------------------------------------

void key_changes::begin(call_id call, wire::change_keys what, instant deadline) {
  if (keys_of(members_, ctx_.self).empty())
    return ctx_.refuse(call, errc::bad_argument, "this node has no cluster key: start it with --key");
  if (changes_.size() >= most_changes)
    return ctx_.refuse(call, errc::limit, "too many key changes are in progress: try again later");
  const auto id = ctx_.random.next();
  auto& c = changes_[id] = {call, std::move(what), ctx_.now.steady, deadline};
  if (!work(id, c)) changes_.erase(id);
}

void key_changes::cancel(call_id call) {
  std::erase_if(changes_, [&](const auto& c) { return c.second.call == call; });
}

void key_changes::retry() {
  for (auto c = changes_.begin(); c != changes_.end();)
    c = work(c->first, c->second) ? std::next(c) : changes_.erase(c);
}

bool key_changes::work(std::uint64_t id, change& c) {
  const auto now = ctx_.now.steady;
  if (!c.ordered) {
    if (auto why = obstacle(c.what); !why.empty()) {
      if (now < std::min(c.begun + gossip_patience, c.deadline)) return true;
      ctx_.refuse(c.call, errc::bad_argument, std::move(why));
      return false;
    }
    list_members(c);
    c.ordered = true;
  }
  order_others(id, c);
  auto& own = c.parts.at(ctx_.self);
  const auto waits = std::ranges::count_if(c.parts, [](const auto& p) { return !p.second.said; });
  // Itself at last: the operator may have come by the key that goes.
  if (waits == 1 && !own.said && std::exchange(own.asked, now) == instant::min())
    on_order(ctx_.self, {id, c.what.step});
  if (waits > 0) return true;
  wire::keys_changed out;
  for (auto& [who, p] : c.parts) out.nodes.push_back({p.name, p.said->outcome, std::move(p.said->why)});
  sort_by(out.nodes, &wire::node_keys::node);
  ctx_.reply(c.call, std::move(out));
  return false;
}

std::string key_changes::obstacle(const wire::change_keys& c) const {
  if (c.step.what == wire::key_change::install) return {};
  bool known = false;
  std::vector<std::string> lack, send;
  for (const auto& m : members_.members()) {
    const auto keys = keys_of(members_, m.info.id);
    const bool has = keys.find(c.step.name) != keys.npos;
    known |= has;
    if (!is_living(m.state) || keys.empty()) continue;
    if (!has) lack.push_back(m.info.name);
    if (first_of(keys) == c.step.name) send.push_back(m.info.name);
  }
  if (c.step.what == wire::key_change::use && !known)
    return fmt::format("no member has the key {}: see coterie key list", c.step.name);
  if (c.step.what == wire::key_change::use && !c.force && !lack.empty())
    return fmt::format("{} cannot decrypt with the key {}: install it there first (see coterie key list)",
                       fmt::join(lack, ", "), c.step.name);
  if (c.step.what == wire::key_change::remove && !send.empty())
    return fmt::format("the key {} is in use on {}: switch to another key first (coterie key use)", c.step.name,
                       fmt::join(send, ", "));
  return {};
}

void key_changes::list_members(change& c) const {
  const auto* log = replica_ ? &replica_->machine() : nullptr;
  for (const auto& m : members_.members()) {
    const auto* known = log ? log->member(m.info.id) : nullptr;
    const bool out = m.state == swim::member_state::left || (known && known->removed);
    if (out && m.info.id != ctx_.self) continue;
    auto& p = c.parts[m.info.id] = {m.info.name};
    if (auto why = why_not(m, c.what.step.what); !why.empty()) p.said = refused(std::move(why));
  }
  // Members that gossip has not met since this node started.
  if (log)
    for (const auto& [id, m] : log->members())
      if (!m.removed && !members_.find(id)) c.parts[id] = {m.name, {}, refused(away(c.what.step.what))};
}

std::string key_changes::why_not(const swim::member& m, wire::key_change what) const {
  if (m.info.id == ctx_.self) return {};
  if (!is_living(m.state)) return away(what);
  if (keys_of(members_, m.info.id).empty()) return "it has no key file: start it with --key";
  return {};
}

void key_changes::order_others(std::uint64_t id, change& c) {
  const auto now = ctx_.now.steady;
  for (auto& [who, p] : c.parts) {
    if (p.said || who == ctx_.self) continue;
    if (!members_.lives(who)) {
      p.said = refused(away(c.what.step.what));
      continue;
    }
    const bool up = links_.up(who);
    if (up && !links_.encrypted(who)) {
      p.said = refused("the connection to it is not encrypted: edit its key file by hand");
    } else if (now >= c.deadline) {
      p.said = refused("it did not respond in time: run this command again");
    } else if (!up || p.asked == instant::min() || now - p.asked >= asked_again) {
      if (links_.send(who, wire::key_order{id, c.what.step})) p.asked = now;  // else that connects
    }
  }
}

void key_changes::on_report(node_id from, const wire::key_report& r) {
  const auto c = changes_.find(r.id);
  if (c == changes_.end()) return;
  const auto p = c->second.parts.find(from);
  if (p == c->second.parts.end() || p->second.said) return;
  p->second.said = r;
  retry();
}

// ---- each member --------------------------------------------------------------------------------------------------

void key_changes::on_order(node_id from, wire::key_order o) {
  if (from != ctx_.self && !links_.encrypted(from)) return ctx_.stats.add("keys.unencrypted_order");
  if (const auto known = std::ranges::find(tasks_, o.id, &task::id); known != tasks_.end()) return say(*known);
  tasks_.push_back({o.id, from});
  if (tasks_.size() > most_tasks) tasks_.pop_front();
  ctx_.emit(change_key_file{o.id, std::move(o.step)});
}

void key_changes::on_changed(const key_file_changed& e) {
  const auto t = std::ranges::find(tasks_, e.id, &task::id);
  if (t == tasks_.end()) return;
  t->said = {e.id, e.outcome, e.why};
  say(*t);
}

void key_changes::say(task& t) {
  if (!t.said) return;
  if (t.from == ctx_.self)
    on_report(t.from, *t.said);
  else
    links_.send(t.from, *t.said);
}

}  // namespace coterie::engine
