#include "secure/server_tls.hpp"

#include <array>

#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/assert.hpp"
#include "secure/certificate_parts.hpp"
#include "secure/derive.hpp"
#include "secure/keyring.hpp"
#include "secure/safe_file.hpp"
#include "secure/traffic_keys.hpp"

namespace coterie::secure {

namespace {

constexpr std::size_t record_bytes = 16u << 10;  // OpenSSL's buffers never get larger than what they are given at once

template <class Reader, class Parser>
auto parse_file(const std::filesystem::path& p, Reader read, Parser parse) {
  const secret_memory text(most_in_file);
  return read(p, text.all())
      .map_error([&](const failure& why) {
        return failure{why.code, fmt::format("{}: {}", full(p), why.message)};
      })
      .and_then([&](std::size_t size) {
        return parse({full(p), as_text(text.all().first(size))});
      });
}

}  // namespace

struct server_certificate::context {
  std::unique_ptr<SSL_CTX, freed_by<SSL_CTX_free>> ssl{SSL_CTX_new(TLS_server_method())};
};

server_certificate::server_certificate() : context_(std::make_unique<context>()) {}
server_certificate::~server_certificate() = default;

result<std::shared_ptr<const server_certificate>> server_certificate::load(const std::filesystem::path& certificate,
                                                                           const std::filesystem::path& key) {
  begin_openssl();
  const auto chain = parse_file(certificate, read_public, certificates_in);
  if (!chain) return tl::unexpected(chain.error());
  const auto& key_file = key.empty() ? certificate : key;
  const auto secret = parse_file(key_file, read_secrets, key_in);
  if (!secret) return tl::unexpected(secret.error());
  if (X509_check_private_key(chain->front().get(), secret->get()) != 1)
    return fail(errc::bad_argument,
                fmt::format("{}: its key does not match the certificate in {}", full(key_file), full(certificate)));

  std::shared_ptr<server_certificate> made(new server_certificate);
  for (const auto& x : *chain)
    made->validities_.push_back(validity_of(
        x.get(), x == chain->front() ? certificate_role::api : certificate_role::api_chain, full(certificate)));
  SSL_CTX* c = made->context_->ssl.get();
  COTERIE_ASSERT(c != nullptr);
  bool taken = SSL_CTX_use_certificate(c, chain->front().get()) == 1 && SSL_CTX_use_PrivateKey(c, secret->get()) == 1;
  for (const auto& x : std::span(*chain).subspan(1)) taken = taken && SSL_CTX_add1_chain_cert(c, x.get()) == 1;
  if (SSL_CTX_get_min_proto_version(c) < TLS1_2_VERSION) SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION);
  SSL_CTX_set_options(c, SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_mode(c, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_session_cache_mode(c, SSL_SESS_CACHE_OFF);
  if (taken) return made;
  const char* why = ERR_reason_error_string(ERR_peek_last_error());
  return fail(errc::bad_argument, fmt::format("{}: this certificate cannot be used for a TLS connection ({})",
                                              full(certificate), why != nullptr ? why : "?"));
}

struct server_tls::connection {
  std::unique_ptr<SSL, freed_by<SSL_free>> ssl;
  traffic_keys traffic;
};

server_tls::server_tls(const server_certificate& c) : ssl_(std::make_unique<connection>()) {
  ssl_->ssl.reset(SSL_new(c.context_->ssl.get()));
  BIO* in = BIO_new(BIO_s_mem());
  BIO* out = BIO_new(BIO_s_mem());
  COTERIE_ASSERT(ssl_->ssl != nullptr && in != nullptr && out != nullptr);
  SSL_set_bio(ssl_->ssl.get(), in, out);
  SSL_set_accept_state(ssl_->ssl.get());
}

server_tls::~server_tls() = default;

void server_tls::drain(std::string& sealed) {
  BIO* out = SSL_get_wbio(ssl_->ssl.get());
  const auto had = sealed.size(), more = BIO_ctrl_pending(out);
  sealed.resize(had + more);
  if (more > 0) BIO_read(out, sealed.data() + had, static_cast<int>(more));
}

server_tls::state server_tls::take(std::string_view came, std::string& plain, std::string& sealed) {
  SSL* s = ssl_->ssl.get();
  std::array<char, record_bytes> part;
  while (!came.empty()) {
    const auto some = came.substr(0, record_bytes);
    came.remove_prefix(some.size());
    BIO_write(SSL_get_rbio(s), some.data(), static_cast<int>(some.size()));
    ERR_clear_error();
    for (std::size_t n = 0; SSL_read_ex(s, part.data(), part.size(), &n) == 1;) {
      plain.append(part.data(), n);
      ssl_->traffic.on_read(n);
    }
    const int why = SSL_get_error(s, 0);
    drain(sealed);
    if (why != SSL_ERROR_WANT_READ) return why == SSL_ERROR_ZERO_RETURN ? state::closed : state::failed;
  }
  return state::goes_on;
}

bool server_tls::write(std::string_view plain, std::string& sealed) {
  for (std::size_t n = 0; !plain.empty(); plain.remove_prefix(n)) {
    const auto some = plain.substr(0, record_bytes);
    ssl_->traffic.before_write(ssl_->ssl.get(), some.size());
    ERR_clear_error();
    if (SSL_write_ex(ssl_->ssl.get(), some.data(), some.size(), &n) != 1) return false;
    drain(sealed);
  }
  return true;
}

void server_tls::update_keys_after(std::uint64_t size) { ssl_->traffic.max_bytes = size; }

void server_tls::close(std::string& sealed) {
  ERR_clear_error();
  if (SSL_is_init_finished(ssl_->ssl.get()) == 1) SSL_shutdown(ssl_->ssl.get());
  drain(sealed);
}

}  // namespace coterie::secure
