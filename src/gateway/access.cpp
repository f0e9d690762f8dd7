#include "gateway/access.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "gateway/problems.hpp"
#include "secure/tokens.hpp"

namespace coterie::gateway {

namespace {

/// Nobody can point an address, or localhost, anywhere else.
bool is_own(std::string_view host, const std::vector<std::string>& own_names) {
  if (host.starts_with('[')) return true;
  host = host.substr(0, host.find(':'));
  if (host.ends_with('.')) host.remove_suffix(1);
  return host == "localhost" || host.find_first_not_of("0123456789.") == host.npos ||
         std::ranges::any_of(own_names, [&](const auto& name) { return lowered(name) == host; });
}

}  // namespace

void check_site(const request& r, const door& d, const std::vector<std::string>& own_names) {
  const auto host = lowered(r.host.value_or(""));
  if (!d.role && !is_own(host, own_names))
    throw problem{
        "not_allowed",
        fmt::format("the host name '{:.255}' is not allowed: connect by IP address, or add the name to api-names",
                    host)};
  if (r.origin && lowered(*r.origin) != "https://" + host && lowered(*r.origin) != "http://" + host)
    throw problem{"not_allowed", "cross-origin requests are not allowed: the Origin header must match the Host header"};
}

caller shown_in(const request& r) {
  constexpr std::string_view scheme = "bearer ";
  if (!r.authorization)
    throw problem{"no_token", "the request has no token: send the header Authorization: Bearer TOKEN"};
  std::string_view token = *r.authorization;
  const bool is_bearer = lowered(token.substr(0, scheme.size())) == scheme;
  token.remove_prefix(std::min(token.find_first_not_of(' ', scheme.size()), token.size()));
  const auto id = is_bearer ? secure::id_in_token(token) : std::nullopt;
  if (!id) throw problem{"no_token", "the Authorization header is malformed: expected Bearer cot_NAME_SECRET"};
  return {std::string(*id), secure::hash_of_token(token)};
}

// How long comparing takes tells of a hash, and nothing of the token that has it.
bool is_valid(const caller& shown, const machine::token_record* known, wall_time now) {
  return known != nullptr && known->hash == shown.hash && !has_expired(*known, now);
}

bool reaches(const caller& who, std::string_view name) {
  return who.names.empty() ||
         std::ranges::any_of(who.names, [&](const auto& first) { return name.starts_with(first); });
}

}  // namespace coterie::gateway
