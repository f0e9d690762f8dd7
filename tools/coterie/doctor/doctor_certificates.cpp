// Checks the expiry of the certificates of the node and its API, of their chains and of the trusted CAs.
#include <chrono>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "doctor/doctor.hpp"
#include "secure/certificate_files.hpp"
#include "secure/server_tls.hpp"

namespace coterie::command {

namespace {

const char* check_name(secure::certificate_role role) {
  using enum secure::certificate_role;
  return role == node         ? "certificate"
         : role == node_chain ? "certificate chain"
         : role == api        ? "api certificate"
         : role == api_chain  ? "api certificate chain"
                              : "ca certificate";
}

finding expiry_of(const secure::validity& v, const std::string& names) {
  const auto now = wall_now();
  if (const auto p = problem_of(v, now))
    return {check_name(v.role), p->refused ? verdict::wrong : verdict::warning, p->what, p->remedy};
  const auto days = std::chrono::floor<std::chrono::days>(v.ends - now).count();
  return {check_name(v.role), verdict::ok, fmt::format("for {}, for {} more days, in {}", names, days, v.file), ""};
}

}  // namespace

findings check_certificates(const looked_at& l) {
  const auto& o = l.options;
  findings all;
  const auto unusable = [&](const char* check, const failure& why) {
    // Otherwise, the check of the settings has reported it.
    if (!has_settings_to_check(l)) all.push_back(refusal(check, why.message));
  };
  if (!o.certificate_file.empty()) {
    if (const auto own = secure::load_certificates({o.authority_file, o.certificate_file, o.certificate_key_file})) {
      const auto names = fmt::format("{}", fmt::join((*own)->names(), ", "));
      for (const auto& v : (*own)->validities())
        all.push_back(expiry_of(v, v.role == secure::certificate_role::node ? names : v.subject));
    } else {
      unusable("certificate", own.error());
    }
  }
  if (!o.api_certificate.empty()) {
    if (const auto api = secure::server_certificate::load(o.api_certificate, o.api_certificate_key)) {
      for (const auto& v : (*api)->validities()) all.push_back(expiry_of(v, v.subject));
    } else {
      unusable("api certificate", api.error());
    }
  }
  return all;
}

}  // namespace coterie::command
