#include "secure/certificates.hpp"

#include <algorithm>
#include <ctime>
#include <utility>

#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/assert.hpp"
#include "base/sort.hpp"
#include "base/text_encoding.hpp"
#include "secure/certificate_parts.hpp"
#include "secure/derive.hpp"

namespace coterie::secure {

namespace {

constexpr std::size_t most_names = 64;
constexpr std::size_t max_other_cas = 3;  // whose expiry is reported
using bio = std::unique_ptr<BIO, freed_by<BIO_free>>;
void stack_free(STACK_OF(X509) * s) { sk_X509_free(s); }  // what is in it is somebody else's
using verification = std::unique_ptr<X509_STORE_CTX, freed_by<X509_STORE_CTX_free>>;

tl::unexpected<failure> refuse(const certificates::text& t, std::string_view why) {
  return fail(errc::bad_argument, fmt::format("{}: {}", t.name, why));
}

/// Editors may put a mark before a text, which hides its first line from OpenSSL.
bio reader_of(std::string_view text) {
  text.remove_prefix(byte_order_mark_of(text).bytes.size());
  bio b(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())));
  COTERIE_ASSERT(b != nullptr);
  return b;
}

bool is_binary(std::string_view text) { return text.starts_with("\x30\x82") || text.starts_with("\x30\x81"); }
bool is_utf16(std::string_view text) { return byte_order_mark_of(text).encoding != text_encoding::utf8; }
constexpr std::string_view save_as_utf8 = "it is in UTF-16: save it as UTF-8";

wall_time time_of(const ASN1_TIME* a) {
  std::tm t{};
  if (ASN1_TIME_to_tm(a, &t) != 1) return {};
  return wall_time(std::chrono::seconds(::timegm(&t)));
}

std::string text_of(const ASN1_STRING* s) {
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, s);
  if (size < 0) return "";
  std::string text(reinterpret_cast<const char*>(utf8), static_cast<std::size_t>(size));
  OPENSSL_free(utf8);
  return text;
}

bool is_among(const x509& c, const std::vector<x509>& all) {
  return std::ranges::any_of(all, [&](const x509& other) { return X509_cmp(c.get(), other.get()) == 0; });
}

std::vector<validity> validities_of(const std::vector<x509>& chain, const std::vector<x509>& trusted,
                                    const certificates::texts& t) {
  std::vector<validity> all, others;
  for (const auto& c : chain) {
    if (all.empty())
      all.push_back(validity_of(c.get(), certificate_role::node, t.certificate.name));
    else if (is_among(c, trusted))
      all.push_back(validity_of(c.get(), certificate_role::own_ca, t.authorities.name));
    else
      all.push_back(validity_of(c.get(), certificate_role::node_chain, t.certificate.name));
  }
  for (const auto& c : trusted)
    if (!is_among(c, chain)) others.push_back(validity_of(c.get(), certificate_role::other_ca, t.authorities.name));
  sort_by(others, &validity::ends);
  others.resize(std::min(others.size(), max_other_cas));
  all.insert(all.end(), others.begin(), others.end());
  return all;
}

}  // namespace

result<std::vector<x509>> certificates_in(const certificates::text& t) {
  if (is_binary(t.all))
    return refuse(t, "it is in binary (DER) format: convert it to PEM with openssl x509 -inform der -in FILE");
  if (is_utf16(t.all)) return refuse(t, save_as_utf8);
  std::vector<x509> found;
  const auto b = reader_of(t.all);
  ERR_clear_error();
  while (x509 c{PEM_read_bio_X509(b.get(), nullptr, nullptr, nullptr)}) found.push_back(std::move(c));
  const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  ERR_clear_error();
  if (!at_end) return refuse(t, fmt::format("certificate {} in it is damaged", found.size() + 1));
  if (found.empty()) return refuse(t, "there is no certificate in it");
  return found;
}

result<private_key> key_in(const certificates::text& t) {
  if (is_binary(t.all))
    return refuse(t, "it is in binary (DER) format: convert it to PEM with openssl pkey -inform der -in FILE");
  if (is_utf16(t.all)) return refuse(t, save_as_utf8);
  const auto b = reader_of(t.all);
  constexpr auto no_passphrase = [](char*, int, int, void*) { return -1; };
  private_key k(PEM_read_bio_PrivateKey(b.get(), nullptr, no_passphrase, nullptr));
  ERR_clear_error();
  if (k) return k;
  if (t.all.find("ENCRYPTED") != t.all.npos)
    return refuse(t, "its key is protected by a passphrase: remove the passphrase with openssl pkey -in FILE");
  return refuse(t, "there is no private key in it");
}

std::vector<std::string> names_in(const X509* c) {
  std::vector<std::string> names;
  const std::unique_ptr<GENERAL_NAMES, freed_by<GENERAL_NAMES_free>> all(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(c, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(all.get()) && names.size() < most_names; ++i) {
    const auto* name = sk_GENERAL_NAME_value(all.get(), i);
    if (name->type == GEN_DNS) names.push_back(text_of(name->d.dNSName));
  }
  if (!names.empty()) return names;
  const X509_NAME* subject = X509_get_subject_name(c);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  names.push_back(at < 0 ? "" : text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at))));
  return names;
}

validity validity_of(const X509* c, certificate_role role, std::string file) {
  return {role, std::move(file), names_in(c).front(), time_of(X509_get0_notBefore(c)), time_of(X509_get0_notAfter(c))};
}

