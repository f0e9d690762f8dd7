#include "secure/validity.hpp"

#include <fmt/format.h>

#include "base/time_text.hpp"

namespace coterie::secure {

namespace {

constexpr auto expiry_notice = std::chrono::days(30);

const char* renewal_of(certificate_role role) {
  switch (role) {
    case certificate_role::node:
    case certificate_role::api:
      break;
    case certificate_role::node_chain:
    case certificate_role::api_chain:
      return "replace that file with a renewed chain";
    case certificate_role::own_ca:
      return "add a new CA to that file on all nodes, and then replace the certificates that the old one issued";
    case certificate_role::other_ca:
      return "replace any certificates that it issued, and then remove it from that file";
  }
  return "replace it with a new certificate, e.g. from coterie init --renew";
}

bool is_of_api(certificate_role role) { return role == certificate_role::api || role == certificate_role::api_chain; }

}  // namespace

std::string describe(const validity& v) {
  if (v.role == certificate_role::node) return "the node certificate in " + v.file;
  if (v.role == certificate_role::api) return "the API certificate in " + v.file;
  const bool is_ca = v.role == certificate_role::own_ca || v.role == certificate_role::other_ca;
  return fmt::format("the {} certificate '{}' in {}", is_ca ? "CA" : "intermediate", v.subject, v.file);
}

std::optional<certificate_problem> problem_of(const validity& v, wall_time now) {
  const bool refused = !v.covers(now) && v.role != certificate_role::other_ca;
  const char* effect = !refused ? "" : is_of_api(v.role) ? ", so clients refuse it" : ", so other nodes refuse it";
  if (refused && v.begins > now)
    return certificate_problem{fmt::format("{} is not valid before {}{}", describe(v), utc_minute(v.begins), effect),
                               "install a valid certificate, or correct the machine's clock", true};
  if (v.ends > now + expiry_notice) return std::nullopt;
  return certificate_problem{
      fmt::format("{} {} on {}{}", describe(v), v.ends <= now ? "expired" : "expires", utc_day(v.ends), effect),
      renewal_of(v.role), refused};
}

}  // namespace coterie::secure
