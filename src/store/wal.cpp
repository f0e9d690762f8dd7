#include "store/wal.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <optional>
#include <random>
#include <span>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/hash.hpp"
#include "base/little_endian.hpp"
#include "store/descriptor_wait.hpp"
#include "store/spare_descriptors.hpp"

namespace coterie {
struct found_record {
  std::uint64_t number = 0, durable = 0, essential = 0;
  std::string_view payload;
  std::size_t begin = 0, end = 0;
};

namespace {

namespace fs = std::filesystem;

// A segment begins with magic, number of its first record, salt, XXH3-64 of these. A record is XXH3-64, with the salt,
// of all that follows: its number, the newest number that was durable when it was written, the newest essential one
// before it, length, payload. Numbers are little endian. The salt is another one at each use of a file, so nothing of
// an earlier use is taken for a record.
constexpr std::string_view segment_magic = "cotwal01";
constexpr std::string_view log_suffix = ".log", spare_suffix = ".spare";
constexpr std::size_t segment_header = 32, record_header = 36;
constexpr std::size_t keep_buffer = 1 << 20;
constexpr std::size_t fill_step = 16 << 10;  // what one call wrote the page cache keeps, and counts, as one piece
constexpr std::size_t disk_block = 4'096;
constexpr std::uint64_t most_ahead = 512 << 10, short_record = most_ahead / 8;  // longer ones are not worth the zeros

tl::unexpected<failure> failed(const fs::path& file, int error) {
  return fail(errc::unavailable, fmt::format("{}: {}", file.string(), std::strerror(error)));
}

/// What a record would be at this place, but for its checksum.
std::optional<found_record> outline(std::string_view all, std::size_t at) {
  if (at + record_header > all.size()) return std::nullopt;
  const std::size_t length = load_little<std::uint32_t>(all.data() + at + 32);
  if (length > all.size() - at - record_header) return std::nullopt;
  return found_record{load_little<std::uint64_t>(all.data() + at + 8),
                      load_little<std::uint64_t>(all.data() + at + 16),
                      load_little<std::uint64_t>(all.data() + at + 24),
                      all.substr(at + record_header, length),
                      at,
                      at + record_header + length};
}

bool whole(std::string_view all, const found_record& r, std::uint64_t salt) {
  return load_little<std::uint64_t>(all.data() + r.begin) == hash64(all.substr(r.begin + 8, r.end - r.begin - 8), salt);
}

/// Reads a segment. A bad block becomes zeros, so only its records are lost. An unreadable header or tail is an error:
/// the disk may be away for a moment, and recovery would delete or cut a segment that is intact.
result<std::string> read_all(const fs::path& file) {
  const file_descriptor fd(descriptor_wait::retry(file, [&] { return ::open(file.c_str(), O_RDONLY | O_CLOEXEC); }));
  struct stat s {};
  if (!fd || ::fstat(fd.get(), &s) != 0) return failed(file, errno);
  std::string all(static_cast<std::size_t>(s.st_size), '\0');
  std::size_t readable_end = 0;
  for (std::size_t at = 0; at < all.size();) {
    const auto n = ::pread(fd.get(), all.data() + at, all.size() - at, static_cast<off_t>(at));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && (errno != EIO || at == 0)) return failed(file, errno);
    if (n == 0) all.resize(at);
    at = n < 0 ? (at / disk_block + 1) * disk_block : at + static_cast<std::size_t>(n);
    if (n > 0) readable_end = at;
  }
  if (all.size() > readable_end + disk_block) return failed(file, EIO);
  return all;
}

fs::path name_of(const fs::path& directory, std::uint64_t first, std::string_view suffix) {
  return directory / fmt::format("{:020}{}", first, suffix);
}

bool fill_with_zeros(const file_descriptor& file, std::uint64_t from, std::uint64_t to) {
  static const std::array<char, fill_step> zeros{};
  while (from < to) {
    const auto size = std::min<std::uint64_t>(fill_step - from % fill_step, to - from);
    const auto n = ::pwrite(file.get(), zeros.data(), size, static_cast<off_t>(from));
    if (n <= 0) return false;
    from += static_cast<std::uint64_t>(n);
  }
  return true;
}

std::uint64_t length_of(const file_descriptor& file) {
  struct stat s {};
  return ::fstat(file.get(), &s) == 0 ? static_cast<std::uint64_t>(s.st_size) : 0;
}

std::uint64_t fresh_salt() {
  std::random_device random;
  return std::uint64_t{random()} << 32 | random();
}

}  // namespace

