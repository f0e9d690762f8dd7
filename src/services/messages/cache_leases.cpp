#include "services/messages/cache_leases.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include <fmt/format.h>

namespace coterie::engine {

namespace {
constexpr std::size_t max_cache_clients = 4'096, max_poll_leases = 64, max_held_acknowledgements = 65'536;
constexpr std::size_t max_change_history_bytes = 128u << 10;
constexpr std::chrono::milliseconds min_cache_lease = 500ms;
constexpr int polls_per_lease = 4;

result<void> check(const std::vector<wire::poll_cache>& polls) {
  std::set<std::string_view> names;
  for (const auto& p : polls) {
    if (p.max_staleness < min_cache_lease)
      return fail(errc::bad_argument,
                  fmt::format("a cache's maximum staleness must be at least {} ms", min_cache_lease.count()));
    if (p.leases.size() > max_poll_leases)
      return fail(errc::bad_argument, fmt::format("a poll may list at most {} leases", max_poll_leases));
    if (!names.insert(p.cache).second)
      return fail(errc::bad_argument, fmt::format("the poll lists the cache '{}' twice", p.cache));
  }
  return {};
}
}  // namespace

void cache_leases::poll(call_id id, const wire::poll_caches& request, bool is_list, const admission& admit) {
  if (auto ok = check(request.polls); !ok) return ctx_.reply(id, ok.error());
  const auto kept = groups_.find({request.group, {}});
  const bool is_resumable =
      request.group != 0 && (request.resumes ? kept != groups_.end() && !kept->second.call : kept == groups_.end());
  auto& entry = *groups_.try_emplace(is_resumable ? group_id{request.group, {}} : group_id{0, id}).first;
  auto& group = entry.second;
  calls_[id] = entry.first;
  group.call = id;
  group.is_list = is_list;
  wake_ = group.arrived = ctx_.now.steady;
  for (const auto& p : request.polls) {
    if (const auto c = caches_.find(p.cache); c != caches_.end() && c->second.polls.erase(entry.first))
      std::erase_if(group.unanswered, [&](const auto& replaced) { return replaced.cache == p.cache; });
    auto refusal = admit(p.cache);
    if (refusal.empty()) refusal = begin(entry, p);
    group.unanswered.push_back({.refusal = std::move(refusal), .cache = p.cache});
  }
  // If the kept polls are gone, the client must learn that before their leases expire.
  if (group.due == never || (request.resumes && !is_resumable)) group.due = group.arrived;
}

std::string cache_leases::begin(group_map::value_type& entry, const wire::poll_cache& request) {
  auto& [id, group] = entry;
  auto& c = caches_[request.cache];
  touch(c);
  const bool follows = request.prefix.has_value();
  // A client that starts to follow a prefix needs a new lease, which clears what it has loaded before.
  const auto own = std::ranges::find_if(request.leases, [&](const auto& p) {
    const auto held = c.leases.find(p.lease);
    return held != c.leases.end() && p.position <= c.position && (request.release || held->second.follows == follows);
  });
  const auto from = own == request.leases.end() ? wire::cache_position() : *own;
  if (request.release) {
    if (c.leases.erase(from.lease))
      for (auto& [poller, p] : c.polls) p.is_released |= p.from.lease == from.lease;
    group.due = group.arrived;
    return {};
  }
  if (from.lease != 0) {
    auto& acknowledged = c.leases.at(from.lease).acknowledged;
    acknowledged = std::max(acknowledged, from.position);
  }
  if (c.polls.size() >= max_cache_clients || (from.lease == 0 && c.leases.size() >= max_cache_clients))
    return fmt::format("this node has reached its limit of {} clients of one cache: use another node",
                       max_cache_clients);
  if (follows && !c.prefix) by_prefix_.emplace(*(c.prefix = request.prefix), &c);
  if (follows && c.prefix != request.prefix)
    return fmt::format("other clients of the cache '{}' follow another prefix: use another cache name", request.cache);
  const duration staleness = std::min(request.max_staleness, wire::max_cache_lease);
  // Behind a load balancer, the client must return to each of its nodes before the lease there expires.
  const auto wait = staleness / (polls_per_lease * std::max<std::ptrdiff_t>(1, std::ssize(request.leases)));
  group.due = std::min(group.due, group.arrived + wait);
  // The next request of such a client may reach another node. Nor may news for other caches let a lease run out.
  if (request.leases.size() > 1) group.partial_until = group.arrived;
  if (from.lease != 0)
    group.partial_until = std::min(group.partial_until, c.leases.at(from.lease).expiry - staleness / 2);
  c.polls.emplace(id, pending_poll{from, staleness, request.settings, follows});
  return {};
}

bool cache_leases::cancel(call_id id) {
  const auto call = calls_.extract(id);
  if (call) forget(groups_.find(call.mapped()));
  return !call.empty();
}

void cache_leases::forget(group_map::iterator group) {
  for (const auto& poll : group->second.unanswered)
    if (const auto c = caches_.find(poll.cache); c != caches_.end()) c->second.polls.erase(group->first);
  groups_.erase(group);
}

// Clients keep no times. They get a copy only if it is later than everything before it, and otherwise only invalidate
// the key, so no client keeps a value that lost against a concurrent change.
void cache_leases::record(const std::string& cache, const std::optional<std::string>& key, const std::string& mark,
                          const std::optional<wire::cache_copy>& copy) {
  const bool is_newest = copy && copy->time > newest_copy_;
  if (is_newest) newest_copy_ = copy->time;
  const auto found = caches_.find(cache);
  if (found == caches_.end()) return;
  auto& c = found->second;
  if (!copy) c.invalidated = wall_microseconds();
  if (!key && mark.empty()) return reset(c);
  const bool has_copy = is_newest && key && copy->value && copy->time > c.invalidated;
  append(c, {{key.value_or(mark), !key, has_copy ? copy : std::nullopt}});
}

void cache_leases::record_commit(const std::string& key) {
  for (std::size_t length = 0; length <= key.size() && follows_commits(); ++length)
    for (auto [it, end] = by_prefix_.equal_range(std::string_view(key).substr(0, length)); it != end; ++it)
      append(*it->second, {{key}, true});
}

void cache_leases::record_gap() {
  for (const auto& [prefix, c] : by_prefix_) reset(*c);
}

// A poll for a new lease may be waiting for its first confirmation.
void cache_leases::on_confirmed(instant as_of) {
  if (std::exchange(confirmed_, as_of) + min_cache_lease < as_of)
    for (const auto& [prefix, c] : by_prefix_) touch(*c);
}

// A client whose position precedes the history clears its cache.
void cache_leases::append(leased_cache& c, recorded_change next) {
  ++c.position;
  c.history_bytes += c.history.emplace_back(std::move(next)).change.size();
  for (; c.history_bytes > max_change_history_bytes; c.history.pop_front())
    c.history_bytes -= c.history.front().change.size();
  touch(c);
}

void cache_leases::reset(leased_cache& c) {
  ++c.position;
  c.history.clear();
  c.history_bytes = 0;
  touch(c);
}

instant cache_leases::expiry_of(const pending_poll& p, instant arrived, instant verified) const {
  if (p.is_released) return instant::min();
  return std::min({arrived, verified, p.follows ? confirmed_ : never}) + p.max_staleness;
}

std::set<std::uint64_t> cache_leases::settings_of(const std::string& cache) const {
  std::set<std::uint64_t> all;
  if (const auto c = caches_.find(cache); c != caches_.end())
    for (const auto& [id, granted] : c->second.leases) all.insert(granted.settings);
  return all;
}

bool cache_leases::hold(const acknowledgement& a) {
  if (!has(a.message.cache) && ctx_.now.steady >= inherited_until_) return false;
  // Acknowledgements are cumulative, so a later one replaces a dropped one. Without it, the invalidation times out.
  if (held_count_ >= max_held_acknowledgements) return true;
  auto& c = caches_[a.message.cache];
  c.held.push_back({a, c.position, ctx_.now.steady + wire::max_cache_lease});
  ++held_count_;
  touch(c);
  return true;
}

std::vector<cache_leases::acknowledgement> cache_leases::settle(const verification& verified) {
  const auto now = ctx_.now.steady;
  for (auto& [name, c] : caches_) {
    if (c.wake > now) continue;
    drop_expired(c);
    if (!c.polls.empty()) find_news(name, c, verified(name));
  }
  for (auto next = groups_.begin(); next != groups_.end();) {
    const auto it = next++;
    const auto& group = it->second;
    if (group.call && (group.due <= now || !group.with_news.empty()))
      respond(it, verified);
    else if (group.end() <= now)
      forget(it);
  }

  std::vector<acknowledgement> released;
  wake_ = never;
  for (const auto& [id, group] : groups_) wake_ = std::min(wake_, group.end());
  for (auto it = caches_.begin(); it != caches_.end();) {
    auto& c = it->second;
    if (c.wake <= now) {
      c.wake = never;
      release(c, released);
    }
    wake_ = std::min(wake_, c.wake);
    const bool is_unused = c.leases.empty() && c.polls.empty() && c.held.empty();
    if (is_unused && c.prefix) std::erase_if(by_prefix_, [&](const auto& entry) { return entry.second == &c; });
    it = is_unused ? caches_.erase(it) : std::next(it);
  }
  return released;
}

void cache_leases::drop_expired(leased_cache& c) const {
  std::erase_if(c.leases, [&](const auto& entry) { return entry.second.expiry <= ctx_.now.steady; });
}

void cache_leases::find_news(const std::string& name, leased_cache& c, instant verified) {
  for (const auto& [id, p] : c.polls) {
    const bool has_lease = c.leases.contains(p.from.lease);
    if (has_lease && p.from.position == c.position) continue;
    auto& group = groups_.at(id);
    if (has_lease || expiry_of(p, group.arrived, verified) > ctx_.now.steady) group.with_news.insert(name);
  }
}

// The work for a partial response depends on the caches with news, and hardly on the size of the group.
void cache_leases::respond(group_map::iterator it, const verification& verified) {
  const auto id = it->first;
  auto& group = it->second;
  const bool is_partial = id.first != 0 && ctx_.now.steady < std::min(group.due, group.partial_until);
  const auto with_news = std::exchange(group.with_news, {});
  wire::cache_lease_list response;
  std::size_t change_bytes = 0;
  std::erase_if(group.unanswered, [&](wire::cache_lease& poll) {
    if (is_partial && poll.refusal.empty() && !with_news.contains(poll.cache)) return false;
    auto& out = response.leases.emplace_back();
    if (const auto c = caches_.find(poll.cache); c != caches_.end())
      if (const auto p = c->second.polls.extract(id))
        out = grant(c->second, p.mapped(), group.arrived, verified(c->first));
    // A response carries no more changes than one cache retains. The client clears the remaining caches instead.
    change_bytes += out.payload_size();
    if (change_bytes > max_change_history_bytes && !std::exchange(out.changes, {}).empty()) out.reset = true;
    out.cache = poll.cache;
    out.refusal = poll.refusal;
    return true;
  });
  const auto call = *std::exchange(group.call, std::nullopt);
  const bool is_list = group.is_list;
  calls_.erase(call);
  response.keeps_others = !group.unanswered.empty();
  if (!response.keeps_others) groups_.erase(it);
  if (is_list) return ctx_.reply(call, std::move(response));
  auto& only = response.leases.front();
  if (!only.refusal.empty()) return ctx_.refuse(call, errc::limit, only.refusal);
  ctx_.reply(call, std::move(only));
}

wire::cache_lease cache_leases::grant(leased_cache& c, const pending_poll& p, instant arrived, instant verified) {
  touch(c);
  drop_expired(c);
  const auto expiry = expiry_of(p, arrived, verified);
  const bool is_new = !c.leases.contains(p.from.lease), is_valid = expiry > ctx_.now.steady;
  wire::cache_lease out;
  if (is_new && !is_valid) return out;
  out.at = {is_new ? ctx_.random.next() | 1 : p.from.lease, c.position};
  auto& granted = c.leases.try_emplace(out.at.lease, lease{c.position, expiry, p.follows}).first->second;
  granted.expiry = std::max(granted.expiry, expiry);
  if (p.settings != 0) granted.settings = p.settings;
  if (is_valid)
    out.valid = std::chrono::floor<wire::milliseconds>(scaled(expiry - arrived, 1.0 - ctx_.opt->clock_rate_error));
  const auto missed = c.position - p.from.position;
  out.reset = is_new || missed > c.history.size();
  if (out.reset) return out;
  for (auto i = c.history.size() - missed; i < c.history.size(); ++i)
    if (p.follows || !c.history[i].is_commit) out.changes.push_back(c.history[i].change);
  return out;
}

void cache_leases::release(leased_cache& c, std::vector<acknowledgement>& out) {
  auto acknowledged = c.position;
  for (const auto& [id, granted] : c.leases) {
    acknowledged = std::min(acknowledged, granted.acknowledged);
    c.wake = std::min(c.wake, granted.expiry);
  }
  while (!c.held.empty()) {
    auto& first = c.held.front();
    const auto due = first.position <= acknowledged ? inherited_until_ : first.deadline;
    if (ctx_.now.steady < due) {
      c.wake = std::min(c.wake, due);
      return;
    }
    out.push_back(std::move(first.what));
    c.held.pop_front();
    --held_count_;
  }
}

}  // namespace coterie::engine
