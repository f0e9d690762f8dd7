#include "runtime/credentials.hpp"

#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/time_text.hpp"
#include "secure/certificate_files.hpp"
#include "secure/key_file.hpp"

namespace coterie::runtime {

namespace {
constexpr auto warned_before = std::chrono::days(30);
}  // namespace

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
  auto text = fmt::format("encrypts with the key {}{}{}", names.front(), names.size() > 1 ? "; also accepts " : "",
                          fmt::join(names.begin() + 1, names.end(), ", "));
  if (const auto& own = c.certificates.own)
    text += fmt::format("; has a certificate for {} until {}", fmt::join(own->names(), ", "), utc_day(own->ends()));
  return text;
}

std::string why_kept(const secure::certified& present, const secure::certified& found, const driver_options& o,
                     wall_time now) {
  if (!present.own || !found.own || !present.own->valid_at(now) || found.own->valid_at(now)) return "";
  const bool over = found.own->ends() <= now;
  return fmt::format("the certificate in {} {} {}", secure::full(o.certificates.certificate),
                     over ? "expired on" : "is not valid before",
                     over ? utc_day(found.own->ends()) : utc_minute(found.own->begins()));
}

std::vector<std::string> warnings_of(const credentials& c, const driver_options& o, wall_time now) {
  std::vector<std::string> out;
  const auto& own = c.certificates.own;
  if (own && own->begins() > now)
    out.push_back(
        fmt::format("the certificate of this node is not valid before {}, so other nodes refuse it: put a valid one "
                    "into {}, or correct the clock of this machine",
                    utc_minute(own->begins()), secure::full(o.certificates.certificate)));
  if (own && own->ends() <= now + warned_before) {
    const bool over = own->ends() <= now;
    out.push_back(fmt::format("the certificate of this node {} on {}{}: put a new one into {}",
                              over ? "expired" : "expires", utc_day(own->ends()),
                              over ? ", so other nodes refuse it" : "", secure::full(o.certificates.certificate)));
  }
  if (c.certificates.keys_too)
    out.emplace_back(
        "nodes without a certificate can still connect with the cluster key alone: once all nodes have certificates, "
        "restart this node without --accept-uncertified");
  return out;
}

}  // namespace coterie::runtime
