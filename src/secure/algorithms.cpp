#include "secure/algorithms.hpp"

#include <string>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#include "secure/derive.hpp"

namespace coterie::secure {

result<void> check_algorithms() {
  begin_openssl();
  std::string missing;
  const auto need = [&](const char* name, auto fetch, auto free) {
    auto* found = fetch(nullptr, name, nullptr);
    if (found == nullptr) missing += (missing.empty() ? "" : ", ") + std::string(name);
    free(found);
  };
  need("SHA256", EVP_MD_fetch, EVP_MD_free);
  need("SHA384", EVP_MD_fetch, EVP_MD_free);
  need("HKDF", EVP_KDF_fetch, EVP_KDF_free);
  need("AES-256-GCM", EVP_CIPHER_fetch, EVP_CIPHER_free);
  need("ED25519", EVP_SIGNATURE_fetch, EVP_SIGNATURE_free);
  need("CTR-DRBG", EVP_RAND_fetch, EVP_RAND_free);
  ERR_clear_error();
  if (missing.empty()) return {};
  const bool fips = EVP_default_properties_is_fips_enabled(nullptr) == 1;
  return fail(
      errc::bad_argument,
      fmt::format("OpenSSL on this machine does not provide {}: {}", missing,
                  fips ? "its configuration (openssl.cnf) allows only FIPS algorithms, but no FIPS provider is active. "
                         "Install and activate one, or set OPENSSL_CONF to a configuration without fips=yes"
                       : "its configuration (openssl.cnf) disables that algorithm. Set OPENSSL_CONF to a configuration "
                         "that enables it"));
}

}  // namespace coterie::secure
