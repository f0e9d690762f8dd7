#include "secure/tls.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/assert.hpp"
#include "secure/certificate_parts.hpp"
#include "secure/derive.hpp"
#include "secure/traffic_keys.hpp"

namespace coterie::secure {

namespace {

constexpr std::string_view identity_begins = "coterie ";  // then the key's id
constexpr std::array<unsigned char, 2> cipher{0x13, 0x02};
constexpr std::array<unsigned char, 1> same_for_all{1};  // OpenSSL wants a context where sessions meet certificates
constexpr const char* cipher_name = "TLS_AES_256_GCM_SHA384";

/// What a key gives, as OpenSSL wants it; null when it has no memory.
SSL_SESSION* session_of(SSL* ssl, byte_view key) {
  SSL_SESSION* s = SSL_SESSION_new();
  const auto* chars = reinterpret_cast<const unsigned char*>(key.data());
  if (s != nullptr && SSL_SESSION_set1_master_key(s, chars, key.size()) == 1 &&
      SSL_SESSION_set_cipher(s, SSL_CIPHER_find(ssl, cipher.data())) == 1 &&
      SSL_SESSION_set1_id_context(s, same_for_all.data(), same_for_all.size()) == 1 &&
      SSL_SESSION_set_protocol_version(s, TLS1_3_VERSION) == 1)
    return s;
  SSL_SESSION_free(s);
  return nullptr;
}

std::string identity_of(key_id id) { return std::string(identity_begins) + id.str(); }

std::optional<key_id> id_in(std::string_view identity) {
  if (!identity.starts_with(identity_begins)) return std::nullopt;
  identity.remove_prefix(identity_begins.size());
  key_id id;
  return from_hex(identity, id.bytes) ? std::optional(id) : std::nullopt;
}

const char* last_error() {
  const char* why = ERR_reason_error_string(ERR_peek_last_error());
  return why != nullptr ? why : "no reason given";
}

/// The same at both ends of this connection, and at no other.
std::array<std::byte, 32> exported(SSL* ssl, std::string_view label) {
  std::array<std::byte, 32> out{};
  const int done = SSL_export_keying_material(ssl, reinterpret_cast<unsigned char*>(out.data()), out.size(),
                                              label.data(), label.size(), nullptr, 0, 0);
  COTERIE_ASSERT(done == 1);
  return out;
}

/// That who dials, or who accepts, has this key. It is worth nothing on another connection.
void prove(SSL* ssl, byte_view secret, tls_end::role by, std::span<std::byte> out) {
  derive(secret, exported(ssl, "EXPORTER-coterie-key"),
         by == tls_end::role::dials ? "coterie dials" : "coterie accepts", out);
}

/// The peer's certificate; null when it has none.
const X509* certificate_of(const SSL* s) { return SSL_get0_peer_certificate(s); }

}  // namespace

bool speak_tls_13(SSL_CTX* c) {
  SSL_CTX_clear_options(c, SSL_OP_NO_TLSv1_3);
  return SSL_CTX_set_max_proto_version(c, TLS1_3_VERSION) == 1 &&
         SSL_CTX_set_min_proto_version(c, TLS1_3_VERSION) == 1 && SSL_CTX_set_ciphersuites(c, cipher_name) == 1;
}

struct tls_setup::context {
  SSL_CTX* ssl = nullptr;
  ~context() { SSL_CTX_free(ssl); }
};

/// The user data of its SSL is the tls_end itself.
struct tls_end::connection {
  SSL* ssl = nullptr;
  const tls_setup setup;  // with the keys
  std::string identity;
  traffic_keys traffic;
  explicit connection(const tls_setup& s) : setup(s) {}
  ~connection() { SSL_free(ssl); }
  byte_view secret(std::size_t key) const {
    const auto& keys = *setup.keys_;
    return setup.purpose_ == tls_setup::purpose::peers ? keys.for_streams(key) : keys.for_control(key);
  }

