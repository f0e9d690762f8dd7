#include "services/tokens/token_expiry.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/sort.hpp"
#include "base/time_text.hpp"
#include "services/tokens/tokens.hpp"

namespace coterie::engine {

namespace {
constexpr std::chrono::milliseconds longest_notice = std::chrono::days(30);

std::chrono::milliseconds lifetime_of(const wire::token_expiry& t) { return t.ends - t.added; }

/// A token's notice begins this long before its expiry, and ends this long after it.
std::chrono::milliseconds notice_period(const wire::token_expiry& t) {
  return std::min(longest_notice, lifetime_of(t) / 3);
}
}  // namespace

std::vector<wire::token_expiry> token_expiries(const machine::machine& m, wall_time now) {
  std::vector<wire::token_expiry> all;
  for (const auto& [id, token] : tokens_in(m).all())
    if (wire::token_expiry t{id, token.added, token.ends}; t.ends != wall_time() && now - notice_period(t) < t.ends)
      all.push_back(std::move(t));
  return all;
}

void add_token_conditions(const machine::machine& m, wall_time now, wire::conditions& all) {
  auto due = token_expiries(m, now);
  std::erase_if(due, [&](const auto& t) { return now + notice_period(t) < t.ends; });
  sort_by(due, [&](const auto& t) { return std::chrono::abs(t.ends - now); });
  for (const bool has_expired : {false, true}) {
    std::vector<std::string> ids, dated;
    for (const auto& t : due)
      if ((t.ends <= now) == has_expired) {
        ids.push_back(t.id);
        dated.push_back(fmt::format("{} ({})", t.id, utc_minute(t.ends)));
      }
    if (ids.empty()) continue;
    all.push_back(wire::make_condition("token_expiry",
                                       fmt::format("the API token{} {} {}", ids.size() == 1 ? "" : "s",
                                                   wire::some_names(dated), has_expired ? "expired" : "will expire"),
                                       "give the applications a token with a new name, and then remove this one", ids));
  }
}

}  // namespace coterie::engine