verdict verify(X509_STORE* believed, X509* c, STACK_OF(X509) * between) {
  const verification v(X509_STORE_CTX_new());
  if (v == nullptr || X509_STORE_CTX_init(v.get(), believed, c, between) != 1) return {"out of memory"};
  X509_STORE_CTX_set_flags(v.get(), X509_V_FLAG_NO_CHECK_TIME);
  if (X509_verify_cert(v.get()) != 1) return {X509_verify_cert_error_string(X509_STORE_CTX_get_error(v.get()))};
  verdict good;
  const auto* chain = X509_STORE_CTX_get0_chain(v.get());
  for (int i = 0; i < sk_X509_num(chain); ++i) X509_up_ref(good.chain.emplace_back(sk_X509_value(chain, i)).get());
  return good;
}

/// The library has limits of its own, as of kinds and lengths of keys, which it tells when it is too late.
std::string certificates::why_unusable() const {
  const std::unique_ptr<SSL_CTX, freed_by<SSL_CTX_free>> context(SSL_CTX_new(TLS_method()));
  COTERIE_ASSERT(context != nullptr);
  ERR_clear_error();
  bool good = speak_tls_13(context.get()) && parts_->give_to(context.get());
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context.get()), X509_V_FLAG_NO_CHECK_TIME);
  // It shakes hands with itself.
  const std::unique_ptr<SSL, freed_by<SSL_free>> a(SSL_new(context.get())), b(SSL_new(context.get()));
  BIO *of_a = nullptr, *of_b = nullptr;
  COTERIE_ASSERT(a != nullptr && b != nullptr && BIO_new_bio_pair(&of_a, 1u << 20, &of_b, 1u << 20) == 1);
  SSL_set_bio(a.get(), of_a, of_a);
  SSL_set_bio(b.get(), of_b, of_b);
  SSL_set_connect_state(a.get());
  SSL_set_accept_state(b.get());
  const auto goes_on = [](SSL* s, int outcome) {
    return outcome == 1 || SSL_get_error(s, outcome) == SSL_ERROR_WANT_READ;
  };
  for (int turn = 0; good && turn < 4; ++turn)
    good = goes_on(a.get(), SSL_do_handshake(a.get())) && goes_on(b.get(), SSL_do_handshake(b.get()));
  std::string why;
  if (!good || SSL_is_init_finished(b.get()) == 0) {
    const char* known = ERR_reason_error_string(ERR_peek_error());
    why = known != nullptr ? known : "no reason given";
  }
  ERR_clear_error();
  return why;
}

bool certificates::parts::give_to(SSL_CTX* c) const {
  SSL_CTX_set1_cert_store(c, believed.get());
  bool taken = SSL_CTX_use_certificate(c, own.get()) == 1 && SSL_CTX_use_PrivateKey(c, key.get()) == 1;
  for (const auto& x : between) taken = taken && SSL_CTX_add1_chain_cert(c, x.get()) == 1;
  return taken;
}

certificates::certificates() : parts_(std::make_unique<parts>()) {}
certificates::~certificates() = default;

result<std::shared_ptr<const certificates>> certificates::parse(const texts& t) {
  begin_openssl();
  const auto authorities = certificates_in(t.authorities);
  if (!authorities) return tl::unexpected(authorities.error());
  auto chain = certificates_in(t.certificate);
  if (!chain) return tl::unexpected(chain.error());
  auto key = key_in(t.key);
  if (!key) return tl::unexpected(key.error());

  std::shared_ptr<certificates> made(new certificates);
  auto& p = *made->parts_;
  p.believed.reset(X509_STORE_new());
  COTERIE_ASSERT(p.believed != nullptr);
  for (const auto& c : *authorities) X509_STORE_add_cert(p.believed.get(), c.get());
  X509_STORE_set_flags(p.believed.get(), X509_V_FLAG_PARTIAL_CHAIN);  // the file says whom to believe, a root or not
  p.key = std::move(*key);
  p.own = std::move(chain->front());
  chain->erase(chain->begin());
  p.between = std::move(*chain);

  if (X509_check_private_key(p.own.get(), p.key.get()) != 1)
    return refuse(t.key, fmt::format("its key does not match the certificate in {}", t.certificate.name));
  for (const int use : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT})
    if (X509_check_purpose(p.own.get(), use, 0) != 1)
      return refuse(t.certificate,
                    "a node is both a TLS client and a TLS server: its certificate must allow both uses "
                    "(extendedKeyUsage = clientAuth, serverAuth)");
  const std::unique_ptr<STACK_OF(X509), freed_by<stack_free>> between(sk_X509_new_null());
  for (const auto& c : p.between) sk_X509_push(between.get(), c.get());
  const auto found = verify(p.believed.get(), p.own.get(), between.get());
  if (!found.doubt.empty())
    return refuse(t.certificate,
                  fmt::format("it cannot be verified by any CA in {} ({})", t.authorities.name, found.doubt));
  if (const auto why = made->why_unusable(); !why.empty())
    return refuse(t.certificate, fmt::format("it or its CA cannot be used for a TLS connection ({})", why));
  made->validities_ = validities_of(found.chain, *authorities, t);
  for (const auto& v : made->validities_) {
    if (v.role == certificate_role::other_ca) continue;
    made->begins_ = std::max(made->begins_, v.begins);
    made->ends_ = std::min(made->ends_, v.ends);
  }
  made->names_ = names_in(p.own.get());
  if (made->names_.front().empty())
    return refuse(t.certificate, "it contains no name: it needs the node's name as a DNS name");
  return made;
}

}  // namespace coterie::secure
