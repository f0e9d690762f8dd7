#include "secure/keyring.hpp"

#include <algorithm>

#include <sys/mman.h>

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include "base/assert.hpp"
#include "base/text_encoding.hpp"
#include "secure/algorithms.hpp"
#include "secure/derive.hpp"

namespace coterie::secure {

namespace {

bool from_base64(std::string_view text, std::span<std::byte> out) {
  constexpr std::size_t length = 44;
  std::array<unsigned char, length / 4 * 3> all{};
  const auto wipe = [&](bool ok) {
    OPENSSL_cleanse(all.data(), all.size());
    return ok;
  };
  if (text.size() != length || !text.ends_with('=') || text[length - 2] == '=') return false;
  if (EVP_DecodeBlock(all.data(), reinterpret_cast<const unsigned char*>(text.data()), length) !=
      static_cast<int>(all.size()))
    return wipe(false);
  std::transform(all.begin(), all.begin() + key_size, out.begin(), [](unsigned char c) { return std::byte(c); });
  return wipe(true);
}

/// Without blanks and a comment.
std::string_view content(std::string_view line) {
  line = line.substr(0, line.find('#'));
  const auto blank = [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; };
  while (!line.empty() && blank(line.front())) line.remove_prefix(1);
  while (!line.empty() && blank(line.back())) line.remove_suffix(1);
  return line;
}

bool key_from(std::string_view content, std::span<std::byte> out) {
  return from_hex(content, out) || from_base64(content, out);
}

key_id id_of(byte_view key) {
  key_id id;
  derive(key, {}, "coterie key id", id.bytes);
  return id;
}

}  // namespace

// ---- secret_memory -------------------------------------------------------------------------------------------------

secret_memory::secret_memory(std::size_t size) : size_(size) {
  void* p = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  COTERIE_ASSERT(p != MAP_FAILED);
  start_ = static_cast<std::byte*>(p);
  // What a system refuses of this it refuses for want of a limit: the keys are needed all the same.
  ::mlock(p, size);
  ::madvise(p, size, MADV_DONTDUMP);
  ::madvise(p, size, MADV_WIPEONFORK);
}

secret_memory::~secret_memory() {
  OPENSSL_cleanse(start_, size_);
  ::munmap(start_, size_);
}

// ---- keyring -------------------------------------------------------------------------------------------------------

result<std::shared_ptr<const keyring>> keyring::parse(std::string_view text, std::string_view cluster) {
  const auto mark = byte_order_mark_of(text);
  if (mark.encoding != text_encoding::utf8 || text.find('\0') != text.npos)
    return fail(errc::bad_argument,
                "the file is not plain text: save it as UTF-8, or create a new key file with 'coterie key generate'");
  text.remove_prefix(mark.bytes.size());
  if (auto able = check_algorithms(); !able) return tl::unexpected(able.error());
  const std::shared_ptr<keyring> ring(new keyring());
  for (std::size_t number = 1; !text.empty(); ++number) {
    const auto end = std::min(text.find('\n'), text.size());
    const auto line = content(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.empty()) continue;
    key_on_stack key;
    if (!key_from(line, key.bytes))  // the line may be a key with a slip of the pen: not shown
      return fail(
          errc::bad_argument,
          fmt::format("line {} is not a valid key: a key has 64 hexadecimal digits, and this line has {} characters",
                      number, line.size()));
    const auto id = id_of(key.bytes);
    const bool again = ring->find(id).has_value();
    if (!again && ring->count_ < max_keys) {
      derive(key.bytes, as_bytes(cluster), "coterie datagrams", ring->part(ring->count_, 0));
      derive(key.bytes, as_bytes(cluster), "coterie streams", ring->part(ring->count_, key_size));
      derive(key.bytes, {}, "coterie control", ring->part(ring->count_, 2 * key_size));
    }
    if (again) continue;
    if (ring->count_ == max_keys)
      return fail(errc::limit, fmt::format("the file has more than {} keys: remove old ones", max_keys));
    ring->ids_[ring->count_++] = id;
  }
  if (ring->count_ == 0) return fail(errc::bad_argument, "the file has no key: make one with coterie key generate");
  return ring;
}

std::optional<key_line> read_key_line(std::string_view line) {
  begin_openssl();
  key_on_stack key;
  const auto written = content(line);
  if (!key_from(written, key.bytes)) return std::nullopt;
  return key_line{id_of(key.bytes), written};
}

std::optional<std::size_t> keyring::find(key_id id) const {
  const auto end = ids_.begin() + static_cast<std::ptrdiff_t>(count_);
  const auto it = std::find(ids_.begin(), end, id);
  return it == end ? std::nullopt : std::optional(static_cast<std::size_t>(it - ids_.begin()));
}

void fill_random(std::span<std::byte> out) {
  begin_openssl();
  const int done = RAND_bytes(reinterpret_cast<unsigned char*>(out.data()), static_cast<int>(out.size()));
  COTERIE_ASSERT(done == 1);
}

std::string new_key() {
  key_on_stack key;
  fill_random(key.bytes);
  return to_hex(key.bytes);
}

}  // namespace coterie::secure
