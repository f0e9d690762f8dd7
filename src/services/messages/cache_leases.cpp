#include "services/messages/cache_leases.hpp"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

namespace coterie::engine {

namespace {
constexpr std::size_t max_cache_clients = 4'096, max_poll_leases = 64, max_held_acknowledgements = 65'536;
constexpr std::size_t max_change_history_bytes = 128u << 10;
constexpr std::chrono::milliseconds min_cache_lease = 500ms;
constexpr int polls_per_lease = 4;
}  // namespace

void cache_leases::poll(call_id id, const wire::poll_cache& request) {
  if (request.max_staleness < min_cache_lease)
    return ctx_.refuse(id, errc::bad_argument,
                       fmt::format("a cache's maximum staleness must be at least {} ms", min_cache_lease.count()));
  if (request.leases.size() > max_poll_leases)
    return ctx_.refuse(id, errc::bad_argument, fmt::format("a poll may list at most {} leases", max_poll_leases));
  auto& c = caches_[request.cache];
  touch(c);
  const auto own = std::ranges::find_if(
      request.leases, [&](const auto& p) { return c.leases.contains(p.lease) && p.position <= c.position; });
  const auto from = own == request.leases.end() ? wire::cache_position() : *own;
  if (request.release) {
    c.leases.erase(from.lease);
    return ctx_.reply(id, wire::cache_lease{});
  }
  if (from.lease != 0) {
    auto& acknowledged = c.leases.at(from.lease).acknowledged;
    acknowledged = std::max(acknowledged, from.position);
  }
  if (c.polls.size() >= max_cache_clients || (from.lease == 0 && c.leases.size() >= max_cache_clients))
    return ctx_.refuse(
        id, errc::limit,
        fmt::format("this node has reached its limit of {} clients of one cache: use another node", max_cache_clients));
  const duration staleness = std::min(request.max_staleness, wire::max_cache_lease);
  // Behind a load balancer, the client must return to each of its nodes before the lease there expires.
  const auto wait = staleness / (polls_per_lease * std::max<std::ptrdiff_t>(1, std::ssize(request.leases)));
  c.polls.emplace(id, pending_poll{from, staleness, ctx_.now.steady, ctx_.now.steady + wait});
  cache_of_.emplace(id, request.cache);
}

bool cache_leases::cancel(call_id id) {
  const auto found = cache_of_.extract(id);
  if (!found) return false;
  caches_.at(found.mapped()).polls.erase(id);
  return true;
}

void cache_leases::record(const std::string& cache, const std::optional<std::string>& key, const std::string& mark) {
  const auto found = caches_.find(cache);
  if (found == caches_.end()) return;
  auto& c = found->second;
  ++c.position;
  c.history.push_back({key.value_or(mark), !key});
  c.history_bytes += c.history.back().size();
  // A client whose position precedes the history clears its cache.
  const auto kept_bytes = key || !mark.empty() ? max_change_history_bytes : 0;
  while (c.history_bytes > kept_bytes) {
    c.history_bytes -= c.history.front().size();
    c.history.pop_front();
  }
  touch(c);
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
  std::vector<acknowledgement> released;
  wake_ = never;
  for (auto it = caches_.begin(); it != caches_.end();) {
    auto& c = it->second;
    if (c.wake <= now) {
      c.wake = never;
      std::erase_if(c.leases, [&](const auto& entry) { return entry.second.expiry <= now; });
      if (!c.polls.empty()) respond(c, verified(it->first));
      release(c, released);
    }
    wake_ = std::min(wake_, c.wake);
    it = c.leases.empty() && c.polls.empty() && c.held.empty() ? caches_.erase(it) : std::next(it);
  }
  return released;
}

void cache_leases::respond(leased_cache& c, instant verified) {
  const auto now = ctx_.now.steady;
  for (auto it = c.polls.begin(); it != c.polls.end();) {
    const auto& p = it->second;
    const auto expiry = std::min(p.arrived, verified) + p.max_staleness;
    const bool has_news = c.leases.contains(p.from.lease) ? p.from.position < c.position : expiry > now;
    if (has_news || p.due <= now) {
      ctx_.reply(it->first, grant(c, p, expiry));
      cache_of_.erase(it->first);
      it = c.polls.erase(it);
    } else {
      c.wake = std::min(c.wake, p.due);
      ++it;
    }
  }
}

wire::cache_lease cache_leases::grant(leased_cache& c, const pending_poll& p, instant expiry) {
  const bool is_new = !c.leases.contains(p.from.lease), is_valid = expiry > ctx_.now.steady;
  wire::cache_lease out;
  if (is_new && !is_valid) return out;
  out.at = {is_new ? ctx_.random.next() | 1 : p.from.lease, c.position};
  auto& granted = c.leases.try_emplace(out.at.lease, lease{c.position, expiry}).first->second;
  granted.expiry = std::max(granted.expiry, expiry);
  if (is_valid)
    out.valid = std::chrono::floor<wire::milliseconds>(scaled(expiry - p.arrived, 1.0 - ctx_.opt->clock_rate_error));
  const auto missed = c.position - p.from.position;
  out.reset = is_new || missed > c.history.size();
  if (!out.reset) out.changes.assign(c.history.end() - static_cast<std::ptrdiff_t>(missed), c.history.end());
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
