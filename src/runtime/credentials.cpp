#include "runtime/credentials.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/time_text.hpp"
#include "secure/certificate_files.hpp"
#include "secure/key_file.hpp"

namespace coterie::runtime {

result<std::shared_ptr<const secure::keyring>> load_keys(const driver_options& o) {
  if (!o.has_key()) return nullptr;
  return secure::load_keys(o.key_file, o.key_data, o.engine.cluster);
}

result<secure::certified> load_certificates(const driver_options& o) {
  if (o.certificates.certificate.empty()) return secure::certified{};
  return secure::load_certificates(o.certificates).map([&](std::shared_ptr<const secure::certificates> own) {
    return secure::certified{std::move(own), o.accept_uncertified};
  });
}

std::vector<std::filesystem::path> credential_files(const driver_options& o) {
  std::vector<std::filesystem::path> files{o.key_file};
  for (auto& path : o.certificates.all()) files.push_back(std::move(path));
  return files;
}

std::vector<secure::file_mark> marks_of(const std::vector<std::filesystem::path>& files) {
  std::vector<secure::file_mark> marks;
  for (const auto& f : files) marks.push_back(secure::mark_of(f));
  return marks;
}

std::vector<std::string> names_of(const secure::keyring& keys) {
  std::vector<std::string> out;
  for (std::size_t i = 0; i < keys.size(); ++i) out.push_back(keys.id(i).str());
  return out;
}

std::string in_words(const credentials& c) {
  const auto names = names_of(*c.keys);
  auto text = fmt::format("this node encrypts with the key {}{}{}", names.front(),
                          names.size() > 1 ? "; also accepts " : "", fmt::join(names.begin() + 1, names.end(), ", "));
  if (const auto& own = c.certificates.own)
    text += fmt::format("; has a certificate for {} until {}", fmt::join(own->names(), ", "), utc_day(own->ends()));
  return text;
}

std::string why_kept(const secure::certified& present, const secure::certified& found, wall_time now) {
  if (!present.own || !found.own || !present.own->valid_at(now) || found.own->valid_at(now)) return "";
  const auto& v = *std::ranges::find_if(found.own->validities(), [&](const auto& x) { return !x.covers(now); });
  const bool over = v.ends <= now;
  return fmt::format("{} {} {}", describe(v), over ? "expired on" : "is not valid before",
                     over ? utc_day(v.ends) : utc_minute(v.begins));
}

wire::conditions warnings_of(const std::vector<secure::validity>& all, wall_time now) {
  wire::conditions out;
  for (const auto& v : all)
    if (const auto p = problem_of(v, now)) {
      out.push_back(wire::make_condition("certificate_expiry", p->what, p->remedy));
      if (p->refused) out.back().level = wire::severity::critical;
    }
  return out;
}

wire::conditions warnings_of(const secure::certified& c, wall_time now) {
  if (!c.own) return {};
  auto out = warnings_of(c.own->validities(), now);
  if (c.keys_too)
    out.push_back(wire::make_condition("credentials_optional",
                                       "nodes without a certificate can still connect with the cluster key alone",
                                       "once all nodes have certificates, restart without --accept-uncertified"));
  return out;
}

wire::conditions reload_warnings(std::string_view kept, const std::string& error) {
  if (error.empty()) return {};
  return {wire::make_condition("credentials_not_loaded", fmt::format("{}: {}", kept, error),
                               "correct the file before the next restart")};
}

}  // namespace coterie::runtime
