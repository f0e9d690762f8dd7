// Updates of the traffic keys, on connections between nodes and of the HTTP API.
#include <array>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <openssl/ssl.h>

#include "secure/server_tls.hpp"
#include "secure/tls.hpp"
#include "support/authority.hpp"
#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

using namespace coterie;
using namespace coterie::secure;

namespace {

/// Counts the TLS 1.3 records that have the size of a KeyUpdate: 5 bytes, the content type and the tag.
int key_updates_in(std::string_view records) {
  int count = 0;
  while (!records.empty()) {
    const std::size_t size = static_cast<unsigned char>(records[3]) * 256u + static_cast<unsigned char>(records[4]);
    count += size == 5 + 1 + 16 ? 1 : 0;
    records.remove_prefix(5 + size);
  }
  return count;
}

/// One direction of a connection between nodes.
struct direction {
  tls_end &from, &to;
  std::string records{}, received{};
  std::size_t delivered = 0;

  /// Keeps back the last `held` bytes, so that the receiver has an incomplete record.
  void deliver(std::size_t held = 0) {
    records += as_text(std::exchange(from.outgoing(), {}));
    const auto part = std::string_view(records).substr(delivered, records.size() - held - delivered);
    delivered += part.size();
    to.take(as_bytes(part));
    std::array<std::byte, tls_end::most_at_once> text;
    while (const auto n = to.read(text)) received += as_text(byte_view(text).first(n));
  }
};

/// A client of the HTTP API, which never updates a key by itself.
struct api_client {
  std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context{SSL_CTX_new(TLS_client_method()), SSL_CTX_free};
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl{SSL_new(context.get()), SSL_free};
  std::string records, received;

  explicit api_client(int version) {
    SSL_set_max_proto_version(ssl.get(), version);
    SSL_set_bio(ssl.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(ssl.get());
  }
  /// Reads what the server has sent, writes `text`, and returns the bytes for the server.
  std::string exchange(std::string_view from_server, std::string_view text) {
    std::array<char, 4'096> part;
    std::size_t n = 0;
    BIO_write_ex(SSL_get_rbio(ssl.get()), from_server.data(), from_server.size(), &n);
    while (SSL_read_ex(ssl.get(), part.data(), part.size(), &n) == 1) received.append(part.data(), n);
    if (!text.empty()) REQUIRE(SSL_write_ex(ssl.get(), text.data(), text.size(), &n) == 1);
    const auto begin = records.size();
    while (BIO_read_ex(SSL_get_wbio(ssl.get()), part.data(), part.size(), &n) == 1) records.append(part.data(), n);
    return records.substr(begin);
  }
};

}  // namespace

TEST_CASE("a node updates the traffic keys of both directions, also if its peer never does so by itself") {
  const tls_setup setup(*keyring::parse(new_key(), "c"));
  tls_end dials(setup, tls_end::role::dials), accepts(setup, tls_end::role::accepts);
  const int updating = GENERATE(1, 2, 3);
  if ((updating & 1) != 0) dials.update_keys_after(1'000);
  if ((updating & 2) != 0) accepts.update_keys_after(1'000);
  std::array both{direction{accepts, dials}, direction{dials, accepts}};
  for (int i = 0; i < 3; ++i)
    for (auto& d : both) d.deliver();
  const auto channel = dials.channel();

  const auto held = GENERATE(0u, 7u, 130u);
  std::string sent;
  for (int i = 0; i < 100; ++i) {
    const std::string text(i == 0 ? 200 : 100, static_cast<char>('a' + i % 26));
    sent += text;
    for (auto& d : both) {
      REQUIRE(d.from.now() == tls_end::state::open);
      d.from.write(as_bytes(text));
      d.deliver(held);
    }
  }
  for (auto& d : both) {
    d.deliver();
    CHECK(d.received == sent);
    CHECK(key_updates_in(d.records) >= 9);
    CHECK(key_updates_in(d.records) <= 30);
    CHECK(d.to.channel() == channel);
  }
}

TEST_CASE("the API updates the traffic keys of both directions with TLS 1.3, and goes on without that with TLS 1.2") {
  const test::temporary_directory folder;
  const auto file = folder / "api.pem";
  const auto issued = test::authority().give({.names = {"a"}});
  std::ofstream(file) << issued.key << issued.certificate;
  std::filesystem::permissions(file, std::filesystem::perms::owner_read);
  const auto certificate = server_certificate::load(file, {});
  REQUIRE(certificate);
  server_tls server(**certificate);
  server.update_keys_after(1'000);
  const int version = GENERATE(TLS1_2_VERSION, TLS1_3_VERSION);
  api_client client(version);

  std::string uploaded, downloaded, received, records, unread;
  const auto exchange = [&](std::string_view text) {
    records += unread;
    const auto sealed = client.exchange(std::exchange(unread, {}), text);
    REQUIRE(server.take(sealed, received, unread) == server_tls::state::goes_on);
  };
  for (int i = 0; i < 3; ++i) exchange("");
  const bool uploads = GENERATE(false, true);
  const std::string request(uploads ? 100 : 1, 'q'), response(uploads ? 1 : 100, 'r');
  for (int i = 0; i < 100; ++i) {
    exchange(request);
    REQUIRE(server.write(response, unread));
    uploaded += request;
    downloaded += response;
  }
  exchange("");
  CHECK(received == uploaded);
  CHECK(client.received == downloaded);
  if (version == TLS1_3_VERSION) CHECK(key_updates_in(uploads ? client.records : records) == 9);
}
