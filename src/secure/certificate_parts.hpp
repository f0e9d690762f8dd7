// Certificates as OpenSSL has them. Private to src/secure.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include "secure/certificates.hpp"

namespace coterie::secure {

template <auto Free>
struct freed_by {
  template <class T>
  void operator()(T* x) const {
    Free(x);
  }
};
using x509 = std::unique_ptr<X509, freed_by<X509_free>>;
using private_key = std::unique_ptr<EVP_PKEY, freed_by<EVP_PKEY_free>>;
using x509_store = std::unique_ptr<X509_STORE, freed_by<X509_STORE_free>>;

struct certificates::parts {
  x509_store believed;
  x509 own;
  std::vector<x509> between;  ///< own and an authority
  private_key key;
  bool give_to(SSL_CTX*) const;
};

result<std::vector<x509>> certificates_in(const certificates::text&);
result<private_key> key_in(const certificates::text&);

/// The DNS names that a certificate is for; with none its common name, which may be empty.
std::vector<std::string> names_in(const X509*);

validity validity_of(const X509*, certificate_role, std::string file);

/// TLS 1.3 with one cipher, whatever this machine's settings allow to programs.
bool speak_tls_13(SSL_CTX*);

struct verdict {
  std::string doubt;          ///< why nobody vouches for it; empty when somebody does
  std::vector<x509> chain{};  ///< From the certificate itself up to its CA.
};
/// Whatever the date is. `between` may be null.
verdict verify(X509_STORE* believed, X509*, STACK_OF(X509) * between);

}  // namespace coterie::secure
