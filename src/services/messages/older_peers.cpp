#include "services/messages/older_peers.hpp"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/level.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_unconfirmed_caches = 65'536, max_repeats_per_chore = 1'024;
constexpr duration repeat_interval = 1s;

bool knows_shared_stream(const swim::member& m) { return m.info.protocol_max >= level_with::shared_cache_stream; }
}  // namespace

bool older_peers::update(const swim::member& m) {
  const auto who = m.info.id;
  const bool is_older = !knows_shared_stream(m) && m.state != swim::member_state::left;
  const auto known = boots_.find(who);
  if (is_older && known != boots_.end() && known->second == m.inc.epoch) return false;
  forget(who);
  if (is_older) boots_.emplace(who, m.inc.epoch);
  return is_older;
}

void older_peers::forget(node_id who) {
  if (boots_.erase(who) == 0) return;
  for (auto it = caches_.begin(); it != caches_.end();) {
    it->second.missing.erase(who);
    it = it->second.missing.empty() ? caches_.erase(it) : std::next(it);
  }
}

bool older_peers::is_current(node_id who) const {
  const auto* m = members_.find(who);
  return m != nullptr && knows_shared_stream(*m);
}

std::string older_peers::refusal_of(const std::string& cache) const {
  if (caches_.size() < max_unconfirmed_caches || caches_.contains(cache)) return {};
  const auto* m = members_.find(*caches_.begin()->second.missing.begin());
  return fmt::format(
      "this node has reached its limit of {} caches with invalidations that a member of an older version has not "
      "confirmed: reconnect, upgrade or remove {}",
      max_unconfirmed_caches, m != nullptr ? m->info.name : "that member");
}

void older_peers::expect(const std::string& cache, std::uint64_t seq) {
  for (const auto& [who, boot] : boots_) expect(cache, seq, who);
}

void older_peers::expect(const std::string& cache, std::uint64_t seq, node_id from) {
  // A cache that is invalidated continuously keeps its time, so that its repetition is not postponed forever.
  auto& c = caches_.try_emplace(cache, unconfirmed{seq, ctx_.now.steady}).first->second;
  c.seq = std::max(c.seq, seq);
  c.missing.insert(from);
}

// The numbers of one cache rise, but not consecutively. Declaring the others gone makes the member clear that cache at
// once, instead of waiting for them.
void older_peers::send(node_id to, wire::invalidation v) {
  v.want_ack = true;
  links_.send(to, wire::invalidation_gone{v.cache, ctx_.boot, v.seq - 1});
  links_.send(to, wire::invalidations{ctx_.boot, std::vector(1, v)});
}

void older_peers::on_ack(node_id from, const wire::invalidation_ack& a) {
  const auto it = caches_.find(a.cache);
  if (it == caches_.end() || a.seq < it->second.seq) return;
  it->second.missing.erase(from);
  if (it->second.missing.empty()) caches_.erase(it);
}

// A repetition clears the whole cache, so no keys need to be retained. A member that has the original only confirms it.
void older_peers::chore() {
  if (std::ranges::none_of(boots_, [this](const auto& peer) { return members_.lives(peer.first); })) return;
  std::size_t repeats = 0;
  for (auto it = caches_.begin(); it != caches_.end() && repeats < max_repeats_per_chore; ++it) {
    auto& [cache, c] = *it;
    if (ctx_.now.steady < c.sent + repeat_interval) continue;
    for (const auto who : c.missing) {
      if (!members_.lives(who)) continue;
      send(who, {cache, c.seq, std::nullopt});
      c.sent = ctx_.now.steady;
      ++repeats;
    }
  }
}

}  // namespace coterie::engine
