#include "kernel/seed_addresses.hpp"

#include <algorithm>
#include <utility>

namespace coterie::engine {

void seed_addresses::on_resolved(const address& seed, std::vector<address> several) {
  resolved_[seed] = several.empty() ? std::vector{seed} : std::move(several);
  all_.clear();
  for (const auto& s : seeds_) {
    if (const auto it = resolved_.find(s); it != resolved_.end())
      all_.insert(all_.end(), it->second.begin(), it->second.end());
    else
      all_.push_back(s);
  }
}

bool seed_addresses::contains(const address& a) const { return std::ranges::count(all_, a) > 0; }

bool seed_addresses::may_contain(const address& a) const {
  return contains(a) || std::ranges::any_of(seeds_, [&](const address& s) {
           const bool is_name =
               s.host.find_first_not_of("0123456789.") != std::string::npos && s.host.find(':') == std::string::npos;
           return is_name && s.port == a.port && !resolved_.contains(s);
         });
}

}  // namespace coterie::engine