// ---- opening -------------------------------------------------------------------------------------------------------

/// One segment as found: its whole records below `until`, also those behind a damaged place.
struct write_ahead_log::scan {
  std::string all;
  std::uint64_t first = 0, salt = 0;
  std::size_t end = 0;    ///< zero: not even the header is whole
  bool beheaded = false;  ///< but there was one: they reach the disk together with the first record's number
  std::vector<found_record> records;

  scan(std::string found, std::uint64_t begins, std::uint64_t until) : all(std::move(found)), first(begins) {
    const std::string_view v = all;
    if (v.size() < segment_header || v.substr(0, segment_magic.size()) != segment_magic ||
        load_little<std::uint64_t>(v.data() + 8) != first ||
        load_little<std::uint64_t>(v.data() + 24) != hash64(v.substr(0, 24))) {
      const auto record = outline(v, segment_header);
      beheaded = record && record->number == first;
      return;
    }
    salt = load_little<std::uint64_t>(v.data() + 16);
    end = segment_header;
    auto budget = 4 * all.size();
    for (auto next = first; next < until; next = records.back().number + 1) {
      auto r = outline(v, end);
      if (!r || r->number != next || !whole(v, *r, salt)) r = search(next, until, budget);
      if (!r) return;
      end = r->end;
      records.push_back(*r);
    }
  }
  /// The first whole record behind the end, which is damaged or was never written. What else stands there may look like
  /// one, and a checksum may cost as much as the rest of the file, so there is a budget for them.
  std::optional<found_record> search(std::uint64_t next, std::uint64_t until, std::size_t& budget) const {
    const auto most = next + (all.size() - end) / record_header;
    for (auto at = end + 1; at + record_header <= all.size(); ++at) {
      const auto number = load_little<std::uint64_t>(all.data() + at + 8);
      if (number <= next || number > most || number >= until) continue;
      const auto r = outline(all, at);
      if (!r || r->durable >= number || r->essential >= number || r->durable + 1 < first) continue;
      if (r->end - at > budget) return std::nullopt;
      budget -= r->end - at;
      if (whole(all, *r, salt)) return r;
    }
    return std::nullopt;
  }
  /// A power loss may leave later records and not the ones before: none of them had been synced, and all go. Whether
  /// there were any. `durable` is the newest one of which something tells.
  bool cut_torn(std::uint64_t durable) {
    auto next = first;
    for (auto r = records.begin(); r != records.end(); next = r++->number + 1) {
      if (r->number == next || next <= durable) continue;
      end = r == records.begin() ? segment_header : std::prev(r)->end;
      records.erase(r, records.end());
      return true;
    }
    return false;
  }
  /// All that was written behind that one, with the header if there is none.
  std::string behind(std::uint64_t durable) const {
    const auto known = std::ranges::upper_bound(records, durable, {}, &found_record::number);
    const auto from = known == records.begin() ? 0 : std::prev(known)->end;
    return all.substr(from, end - from);
  }
};

result<write_ahead_log> write_ahead_log::open(fs::path directory, const reached& known, const options& o,
                                              const finder& f) {
  write_ahead_log log(std::move(directory), o);
  if (::mkdir(log.directory_.c_str(), 0700) != 0 && errno != EEXIST) return failed(log.directory_, errno);
  if (auto r = log.recover(known, f); !r) return tl::unexpected(r.error());
  return log;
}

