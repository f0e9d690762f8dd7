#include "net/strangers.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/sort.hpp"

namespace coterie::net {

bool strangers::add(const std::string& host, std::string what, clock::time_point now) {
  const auto key = std::pair(host, std::move(what));
  if (const auto it = all_.find(key); it != all_.end()) {
    const bool news = it->second.last + kept_for < now;
    it->second = {now, news ? 1 : it->second.count + 1};
    return news;
  }
  if (all_.size() >= max_kept) std::erase_if(all_, [&](const auto& e) { return e.second.last + kept_for < now; });
  if (all_.size() >= max_kept) return false;  // the counters still tell how many they are
  all_[key] = {now, 1};
  return true;
}

std::vector<std::string> strangers::lately(clock::time_point now) const {
  std::vector<std::pair<std::uint64_t, std::string>> found;
  for (const auto& [who, e] : all_)
    if (e.last + kept_for >= now)
      found.emplace_back(e.count, fmt::format("{} {} ({} times, the last {} s ago)", who.first, who.second, e.count,
                                              std::chrono::duration_cast<std::chrono::seconds>(now - e.last).count()));
  sort_by(found, &std::pair<std::uint64_t, std::string>::first, std::greater());
  found.resize(std::min(found.size(), max_told));
  std::vector<std::string> out;
  for (auto& f : found) out.push_back(std::move(f.second));
  return out;
}

}  // namespace coterie::net
