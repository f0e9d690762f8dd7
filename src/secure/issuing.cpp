#include "secure/issuing.hpp"

#include <array>
#include <ctime>
#include <initializer_list>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "secure/certificate_parts.hpp"
#include "secure/derive.hpp"

namespace coterie::secure {

namespace {

tl::unexpected<failure> cannot_create(const char* what) {
  const char* why = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return fail(errc::bad_argument, fmt::format("OpenSSL cannot create {} ({}): check this machine's openssl.cnf", what,
                                              why != nullptr ? why : "no reason given"));
}

/// Returns what `write` puts into a BIO, or an empty text if it fails.
template <class Text, class Writer>
Text pem_written_by(Writer write) {
  const std::unique_ptr<BIO, freed_by<BIO_free>> out(BIO_new(BIO_s_secmem()));
  BUF_MEM* memory = nullptr;
  if (!out || write(out.get()) != 1 || BIO_get_mem_ptr(out.get(), &memory) != 1) return {};
  return Text(std::string_view(memory->data, memory->length));
}

bool set_certificate_time(ASN1_TIME* field, wall_time t) {
  return ASN1_TIME_set(field, std::chrono::floor<std::chrono::seconds>(t.time_since_epoch()).count()) != nullptr;
}

/// Returns null on a failure.
x509 unsigned_certificate(const std::string& name, EVP_PKEY* key, validity_period valid) {
  x509 c(X509_new());
  const std::unique_ptr<BIGNUM, freed_by<BN_free>> serial(BN_new());
  const bool good = c && serial && X509_set_version(c.get(), X509_VERSION_3) == 1 &&
                    BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                    BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(c.get())) != nullptr &&
                    set_certificate_time(X509_getm_notBefore(c.get()), valid.begins) &&
                    set_certificate_time(X509_getm_notAfter(c.get()), valid.ends) &&
                    X509_NAME_add_entry_by_NID(X509_get_subject_name(c.get()), NID_commonName, MBSTRING_UTF8,
                                               reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0) == 1 &&
                    X509_set_pubkey(c.get(), key) == 1;
  return good ? std::move(c) : nullptr;
}

bool add_alternative_names(X509* c, const std::vector<std::string>& hosts) {
  const std::unique_ptr<GENERAL_NAMES, freed_by<GENERAL_NAMES_free>> names(GENERAL_NAMES_new());
  for (const auto& host : hosts) {
    const std::unique_ptr<ASN1_OCTET_STRING, freed_by<ASN1_OCTET_STRING_free>> ip(a2i_IPADDRESS(host.c_str()));
    GENERAL_NAME* name = a2i_GENERAL_NAME(nullptr, nullptr, nullptr, ip ? GEN_IPADD : GEN_DNS, host.c_str(), 0);
    if (name != nullptr && sk_GENERAL_NAME_push(names.get(), name) > 0) continue;
    GENERAL_NAME_free(name);
    return false;
  }
  return X509_add1_ext_i2d(c, NID_subject_alt_name, names.get(), 0, X509V3_ADD_DEFAULT) == 1;
}

/// Adds the extensions, which are written as in openssl.cnf, and returns the signed certificate.
result<std::string> signed_certificate(X509* c, X509* issuer, EVP_PKEY* issuer_key,
                                       std::initializer_list<std::pair<int, const char*>> extensions) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, c, nullptr, nullptr, 0);
  bool good = X509_set_issuer_name(c, X509_get_subject_name(issuer)) == 1;
  for (const auto& [nid, value] : extensions) {
    const std::unique_ptr<X509_EXTENSION, freed_by<X509_EXTENSION_free>> extension(
        X509V3_EXT_nconf_nid(nullptr, &context, nid, value));
    good = good && extension && X509_add_ext(c, extension.get(), -1) == 1;
  }
  if (!good || X509_sign(c, issuer_key, EVP_sha256()) <= 0) return cannot_create("a certificate");
  auto text = pem_written_by<std::string>([c](BIO* out) { return PEM_write_bio_X509(out, c); });
  if (text.empty()) return cannot_create("a certificate");
  return text;
}

/// Returns a name that differs between CAs, so that a client can trust several of them.
std::string ca_name_for(EVP_PKEY* key) {
  unsigned char* encoded = nullptr;
  const int size = i2d_PUBKEY(key, &encoded);
  std::array<std::byte, 6> digest{};
  if (size > 0) derive(std::as_bytes(std::span(encoded, static_cast<std::size_t>(size))), {}, "CA name", digest);
  OPENSSL_free(encoded);
  return "coterie CA " + to_hex(digest);
}

}  // namespace