  static tls_end& of(SSL* s) { return *static_cast<tls_end*>(SSL_get_app_data(s)); }
  static int use_key(SSL*, const EVP_MD*, const unsigned char**, std::size_t*, SSL_SESSION**);
  static int find_key(SSL*, const unsigned char*, std::size_t, SSL_SESSION**);
  static int read(BIO*, char*, int);
  static int write(BIO*, const char*, int);
  static long control(BIO*, int, long, void*);  // NOLINT(google-runtime-int): OpenSSL's signature
  static BIO_METHOD* method();
};

// ---- what OpenSSL calls --------------------------------------------------------------------------------------------

/// The one who dials shows its first key.
int tls_end::connection::use_key(SSL* s, const EVP_MD*, const unsigned char** id, std::size_t* id_size,
                                 SSL_SESSION** session) {
  auto& c = *of(s).ssl_;
  *session = session_of(s, c.secret(0));
  if (*session == nullptr) return 0;
  of(s).key_ = c.setup.keys_->id(0);
  c.identity = identity_of(*of(s).key_);
  *id = reinterpret_cast<const unsigned char*>(c.identity.data());
  *id_size = c.identity.size();
  return 1;
}

/// Without a session there is no key in common: it's certificates then, or nothing.
int tls_end::connection::find_key(SSL* s, const unsigned char* id, std::size_t size, SSL_SESSION** session) {
  *session = nullptr;
  const auto named = id_in({reinterpret_cast<const char*>(id), size});
  if (!named) return 1;
  of(s).key_ = named;
  const auto& c = *of(s).ssl_;
  const auto found = c.setup.keys_->find(*named);
  if (!found) return 1;
  *session = session_of(s, c.secret(*found));
  return *session != nullptr ? 1 : 0;
}

int tls_end::connection::read(BIO* b, char* to, int most) {
  BIO_clear_retry_flags(b);
  auto& in = static_cast<tls_end*>(BIO_get_data(b))->in_;
  if (in.empty()) {
    BIO_set_retry_read(b);
    return -1;
  }
  const auto n = std::min(in.size(), static_cast<std::size_t>(most));
  std::memcpy(to, in.data(), n);
  in = in.subspan(n);
  return static_cast<int>(n);
}

int tls_end::connection::write(BIO* b, const char* from, int size) {
  BIO_clear_retry_flags(b);
  auto& out = static_cast<tls_end*>(BIO_get_data(b))->out_;
  const auto v = as_bytes({from, static_cast<std::size_t>(size)});
  out.insert(out.end(), v.begin(), v.end());
  return size;
}

long tls_end::connection::control(BIO*, int what, long, void*) {  // NOLINT(google-runtime-int)
  return what == BIO_CTRL_FLUSH ? 1 : 0;
}

BIO_METHOD* tls_end::connection::method() {
  static BIO_METHOD* const m = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "coterie");
    COTERIE_ASSERT(made != nullptr);
    BIO_meth_set_read(made, &read);
    BIO_meth_set_write(made, &write);
    BIO_meth_set_ctrl(made, &control);
    return made;
  }();
  return m;
}

// ---- tls_setup -----------------------------------------------------------------------------------------------------

