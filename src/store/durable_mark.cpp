#include "store/durable_mark.hpp"

#include <cerrno>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/assert.hpp"
#include "base/big_endian.hpp"
#include "base/hash.hpp"
#include "store/spare_descriptors.hpp"

namespace coterie {
namespace {

constexpr std::string_view magic = "coterie1";
constexpr off_t slot_distance = 4096;  // a page and a sector each, so that one torn write can't reach both

/// On the disk: magic, sequence, numbers, XXH3-64 of these.
struct slot {
  std::uint64_t sequence = 0;
  durable_mark::numbers value;
};

std::size_t size_of_slot(std::size_t count) { return magic.size() + 8 * (count + 2); }

void put_u64(std::string& to, std::uint64_t v) { to += as_text(big_endian(v)); }

std::uint64_t get_u64(std::string_view from, std::size_t at) {
  return from_big_endian(as_bytes(from.substr(at, 8))).value();
}

bool write_slot(int fd, const slot& s) {
  std::string b(magic);
  put_u64(b, s.sequence);
  for (const auto v : s.value) put_u64(b, v);
  put_u64(b, hash64(b));
  return ::pwrite(fd, b.data(), b.size(), static_cast<off_t>(s.sequence % 2) * slot_distance) == std::ssize(b);
}

/// Returns nothing if the slot is not intact. Sets `error` if the read itself fails.
std::optional<slot> read_slot(int fd, int number, std::size_t count, int& error) {
  std::string b(size_of_slot(count), '\0');
  const auto length = ::pread(fd, b.data(), b.size(), number * slot_distance);
  if (length < 0) error = errno;
  if (length != std::ssize(b)) return std::nullopt;
  const auto checked = std::string_view(b).substr(0, b.size() - 8);
  if (!checked.starts_with(magic) || get_u64(b, checked.size()) != hash64(checked)) return std::nullopt;
  slot s{get_u64(b, magic.size()), {}};
  for (std::size_t i = 0; i < count; ++i) s.value.push_back(get_u64(b, magic.size() + 8 * (i + 1)));
  return s;
}

}  // namespace

result<durable_mark> durable_mark::open(const std::filesystem::path& file, std::size_t count, bool may_create) {
  file_descriptor fd(spare_descriptors::use(
      [&] { return ::open(file.c_str(), O_RDWR | O_DSYNC | O_CLOEXEC | (may_create ? O_CREAT : 0), 0600); }));
  if (!fd) {
    return fail(errno == ENOENT ? errc::not_found : errc::unavailable,
                fmt::format("{} can't be opened: {}", file.string(), std::strerror(errno)));
  }
  int error = 0;
  auto even = read_slot(fd.get(), 0, count, error), odd = read_slot(fd.get(), 1, count, error);
  if (!even && !odd && error != 0)
    return fail(errc::unavailable, fmt::format("{} can't be read: {}", file.string(), std::strerror(error)));
  if (!even && !odd && may_create) {  // new, or never finished
    even = slot{0, numbers(count)}, odd = slot{1, numbers(count)};
    if (!write_slot(fd.get(), *even) || !write_slot(fd.get(), *odd) || !sync_directory(file.parent_path())) {
      return fail(errc::unavailable, fmt::format("{} can't be written: {}", file.string(), std::strerror(errno)));
    }
  }
  if (!even && !odd) return fail(errc::not_found, fmt::format("{} is damaged", file.string()));
  auto& newest = !odd || (even && even->sequence > odd->sequence) ? *even : *odd;
  return durable_mark(file, std::move(fd), newest.sequence, std::move(newest.value));
}

result<void> durable_mark::set(numbers value) {
  COTERIE_ASSERT(value.size() == value_.size());
  slot next{sequence_ + 1, std::move(value)};
  if (!write_slot(fd_.get(), next))
    return fail(errc::unavailable, fmt::format("{} can't be written: {}", file_.string(), std::strerror(errno)));
  sequence_ = next.sequence;
  value_ = std::move(next.value);
  return {};
}

}  // namespace coterie