result<secret_text> new_private_key() {
  begin_openssl();
  const private_key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  auto text = pem_written_by<secret_text>([&](BIO* out) {
    return key ? PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr) : 0;
  });
  if (text.view().empty()) return cannot_create("a P-256 key");
  return text;
}

result<std::string> issue_ca_certificate(const certificates::text& key, validity_period valid) {
  begin_openssl();
  const auto own = key_in(key);
  if (!own) return tl::unexpected(own.error());
  const auto c = unsigned_certificate(ca_name_for(own->get()), own->get(), valid);
  if (!c) return cannot_create("a certificate");
  return signed_certificate(c.get(), c.get(), own->get(),
                            {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                             {NID_key_usage, "critical,keyCertSign,cRLSign"},
                             {NID_subject_key_identifier, "hash"}});
}

result<std::string> issue_certificate(const certificate_request& request, const certificates::text& ca,
                                      const certificates::text& ca_key) {
  begin_openssl();
  const auto issuers = certificates_in(ca);
  if (!issuers) return tl::unexpected(issuers.error());
  const auto issuer_key = key_in(ca_key), own = key_in(request.key);
  for (const auto* key : {&issuer_key, &own})
    if (!*key) return tl::unexpected(key->error());
  X509* issuer = issuers->front().get();
  if (X509_check_private_key(issuer, issuer_key->get()) != 1)
    return fail(errc::bad_argument,
                fmt::format("{} is not the key of {}: restore both files from one backup", ca_key.name, ca.name));
  const auto c = unsigned_certificate(request.name, own->get(), request.valid);
  if (!c || !add_alternative_names(c.get(), request.hosts)) return cannot_create("a certificate");
  return signed_certificate(c.get(), issuer, issuer_key->get(),
                            {{NID_basic_constraints, "critical,CA:FALSE"},
                             {NID_key_usage, "critical,digitalSignature"},
                             {NID_ext_key_usage, "serverAuth,clientAuth"},
                             {NID_subject_key_identifier, "hash"},
                             {NID_authority_key_identifier, "keyid"}});
}

result<wall_time> certificate_expiry(const certificates::text& text) {
  begin_openssl();
  const auto all = certificates_in(text);
  if (!all) return tl::unexpected(all.error());
  std::tm ends{};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(all->front().get()), &ends) != 1)
    return fail(errc::bad_argument, fmt::format("{}: its certificate has an invalid expiry date", text.name));
  return wall_time(std::chrono::seconds(::timegm(&ends)));
}

bool is_valid_for_host(const certificates::text& text, const std::string& host) {
  begin_openssl();
  const auto all = certificates_in(text);
  if (!all) return false;
  constexpr int not_an_ip_address = -2;
  if (const int found = X509_check_ip_asc(all->front().get(), host.c_str(), 0); found != not_an_ip_address)
    return found == 1;
  return X509_check_host(all->front().get(), host.data(), host.size(), X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, nullptr) ==
         1;
}

std::vector<std::string> certified_hosts(const certificates::text& text) {
  begin_openssl();
  const auto all = certificates_in(text);
  if (!all) return {};
  const std::unique_ptr<GENERAL_NAMES, freed_by<GENERAL_NAMES_free>> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(all->front().get(), NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS && name->type != GEN_IPADD) continue;
    const std::span value(name->d.ia5->data, static_cast<std::size_t>(name->d.ia5->length));
    auto& host = hosts.emplace_back();
    if (name->type == GEN_DNS)
      host.assign(value.begin(), value.end());
    else if (value.size() == 4)
      host = fmt::format("{}", fmt::join(value, "."));
    else
      for (std::size_t k = 0; k + 1 < value.size(); k += 2)
        host += fmt::format("{}{:x}", k > 0 ? ":" : "", value[k] << 8 | value[k + 1]);
  }
  return hosts;
}

bool is_signed_by(const certificates::text& text, const certificates::text& ca) {
  begin_openssl();
  const auto own = certificates_in(text), issuers = certificates_in(ca);
  const bool is_signed =
      own && issuers && X509_verify(own->front().get(), X509_get0_pubkey(issuers->front().get())) == 1;
  ERR_clear_error();
  return is_signed;
}

}  // namespace coterie::secure