tls_setup::tls_setup(std::shared_ptr<const keyring> keys, purpose p, certified by)
    : keys_(std::move(keys)), purpose_(p), certified_(std::move(by)), context_(std::make_shared<context>()) {
  SSL_CTX* c = context_->ssl = SSL_CTX_new(TLS_method());
  COTERIE_ASSERT(c != nullptr);
  const bool ok = speak_tls_13(c);
  COTERIE_ASSERT(ok);
  SSL_CTX_set_num_tickets(c, 0);
  SSL_CTX_set_session_cache_mode(c, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_session_id_context(c, same_for_all.data(), same_for_all.size());
  if (!certified_.own || certified_.keys_too) {
    SSL_CTX_set_psk_use_session_callback(c, &tls_end::connection::use_key);
    SSL_CTX_set_psk_find_session_callback(c, &tls_end::connection::find_key);
  }
  if (!certified_.own) return;
  const bool taken = certified_.own->parts_->give_to(c);
  COTERIE_ASSERT(taken);  // certificates::parse refuses what is not
}

// ---- tls_end -------------------------------------------------------------------------------------------------------

tls_end::tls_end(const tls_setup& setup, role r) : role_(r), ssl_(std::make_unique<connection>(setup)) {
  ssl_->ssl = SSL_new(setup.context_->ssl);
  BIO* b = BIO_new(connection::method());
  COTERIE_ASSERT(ssl_->ssl != nullptr && b != nullptr);
  BIO_set_data(b, this);
  BIO_set_init(b, 1);
  SSL_set_bio(ssl_->ssl, b, b);
  SSL_set_app_data(ssl_->ssl, this);
  // Without certificates there is nobody to trust one: who accepts has none to show, and who dials believes none.
  if (r == role::dials || setup.certified_.own)
    SSL_set_verify(ssl_->ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  if (r == role::accepts)
    SSL_set_accept_state(ssl_->ssl);
  else
    SSL_set_connect_state(ssl_->ssl);
}

tls_end::~tls_end() = default;

void tls_end::step(int outcome) {
  const int what = SSL_get_error(ssl_->ssl, outcome);
  if (what == SSL_ERROR_WANT_READ || what == SSL_ERROR_WANT_WRITE) return;
  if (what == SSL_ERROR_ZERO_RETURN) {
    state_ = state::closed;
    return;
  }
  fail(state_ == state::shaking_hands ? explain() : fmt::format("its data was modified in transit ({})", last_error()));
}

void tls_end::fail(std::string reason) {
  reason_ = std::move(reason);
  state_ = state::failed;
}

/// Nothing needs it after the handshake, and core files have the memory of OpenSSL.
void tls_end::forget_key() {
  constexpr std::array<unsigned char, key_size> nothing{};
  SSL_SESSION_set1_master_key(SSL_get_session(ssl_->ssl), nothing.data(), nothing.size());
}

std::string tls_end::explain() const {
  if (ssl_->setup.certified_.own) return explain_certificate();
  if (certificate_of(ssl_->ssl) != nullptr || SSL_get_verify_result(ssl_->ssl) != X509_V_OK)
    return "it uses certificates, and this node has none";
  if (!key_) return fmt::format("it presented no key ({})", last_error());
  const bool is_control = ssl_->setup.purpose_ == tls_setup::purpose::control;
  if (role_ == role::dials && is_control)
    return fmt::format("it does not accept our key {} for CLI connections", key_->str());
  if (role_ == role::dials)
    return fmt::format("it does not accept our key {}: compare the key files and cluster names of both nodes",
                       key_->str());
  if (!ssl_->setup.keys_->find(*key_))
    return fmt::format("it uses the key {}, which is not in our key file", key_->str());
  // The secret is derived from the key, the purpose and, between nodes, the cluster name.
  return fmt::format(
      "it has the key {}, but {}", key_->str(),
      is_control ? "it is a node, and the --control port is only for the CLI"
                 : "it is either the CLI, which must use the --control port, or a node with a different cluster name");
}

std::string tls_end::explain_certificate() const {
  const auto doubt = SSL_get_verify_result(ssl_->ssl);
  if (doubt != X509_V_OK)
    return fmt::format("its certificate is not accepted ({})", X509_verify_cert_error_string(doubt));
  const bool told = ERR_GET_REASON(ERR_peek_last_error()) >= SSL_AD_REASON_OFFSET;
  return fmt::format(
      "it {} ({})",
      told && (role_ == role::accepts || shaken_) ? "does not accept our certificate" : "presented no certificate",
      last_error());
}

bool tls_end::trusted_by(const tls_setup& present) const {
  if (state_ != state::open) return true;  // it has yet to show what it has
  if (!present.keys_->find(*key_)) return false;
  const auto& own = present.certified_.own;
  X509* shown = SSL_get0_peer_certificate(ssl_->ssl);
  return shown == nullptr || !own ||
         verify(own->parts_->believed.get(), shown, SSL_get_peer_cert_chain(ssl_->ssl)).doubt.empty();
}

bytes tls_end::channel() const { return copy(exported(ssl_->ssl, "EXPORTER-coterie-node")); }

std::vector<std::string> tls_end::names() const {
  const auto* c = certificate_of(ssl_->ssl);
  return c != nullptr ? names_in(c) : std::vector<std::string>();
}

tls_end::state tls_end::take(byte_view in) {
  COTERIE_ASSERT(in_.empty());
  in_ = in;
  if (state_ != state::shaking_hands) return state_;
  ERR_clear_error();
  if (!shaken_) {
    const int outcome = SSL_do_handshake(ssl_->ssl);
    shaken_ = outcome == 1;
    if (!shaken_) {
      step(outcome);
      return state_;
    }
    if (certificate_of(ssl_->ssl) != nullptr) show_key();
  }
  if (certificate_of(ssl_->ssl) != nullptr)
    hear_key();
  else
    state_ = state::open;
  if (state_ == state::open) forget_key();
  return state_;
}

/// The authority may vouch for others than this cluster's nodes.
void tls_end::show_key() {
  const auto& c = *ssl_;
  const auto name = c.setup.keys_->id(0);
  std::array<std::byte, std::tuple_size_v<decltype(key_shown_)>> proof{};
  std::ranges::copy(name.bytes, proof.begin());
  prove(c.ssl, c.secret(0), role_, std::span(proof).subspan(name.bytes.size()));
  std::size_t n = 0;
  const int outcome = SSL_write_ex(c.ssl, proof.data(), proof.size(), &n);
  COTERIE_ASSERT(outcome == 1 && n == proof.size());
}

void tls_end::hear_key() {
  const auto& c = *ssl_;
  while (key_heard_ < key_shown_.size()) {
    std::size_t n = 0;
    const int outcome = SSL_read_ex(c.ssl, key_shown_.data() + key_heard_, key_shown_.size() - key_heard_, &n);
    if (outcome != 1) return step(outcome);
    key_heard_ += n;
  }
  key_id name;
  std::copy_n(key_shown_.begin(), name.bytes.size(), name.bytes.begin());
  key_ = name;
  const auto found = c.setup.keys_->find(name);
  if (!found) return fail(fmt::format("it uses the key {}, which is not in our key file", name.str()));
  std::array<std::byte, 32> wanted{};
  prove(c.ssl, c.secret(*found), role_ == role::dials ? role::accepts : role::dials, wanted);
  if (CRYPTO_memcmp(wanted.data(), key_shown_.data() + name.bytes.size(), wanted.size()) != 0)
    return fail(fmt::format("it has the key {}, but a different cluster name", name.str()));
  state_ = state::open;
}

std::size_t tls_end::read(std::span<std::byte> to) {
  if (state_ != state::open) {
    in_ = {};
    return 0;
  }
  if (in_.empty() && SSL_has_pending(ssl_->ssl) == 0) return 0;
  ERR_clear_error();
  std::size_t n = 0;
  const int outcome = SSL_read_ex(ssl_->ssl, to.data(), to.size(), &n);
  if (outcome == 1) {
    ssl_->traffic.on_read(n);
    return n;
  }
  step(outcome);
  if (state_ != state::open) in_ = {};
  return 0;
}

void tls_end::write(byte_view plain) {
  COTERIE_ASSERT(state_ == state::open);
  ssl_->traffic.before_write(ssl_->ssl, plain.size());
  ERR_clear_error();
  std::size_t n = 0;
  const int outcome = SSL_write_ex(ssl_->ssl, plain.data(), plain.size(), &n);
  // There is always room. But what the other side says of the connection itself may have come in half.
  if (outcome != 1 || n != plain.size()) fail(fmt::format("sending failed ({})", last_error()));
}

void tls_end::update_keys_after(std::uint64_t size) { ssl_->traffic.max_bytes = size; }

void tls_end::close() {
  ERR_clear_error();
  if (state_ == state::open) SSL_shutdown(ssl_->ssl);
}

}  // namespace coterie::secure
