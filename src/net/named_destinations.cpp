#include "net/named_destinations.hpp"

#include <algorithm>
#include <cstddef>

#include "net/endpoint.hpp"

namespace coterie::net {

namespace {
constexpr std::size_t max_destinations = 8'192, max_copies = 8;
constexpr auto answer_time = std::chrono::milliseconds(250);
}  // namespace

std::vector<named_destinations::endpoint> named_destinations::choose(const address& name, std::vector<endpoint> all,
                                                                     clock::time_point now) {
  if (known_.size() >= max_destinations) known_.clear();
  all.resize(std::min(all.size(), max_copies));
  auto expected = std::ranges::find_if(all, [&](const endpoint& e) { return known_[e].was_heard; });
  if (expected == all.end()) expected = all.begin();
  for (auto it = all.begin(); it != all.end(); ++it) {
    auto& d = known_[*it];
    d.name = name;
    d.stands_for_name = it == expected;
    if (!d.unanswered_since) d.unanswered_since = now;
    if (d.was_heard && now - *d.unanswered_since < answer_time) return {all.begin(), it + 1};
  }
  return all;
}

void named_destinations::on_datagram(const endpoint& from) {
  const auto it = known_.find(from);
  if (it == known_.end()) return;
  it->second.was_heard = true;
  it->second.unanswered_since.reset();
}

std::optional<address> named_destinations::on_refused(const endpoint& to) {
  const auto it = known_.find(to);
  if (it == known_.end()) return to_address(to);
  it->second.was_heard = false;
  return it->second.stands_for_name ? std::optional(it->second.name) : std::nullopt;
}

}  // namespace coterie::net
