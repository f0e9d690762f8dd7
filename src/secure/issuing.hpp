// Creates the keys and certificates of a small certificate authority (CA), as PEM text. Knows no files and no clock.
#pragma once

#include <string>
#include <vector>

#include "base/result.hpp"
#include "base/secret_text.hpp"
#include "base/time.hpp"
#include "secure/certificates.hpp"

namespace coterie::secure {

struct validity_period {
  wall_time begins, ends;
};

struct certificate_request {
  std::string name;                ///< The common name, of at most 64 bytes.
  std::vector<std::string> hosts;  ///< Each becomes an IP or a DNS subject alternative name.
  certificates::text key;          ///< The subject's private key.
  validity_period valid;
};

/// Returns a new P-256 private key. Like the functions below, it fails with bad_argument if OpenSSL refuses.
result<secret_text> new_private_key();

/// Returns a self-signed CA certificate. Its subject is derived from the key, so all CA certificates of one key accept
/// the same issued certificates.
result<std::string> issue_ca_certificate(const certificates::text& key, validity_period);

/// Returns a certificate for TLS servers and clients. Fails if `ca_key` is not the key of `ca`.
result<std::string> issue_certificate(const certificate_request&, const certificates::text& ca,
                                      const certificates::text& ca_key);

/// Returns the time at which the first certificate in the text expires.
result<wall_time> certificate_expiry(const certificates::text&);

/// Returns whether a TLS client would accept the first certificate in the text for this host name or IP address.
bool is_valid_for_host(const certificates::text&, const std::string& host);

/// Returns the host names and IP addresses that the first certificate in the text lists.
std::vector<std::string> certified_hosts(const certificates::text&);

/// Returns whether the first certificate in the text was signed by the first one in `ca`.
bool is_signed_by(const certificates::text&, const certificates::text& ca);

}  // namespace coterie::secure