result<void> write_ahead_log::recover(const reached& known, const finder& f) {
  std::error_code error;
  for (const auto& x : fs::directory_iterator(directory_, error)) {
    const auto name = x.path().filename().string();
    std::uint64_t first = 0;
    const auto [rest, bad] = std::from_chars(name.data(), name.data() + name.size(), first);
    if (bad != std::errc()) continue;
    const std::string_view kind(rest);
    if (kind == log_suffix) segments_.push_back({first, 0, x.path()});
    if (kind == spare_suffix && x.file_size(error) <= opt_.segment && spares_.size() < opt_.keep)
      spares_.push_back(x.path());
    else if (kind == spare_suffix)
      fs::remove(x.path(), error);
  }
  if (error) return failed(directory_, error.value());
  std::ranges::sort(segments_, {}, &segment::first);
  auto number = segments_.empty() ? 1 : std::min(segments_.front().first, known.tables + 1);
  const auto missing_to = [&](std::uint64_t last, bool essential) {
    const auto which =
        last == number ? fmt::format("record {} is", last) : fmt::format("records {} to {} are", number, last);
    const gap g{number, last, essential, "corruption in the write-ahead log: " + which + " missing"};
    whole_from_ = number = last + 1;
    return f.lost(g);
  };
  std::string unsure;
  bool torn = false;
  for (std::size_t i = 0; i < segments_.size(); ++i) {
    auto& s = segments_[i];
    const bool last = i + 1 == segments_.size();
    auto all = read_all(s.file);
    if (!all) return tl::unexpected(all.error());
    scan found(std::move(*all), s.first, last ? UINT64_MAX : segments_[i + 1].first);
    if (last) {
      auto durable = std::max(known.tables, known.noted);
      for (const auto& r : found.records) durable = std::max(durable, r.durable);
      torn = found.cut_torn(durable);
      unsure = found.behind(durable);
    }
    for (const auto& r : found.records) {
      if (r.number != number)
        if (auto ok = missing_to(r.number - 1, r.essential >= std::max(number, known.tables + 1)); !ok) return ok;
      if (auto ok = f.record(r.number, r.payload); !ok) return ok;
      ++number;
    }
    if (last && number < s.first)  // what came before a segment was synced before it was begun
      if (auto ok = missing_to(s.first - 1, true); !ok) return ok;
    if (last && found.beheaded)
      if (auto ok = missing_to(s.first, true); !ok) return ok;
    s.used = found.end;
    salt_ = found.salt;
  }
  if (number <= known.tables)
    if (auto ok = missing_to(known.tables, false); !ok) return ok;
  if (number <= known.noted)
    if (auto ok = missing_to(known.noted, true); !ok) return ok;
  next_ = number;
  durable_ = essential_ = next_ - 1;
  if (segments_.empty()) return {};
  if (segments_.back().used == 0) {  // never begun, or of no use
    fs::remove(segments_.back().file, error);
    segments_.pop_back();
    return sync_directory(directory_) ? result<void>() : failed(directory_, errno);
  }
  if (torn) fs::resize_file(segments_.back().file, segments_.back().used, error);
  if (error) return failed(segments_.back().file, error.value());
  auto r = open_last(unsure);
  // A file with a gap in it can go as soon as nothing in it is needed: the next record begins another one.
  if (whole_from_ > segments_.back().first) file_ = {};
  return r;
}

/// Goes on in the last segment. What was found there counts as durable from now on, so its end, which may be in memory
/// alone, is made so. A sync is not enough: after one that failed, pages that never reached the disk are called clean.
result<void> write_ahead_log::open_last(std::string_view unsure) {
  const auto& last = segments_.back();
  file_ = file_descriptor(spare_descriptors::use([&] { return ::open(last.file.c_str(), O_RDWR | O_CLOEXEC); }));
  if (!file_) return failed(last.file, errno);
  length_ = length_of(file_);
  if (auto r = write(unsure, last.used - unsure.size()); !r) return r;
  if (::fsync(file_.get()) != 0 || !sync_directory(directory_)) return failed(last.file, errno);
  return {};
}

// ---- writing -------------------------------------------------------------------------------------------------------

result<void> write_ahead_log::write(std::string_view what, std::uint64_t at) {
  while (!what.empty()) {
    const auto n = ::pwrite(file_.get(), what.data(), what.size(), static_cast<off_t>(at));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return failed(segments_.back().file, errno);
    what.remove_prefix(static_cast<std::size_t>(n));
    at += static_cast<std::uint64_t>(n);
  }
  return {};
}

result<void> write_ahead_log::append(std::string_view payload, std::string_view rest, bool essential) {
  const auto length = payload.size() + rest.size(), size = record_header + length;
  if (length > UINT32_MAX) return fail(errc::limit, "a batch of 4 GiB or more can't be written to the write-ahead log");
  if (!file_ || (segments_.back().used + size > opt_.segment && segments_.back().used > segment_header))
    if (auto r = begin_segment(); !r) return r;
  buffer_.clear();
  append_little(buffer_, std::uint64_t{0});
  append_little(buffer_, next_);
  append_little(buffer_, durable_);
  append_little(buffer_, essential_);
  append_little(buffer_, static_cast<std::uint32_t>(length));
  buffer_.append(payload).append(rest);
  const auto sum = hash64(std::string_view(buffer_).substr(8), salt_);
  store_little(buffer_.data(), sum);
  auto& last = segments_.back();
  if (auto r = write(buffer_, last.used); !r) return r;
  last.used += size;
  if (last.used > length_ && size <= short_record) grow_ahead();
  if (essential) essential_ = next_;
  ++next_;
  if (buffer_.capacity() > keep_buffer) buffer_ = {};
  return {};
}

