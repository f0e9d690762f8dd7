#include "kernel/event_feed.hpp"

#include <algorithm>
#include <cstring>

namespace coterie::engine {

namespace {
constexpr std::size_t max_event_bytes = 4u << 20;  // some events have a key of a user's in them
constexpr std::size_t max_cluster_events = 50;

/// The dashboard's filter "Cluster" selects the same kinds.
bool is_cluster_event(std::string_view kind) {
  const auto area = kind.substr(0, kind.find('.'));
  return area == "member" || area == "leader" || area == "view" || area == "node" || area == "level" ||
         kind == "session.ended";
}

void pack_text(std::string& to, std::string_view text) {
  const auto length = text.size();
  to.append(as_text(std::as_bytes(std::span(&length, 1)))).append(text);
}

std::string unpack_text(std::string_view& from) {
  std::size_t length = 0;
  std::memcpy(&length, from.data(), sizeof length);
  std::string text(from.substr(sizeof length, length));
  from.remove_prefix(sizeof length + length);
  return text;
}
}  // namespace

wire::event_out event_feed::packed_event::unpacked() const {
  std::string_view left = texts;
  wire::event_out e{index, at, unpack_text(left), {}};
  while (!left.empty()) {
    auto name = unpack_text(left);
    e.fields.emplace(std::move(name), unpack_text(left));
  }
  return e;
}

void event_feed::say(std::string_view kind, const std::map<std::string, std::string>& fields) {
  add(kind, std::vector<field>(fields.begin(), fields.end()));
}

void event_feed::add(std::string_view kind, std::span<const field> fields) {
  auto size = kind.size() + (1 + 2 * fields.size()) * sizeof(std::size_t);
  for (const auto& [name, value] : fields) size += name.size() + value.size();
  std::string texts;
  texts.reserve(size);
  pack_text(texts, kind);
  for (const auto& [name, value] : fields) {
    pack_text(texts, name);
    pack_text(texts, value);
  }
  bytes_ += texts.size();
  ring_.push_back({++last_, event_time(), std::move(texts)});
  if (is_cluster_event(kind)) cluster_events_.push_back(ring_.back());
  if (cluster_events_.size() > max_cluster_events) cluster_events_.pop_front();
  for (const auto& [id, since] : followers_)
    if (last_ > since) ctx_.reply(id, ring_.back().unpacked(), false);
  if (!watched_locks_.empty()) notify_lock_watchers(kind, fields);
  while (ring_.size() > ctx_.opt->max_events || (bytes_ > max_event_bytes && ring_.size() > 1)) {
    bytes_ -= ring_.front().texts.size();
    ring_.pop_front();
  }
}

void event_feed::notify_lock_watchers(std::string_view kind, std::span<const field> fields) {
  // A node that has just joined or installed a snapshot may see any lock differently.
  if (kind == "state.received" || kind == "node.state")
    for (const auto& [id, name] : watched_locks_) ctx_.reply(id, ring_.back().unpacked(), false);
  for (const auto& [name, value] : fields)
    if (const auto it = name == "lock" ? lock_watchers_.find(value) : lock_watchers_.end(); it != lock_watchers_.end())
      for (const auto id : it->second) ctx_.reply(id, ring_.back().unpacked(), false);
}

void event_feed::cancel(call_id id) {
  followers_.erase(id);
  const auto watched = watched_locks_.extract(id);
  if (!watched) return;
  const auto it = lock_watchers_.find(watched.mapped());
  it->second.erase(id);
  if (it->second.empty()) lock_watchers_.erase(it);
}

void event_feed::follow(call_id id, const wire::follow_events& f) {
  if (!f.lock.empty()) {
    watched_locks_.emplace(id, f.lock);
    lock_watchers_[f.lock].insert(id);
    return ctx_.reply(id, wire::event_out{last_, ctx_.now.wall, "lock.watched", {{"lock", f.lock}}}, false);
  }
  for (const auto& e : ring_)
    if (e.index > f.since) ctx_.reply(id, e.unpacked(), false);
  if (f.follow)
    followers_[id] = f.since;
  else
    ctx_.reply(id, wire::done{});
}

std::vector<wire::event_out> event_feed::last(std::size_t max) const {
  std::vector<wire::event_out> r;
  const auto count = std::min(max, ring_.size());
  for (const auto& e : cluster_events_)
    if (e.index + count <= last_) r.push_back(e.unpacked());
  for (auto i = ring_.size() - count; i < ring_.size(); ++i) r.push_back(ring_[i].unpacked());
  return r;
}

}  // namespace coterie::engine
