#include "secure/certificate_files.hpp"

#include <fmt/format.h>

#include "secure/keyring.hpp"
#include "secure/safe_file.hpp"

namespace coterie::secure {

namespace {
constexpr std::size_t longest_chain = 1u << 20;  // the authorities of a system have 200 KiB
}

std::vector<std::filesystem::path> certificate_files::all() const {
  std::vector<std::filesystem::path> named;
  for (const auto* p : {&authorities, &certificate, &key})
    if (!p->empty()) named.push_back(*p);
  return named;
}

result<std::shared_ptr<const certificates>> load_certificates(const certificate_files& f) {
  const auto key = f.key.empty() ? f.certificate : f.key;
  const secret_memory first(longest_chain), second(longest_chain), third(longest_chain);
  const auto read = [](const std::filesystem::path& p, const secret_memory& to, auto reader) {
    return reader(p, to.all())
        .map([&](std::size_t size) {
          return certificates::text{full(p), as_text(to.all().first(size))};
        })
        .map_error([&](const failure& why) {
          return failure{why.code, fmt::format("{}: {}", full(p), why.message)};
        });
  };
  const auto authorities = read(f.authorities, first, read_public), own = read(f.certificate, second, read_public),
             secret = read(key, third, read_secrets);
  if (authorities && own && f.key.empty() && own->all.find(" CERTIFICATE-----") != own->all.npos &&
      own->all.find("PRIVATE KEY-----") == own->all.npos)
    return fail(
        errc::bad_argument,
        fmt::format(
            "{} contains the certificate without its private key: set the private key file with --certificate-key",
            full(f.certificate)));
  for (const auto* r : {&authorities, &own, &secret})
    if (!*r) return tl::unexpected(r->error());
  return certificates::parse({*authorities, *own, *secret});
}

}  // namespace coterie::secure
