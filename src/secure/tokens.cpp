#include "secure/tokens.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include "base/assert.hpp"
#include "base/bytes.hpp"
#include "secure/derive.hpp"

namespace coterie::secure {

namespace {

constexpr std::string_view token_begins = "cot_";
constexpr std::size_t shortest_secret = 32, longest_secret = 256;
using bits_256 = std::array<unsigned char, 32>;

bits_256 sha_256(std::string_view text) {
  begin_openssl();
  bits_256 out{};
  static EVP_MD* const sha = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  const int done = EVP_Digest(text.data(), text.size(), out.data(), nullptr, sha, nullptr);
  COTERIE_ASSERT(done == 1);
  return out;
}

}  // namespace

bytes sha_256_of(byte_view content) {
  const auto hash = sha_256(as_text(content));
  const auto view = std::as_bytes(std::span(hash));
  return {view.begin(), view.end()};
}

std::string new_token(std::string_view id) {
  begin_openssl();
  bits_256 secret{};
  const int done = RAND_bytes(secret.data(), secret.size());
  COTERIE_ASSERT(done == 1);
  return fmt::format("{}{}_{}", token_begins, id, to_hex(std::as_bytes(std::span(secret))));
}

std::optional<std::string_view> id_in_token(std::string_view token) {
  if (!token.starts_with(token_begins)) return std::nullopt;
  token.remove_prefix(token_begins.size());
  const auto end = token.find('_');
  if (end == token.npos || !std::ranges::all_of(token, [](char c) { return c > ' ' && c <= '~'; })) return std::nullopt;
  const auto secret = token.size() - end - 1;
  return secret < shortest_secret || secret > longest_secret ? std::nullopt : std::optional(token.substr(0, end));
}

std::string hash_of_token(std::string_view token) {
  const auto hash = sha_256(token);
  return to_hex(std::as_bytes(std::span(hash)));
}

std::string hash_of_script(std::string_view script) {
  const auto hash = sha_256(script);
  std::array<unsigned char, 45> digits{};
  const int size = EVP_EncodeBlock(digits.data(), hash.data(), hash.size());
  return "sha256-" + std::string(digits.begin(), digits.begin() + size);
}

}  // namespace coterie::secure
