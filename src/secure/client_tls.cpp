#include "secure/client_tls.hpp"

#include <array>
#include <system_error>
#include <utility>

#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/assert.hpp"
#include "secure/certificate_parts.hpp"
#include "secure/derive.hpp"

namespace coterie::secure {

namespace {
std::string describe_openssl_error(unsigned long error) {
  if (ERR_SYSTEM_ERROR(error)) return std::generic_category().message(ERR_GET_REASON(error));
  const char* text = ERR_reason_error_string(error);
  return text != nullptr ? text : "unknown error";
}
}  // namespace

struct client_trust::context {
  std::unique_ptr<SSL_CTX, freed_by<SSL_CTX_free>> ssl{SSL_CTX_new(TLS_client_method())};
};

client_trust::client_trust() : context_(std::make_unique<context>()) {}
client_trust::~client_trust() = default;

result<std::shared_ptr<const client_trust>> client_trust::load(const std::filesystem::path& ca_file) {
  begin_openssl();
  std::shared_ptr<client_trust> trust(new client_trust);
  SSL_CTX* c = trust->context_->ssl.get();
  COTERIE_ASSERT(c != nullptr);
  if (SSL_CTX_get_min_proto_version(c) < TLS1_2_VERSION) SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION);
  SSL_CTX_set_options(c, SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_verify(c, SSL_VERIFY_PEER, nullptr);
  ERR_clear_error();
  if (ca_file.empty())
    SSL_CTX_set_default_verify_paths(c);
  else if (SSL_CTX_load_verify_file(c, ca_file.c_str()) != 1)
    return fail(errc::bad_argument, fmt::format("cannot read CA certificates from {} ({}): specify a PEM file",
                                                ca_file.string(), describe_openssl_error(ERR_peek_error())));
  return trust;
}

struct client_tls::connection {
  std::unique_ptr<SSL, freed_by<SSL_free>> ssl;
  unsigned long error = 0;
};

client_tls::client_tls(const client_trust& trust, const std::string& host, std::string request)
    : ssl_(std::make_unique<connection>()), request_(std::move(request)) {
  ssl_->ssl.reset(SSL_new(trust.context_->ssl.get()));
  SSL* s = ssl_->ssl.get();
  BIO* in = BIO_new(BIO_s_mem());
  BIO* out = BIO_new(BIO_s_mem());
  COTERIE_ASSERT(s != nullptr && in != nullptr && out != nullptr && !host.empty());
  SSL_set_bio(s, in, out);
  SSL_set_connect_state(s);
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(s), host.c_str()) == 1) return;
  SSL_set_hostflags(s, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  const bool checks_host = X509_VERIFY_PARAM_set1_host(SSL_get0_param(s), host.data(), host.size()) == 1;
  COTERIE_ASSERT(checks_host);
  SSL_set_tlsext_host_name(s, host.c_str());
}

client_tls::~client_tls() = default;

client_tls::state client_tls::advance(std::string_view received, std::string& plain, std::string& sealed) {
  SSL* s = ssl_->ssl.get();
  std::array<char, 16u << 10> part;
  std::size_t size = 0;
  if (!received.empty()) BIO_write_ex(SSL_get_rbio(s), received.data(), received.size(), &size);
  ERR_clear_error();
  // Writing completes the handshake first, and fails if the certificate is rejected.
  if (!request_.empty() && SSL_write_ex(s, request_.data(), request_.size(), &size) == 1) request_.clear();
  while (request_.empty() && SSL_read_ex(s, part.data(), part.size(), &size) == 1) plain.append(part.data(), size);
  const int outcome = SSL_get_error(s, 0);
  ssl_->error = ERR_peek_error();
  while (BIO_read_ex(SSL_get_wbio(s), part.data(), part.size(), &size) == 1) sealed.append(part.data(), size);

  if (outcome == SSL_ERROR_WANT_READ) return request_.empty() ? state::open : state::handshaking;
  if (outcome == SSL_ERROR_ZERO_RETURN) return state::closed;
  const auto verified = SSL_get_verify_result(s);
  if (verified == X509_V_ERR_HOSTNAME_MISMATCH || verified == X509_V_ERR_IP_ADDRESS_MISMATCH) return state::wrong_host;
  return verified == X509_V_OK ? state::failed : state::untrusted;
}

std::string client_tls::reason() const {
  const auto verified = SSL_get_verify_result(ssl_->ssl.get());
  return verified != X509_V_OK ? X509_verify_cert_error_string(verified) : describe_openssl_error(ssl_->error);
}

}  // namespace coterie::secure