/// A sync of a file that has grown takes twice as long. With zeros behind this record the next ones do not make it
/// grow. Where there is no room for them, they do.
void write_ahead_log::grow_ahead() {
  const auto used = segments_.back().used;
  length_ = std::min<std::uint64_t>(opt_.segment, (used + std::min(used, most_ahead)) / disk_block * disk_block);
  fill_with_zeros(file_, used, length_);
}

result<void> write_ahead_log::sync() {
  if (!file_) return {};
  if (::fdatasync(file_.get()) != 0) return failed(segments_.back().file, errno);
  durable_ = next_ - 1;
  return {};
}

result<void> write_ahead_log::read(const std::function<void(std::uint64_t, std::string_view)>& take) const {
  for (std::size_t i = 0; i < segments_.size(); ++i) {
    const auto& s = segments_[i];
    const auto end = i + 1 < segments_.size() ? segments_[i + 1].first : next_;
    auto number = std::max(s.first, whole_from_);
    if (number >= end) continue;
    auto all = read_all(s.file);
    if (!all) return tl::unexpected(all.error());
    const scan found(std::move(*all), s.first, end);
    for (auto r = std::ranges::lower_bound(found.records, number, {}, &found_record::number);
         r != found.records.end() && r->number == number; ++r, ++number)
      take(number, r->payload);
    if (number < end)
      return fail(errc::unavailable,
                  fmt::format("{}: record {} is damaged in this write-ahead log file; check the disk for errors",
                              s.file.string(), number));
  }
  return {};
}

result<void> write_ahead_log::prepare() {
  if (!spares_.empty()) return {};
  const auto made = directory_ / "new";
  const file_descriptor fd(
      spare_descriptors::use([&] { return ::open(made.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600); }));
  const bool ok = fd && fill_with_zeros(fd, 0, opt_.segment);
  const auto spare = name_of(directory_, next_, spare_suffix);
  if (ok && ::fsync(fd.get()) == 0 && ::rename(made.c_str(), spare.c_str()) == 0) {
    spares_.push_back(spare);
    return {};
  }
  const int error = errno;
  ::unlink(made.c_str());
  return failed(made, error);
}

/// In a spare file, or else in one that grows: filling all of it now would keep somebody waiting.
result<void> write_ahead_log::begin_segment() {
  if (durable_ + 1 < next_)
    if (auto r = sync(); !r) return r;
  segments_.push_back({next_, segment_header, name_of(directory_, next_, log_suffix)});
  const auto& file = segments_.back().file;
  if (!spares_.empty()) {
    if (::rename(spares_.back().c_str(), file.c_str()) != 0) return failed(file, errno);
    spares_.pop_back();
  }
  file_ = file_descriptor(
      descriptor_wait::retry(file, [&] { return ::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600); }));
  if (!file_ || !sync_directory(directory_)) return failed(file, errno);
  length_ = length_of(file_);
  salt_ = fresh_salt();
  std::string header(segment_magic);
  append_little(header, next_);
  append_little(header, salt_);
  append_little(header, hash64(header));
  return write(header, 0);
}

result<void> write_ahead_log::drop(std::uint64_t number) {
  while (segments_.size() > 1 && segments_[1].first <= number + 1) {
    const auto old = std::move(segments_.front());
    segments_.pop_front();
    struct stat s {};
    const bool fits = ::stat(old.file.c_str(), &s) == 0 && static_cast<std::size_t>(s.st_size) <= opt_.segment;
    const bool wanted = fits && segments_.size() + spares_.size() < opt_.keep;
    const auto spare = name_of(directory_, old.first, spare_suffix);
    if ((wanted ? ::rename(old.file.c_str(), spare.c_str()) : ::unlink(old.file.c_str())) != 0)
      return failed(old.file, errno);
    if (wanted) spares_.push_back(spare);
  }
  return {};
}

bool write_ahead_log::lacks_any_segment() const {
  return lacks_last_segment() || std::ranges::any_of(segments_, [](const segment& s) { return is_missing(s.file); });
}

std::uint64_t write_ahead_log::size() const {
  std::uint64_t n = 0;
  for (const auto& s : segments_) n += s.used;
  return n;
}

}  // namespace coterie
