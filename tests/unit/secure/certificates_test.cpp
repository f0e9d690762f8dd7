// Certificates as people save them, and what is refused before another node would.
#include "secure/certificates.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "secure/certificate_files.hpp"
#include "support/authority.hpp"
#include "support/catch.hpp"

using namespace coterie;
using namespace coterie::test;
using secure::certificates;

namespace {

const authority ours;

/// Empty when they are taken.
std::string refusal(const std::string& authorities, const std::string& certificate, const std::string& key) {
  const auto c = certificates::parse({{"ca.pem", authorities}, {"node.pem", certificate}, {"node.key", key}});
  return c ? "" : c.error().message;
}

std::string with_crlf(const std::string& text) {
  std::string out;
  for (const char c : text) out += c == '\n' ? "\r\n" : std::string(1, c);
  return out;
}

}  // namespace

TEST_CASE("a certificate is taken as people save it, and says whom it is for and until when") {
  const auto node = ours.give({.names = {"db1.example.com", "db1"}, .valid_for = std::chrono::days(20)});
  const auto c = certificates::parse({{"a", ours.certificate()}, {"b", node.certificate}, {"c", node.key}});
  REQUIRE(c);
  CHECK((*c)->names() == std::vector<std::string>{"db1.example.com", "db1"});
  const auto left = (*c)->ends() - std::chrono::system_clock::now();
  CHECK(left > std::chrono::days(19));
  CHECK(left < std::chrono::days(21));
  CHECK(ours.node({.common_name = "db2"})->names() == std::vector<std::string>{"db2"});

  CHECK(refusal("\xEF\xBB\xBF" + with_crlf(ours.certificate()),
                "for db1\n\n" + with_crlf(node.certificate) + "\r\n\r\n", "\xEF\xBB\xBF" + node.key) == "");
  CHECK(refusal("\xFF\xFE-", node.certificate, node.key).ends_with("save it as UTF-8"));
  CHECK(refusal(ours.certificate(), node.certificate, "\xFE\xFF").ends_with("save it as UTF-8"));
  const auto all = node.key + node.certificate;  // in one file
  CHECK(refusal(ours.certificate(), all, all) == "");
  CHECK(refusal(authority("another").certificate() + ours.certificate(), node.certificate, node.key) == "");
}

TEST_CASE("with its authority a certificate ends, too") {
  const authority shortly("for a while", std::chrono::days(5));
  const auto left = shortly.node({.names = {"a"}})->ends() - std::chrono::system_clock::now();
  CHECK(left < std::chrono::days(6));
  CHECK(left > std::chrono::days(4));
}

TEST_CASE("a certificate is valid when all who vouch for it are") {
  using std::chrono::hours;
  const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
  const auto node = ours.node({.names = {"a"}, .begins_in = hours(2)});
  CHECK(node->begins() > now + hours(1));
  CHECK_FALSE(node->valid_at(now));
  CHECK(node->valid_at(now + hours(3)));
  CHECK_FALSE(node->valid_at(now + hours(24 * 400)));
  const authority tomorrow("of tomorrow", std::chrono::days(5), hours(24));
  CHECK_FALSE(tomorrow.node({.names = {"a"}})->valid_at(now));
  CHECK(tomorrow.node({.names = {"a"}})->valid_at(now + hours(25)));
}

TEST_CASE("a certificate without its key asks for that, and for nothing else") {
  const auto node = ours.give({.names = {"a"}});
  std::string folder = "/tmp/coterie-certificate-XXXXXX";
  REQUIRE(::mkdtemp(folder.data()) != nullptr);
  const std::filesystem::path at = folder;
  std::ofstream(at / "ca.pem") << ours.certificate();
  std::ofstream(at / "a.pem") << node.certificate;
  std::ofstream(at / "a.key") << node.key;
  std::filesystem::permissions(at / "a.pem", std::filesystem::perms(0644));
  std::filesystem::permissions(at / "a.key", std::filesystem::perms(0600));
  const auto alone = secure::load_certificates({at / "ca.pem", at / "a.pem", {}});
  REQUIRE_FALSE(alone);
  CHECK(alone.error().message.find("a.pem contains the certificate without its private key") != std::string::npos);
  CHECK(alone.error().message.find("chmod") == std::string::npos);
  CHECK(secure::load_certificates({at / "ca.pem", at / "a.pem", at / "a.key"}));
  std::filesystem::remove_all(at);
}

TEST_CASE("between the authority and the certificate there may be others") {
  const authority below("of a site", ours);
  const auto node = below.give({.names = {"a"}});
  CHECK(refusal(ours.certificate(), node.certificate + below.certificate(), node.key) == "");
  CHECK(refusal(below.certificate(), node.certificate, node.key) == "");
  CHECK(refusal(ours.certificate(), node.certificate, node.key)
            .starts_with("node.pem: it cannot be verified by any CA in ca.pem"));
}

TEST_CASE("what other nodes would refuse is refused at once, with the file and the reason") {
  const auto node = ours.give({.names = {"a"}}), other = ours.give({.names = {"b"}});
  const auto is = [&](const std::string& begins, const std::string& authorities, const std::string& certificate,
                      const std::string& key) {
    const auto said = refusal(authorities, certificate, key);
    INFO(said);
    CHECK(said.starts_with(begins));
  };
  is("node.key: its key does not match the certificate in node.pem", ours.certificate(), node.certificate, other.key);
  is("node.pem: it cannot be verified by any CA in ca.pem", authority("x").certificate(), node.certificate, node.key);
  is("ca.pem: there is no certificate in it", "", node.certificate, node.key);
  is("node.pem: there is no certificate in it", ours.certificate(), node.key, node.key);
  is("node.key: there is no private key in it", ours.certificate(), node.certificate, node.certificate);
  is("node.pem: it is in binary (DER) format", ours.certificate(), "\x30\x82 and so on", node.key);
  const auto server = ours.give({.names = {"a"}, .uses = "serverAuth"});
  is("node.pem: a node is both a TLS client and a TLS server", ours.certificate(), server.certificate, server.key);
  auto damaged = node.certificate;
  damaged[100] = damaged[100] == 'A' ? 'B' : 'A';
  CHECK(refusal(ours.certificate(), damaged, node.key) != "");
  is("node.key: its key is protected by a passphrase", ours.certificate(), node.certificate,
     "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n");
  const auto nobody = ours.give({.common_name = ""});
  is("node.pem: it contains no name", ours.certificate(), nobody.certificate, nobody.key);
  const auto odd = ours.give({.names = {"a"}, .curve = "secp256k1"});  // TLS 1.3 does not know it
  is("node.pem: it or its CA cannot be used for a TLS connection", ours.certificate(), odd.certificate, odd.key);
  // One that has ended is no reason not to start.
  const auto ended = ours.give({.names = {"a"}, .valid_for = std::chrono::seconds(-60)});
  CHECK(refusal(ours.certificate(), ended.certificate, ended.key) == "");
}
