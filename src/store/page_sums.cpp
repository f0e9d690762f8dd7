#include "store/page_sums.hpp"

#include <algorithm>

#include "base/hash.hpp"
#include "base/little_endian.hpp"

namespace coterie {
namespace {

// Magic, size of the file, the lower half of XXH3-64 of each page, XXH3-64 of all these.
constexpr std::string_view sums_magic = "cotsum01";
constexpr std::size_t sums_head = 16, tail = 8;

std::uint32_t sum(std::string_view page) { return static_cast<std::uint32_t>(hash64(page)); }

}  // namespace

void page_sums::add(std::string_view s) {
  size_ += s.size();
  if (!last_.empty()) sums_.pop_back();
  while (!s.empty()) {
    const auto n = std::min(s.size(), page - last_.size());
    if (n == page) {
      sums_.push_back(sum(s.substr(0, page)));
    } else if (last_.append(s.substr(0, n)).size() == page) {
      sums_.push_back(sum(last_));
      last_.clear();
    }
    s.remove_prefix(n);
  }
  if (!last_.empty()) sums_.push_back(sum(last_));
}

bool page_sums::fit(std::uint64_t offset, std::string_view s) const {
  if (offset + s.size() > size_) return false;
  for (auto known = sums_.begin() + static_cast<std::ptrdiff_t>(offset / page); !s.empty(); ++known) {
    const auto part = s.substr(0, page);
    if (sum(part) != *known) return false;
    s.remove_prefix(part.size());
  }
  return true;
}

std::string page_sums::encode() const {
  std::string r(sums_magic);
  append_little(r, size_);
  for (const auto one : sums_) append_little(r, one);
  append_little(r, hash64(r));
  return r;
}

std::optional<page_sums> page_sums::decode(std::string_view s) {
  if (s.size() < sums_head + tail || !s.starts_with(sums_magic)) return std::nullopt;
  const auto checked = s.substr(0, s.size() - tail);
  if (load_little<std::uint64_t>(s.data() + checked.size()) != hash64(checked)) return std::nullopt;
  page_sums r;
  r.size_ = load_little<std::uint64_t>(s.data() + sums_magic.size());
  if (checked.size() - sums_head != 4 * ((r.size_ + page - 1) / page)) return std::nullopt;
  for (auto at = sums_head; at < checked.size(); at += 4) r.sums_.push_back(load_little<std::uint32_t>(s.data() + at));
  return r;
}

}  // namespace coterie
