#include "store/checked_files.hpp"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <fstream>
#include <iterator>
#include <string_view>
#include <system_error>
#include <utility>

#include <rocksdb/options.h>
#include <rocksdb/sst_file_reader.h>

#include <fmt/format.h>

#include "base/hash.hpp"
#include "store/descriptor_wait.hpp"
#include "store/manifest_end.hpp"
#include "store/table_properties.hpp"

namespace coterie {
namespace {

namespace fs = std::filesystem;
using rocksdb::IOStatus;
using rocksdb::Slice;

constexpr std::string_view manifest_prefix = "MANIFEST-";
constexpr const char* sums_suffix = ".sums";
constexpr std::size_t step = 64 << 10;  // of reading a whole file

/// Opens a file by what RocksDB's own file system does.
template <class Open>
auto opened(const std::string& name, Open open) {
  return descriptor_wait::retry(name, open, [](const rocksdb::Status& s) {
    if (!s.IsIOError()) return false;
    const auto text = s.ToString();
    return text.ends_with(std::strerror(EMFILE)) || text.ends_with(std::strerror(ENFILE));
  });
}

template <class Stream>
Stream open_stream(const fs::path& file) {
  return descriptor_wait::retry(
      file, [&] { return Stream(file, std::ios::binary); },
      [](const Stream& f) { return !f.is_open() && is_lack_of_descriptors(errno); });
}

std::ifstream to_read(const fs::path& file) { return open_stream<std::ifstream>(file); }

/// What FSRandomAccessFile::ReadAsync takes for its end; its type is not the same in all versions of RocksDB.
template <class Done, class... Others>
Done done_of(IOStatus (rocksdb::FSRandomAccessFile::*)(rocksdb::FSReadRequest&, const rocksdb::IOOptions&, Done,
                                                       Others...));
using read_done = decltype(done_of(&rocksdb::FSRandomAccessFile::ReadAsync));

bool is_table(std::string_view file) { return file.ends_with(".sst"); }

/// Returns whether a file name begins with a number at which RocksDB would abort. It numbers its files from 1, has 62
/// bits for that, and continues after the highest number that it finds.
bool has_foreign_number(std::string_view name) {
  constexpr std::uint64_t highest = std::uint64_t{1} << 61;
  std::uint64_t n = 0;
  return std::from_chars(name.data(), name.data() + name.size(), n).ec == std::errc() && (n == 0 || n > highest);
}

/// Reads a manifest's number from a file name, or from what `CURRENT` says.
std::optional<std::uint64_t> manifest_number(std::string_view name) {
  if (!name.starts_with(manifest_prefix)) return std::nullopt;
  std::uint64_t n = 0;
  const auto* end = name.data() + name.size();
  const auto r = std::from_chars(name.data() + manifest_prefix.size(), end, n);
  return r.ec == std::errc() ? std::optional(n) : std::nullopt;
}

/// Returns the contents of a file, which are empty if it does not exist. Returns nothing after an I/O error.
std::optional<std::string> read_whole(const fs::path& file) {
  auto in = to_read(file);
  if (!in && errno != ENOENT) return std::nullopt;
  try {
    return std::string(std::istreambuf_iterator<char>(in), {});
  } catch (const std::ios::failure&) {
    return std::nullopt;
  }
}

rocksdb::Status unreadable(const std::string& file) {
  return rocksdb::Status::IOError(fmt::format("{} can't be read: {}", file, std::strerror(errno)));
}

std::optional<page_sums> stored_sums(const std::string& table) {
  return page_sums::decode(read_whole(table + sums_suffix).value_or(""));
}

/// Up to `size`; nullopt when the disk does not give them all.
std::optional<page_sums> sums_of(std::ifstream in, std::uint64_t size) {
  page_sums r;
  for (std::string part(step, '\0'); r.size() < size; r.add(part)) {
    part.resize(std::min<std::uint64_t>(step, size - r.size()));
    if (!in.read(part.data(), std::ssize(part))) return std::nullopt;
  }
  return r;
}

/// Without them a table is read whole once more, so they need not be durable, nor there.
void write_sums(const std::string& table, const page_sums& s) {
  open_stream<std::ofstream>(table + sums_suffix) << s.encode();
}

void remove_sums(const std::string& table) {
  std::error_code ignored;
  if (is_table(table)) fs::remove(table + sums_suffix, ignored);
}

rocksdb::Status damaged(const std::string& file, std::string_view how) {
  return rocksdb::Status::Corruption(fmt::format("{} {}", file, how));
}

/// Must pass before RocksDB opens a table whose reads are not compared with page sums.
rocksdb::Status check_properties(const std::string& table) {
  auto file = to_read(table);
  return has_damaged_properties(file) ? damaged(table, "has a damaged properties block") : rocksdb::Status();
}

/// For copies, where a file system has no links.
class from_the_start final : public rocksdb::FSSequentialFile {
 public:
  explicit from_the_start(std::unique_ptr<rocksdb::FSRandomAccessFile> f) : file_(std::move(f)) {}
  IOStatus Read(std::size_t n, const rocksdb::IOOptions& o, Slice* result, char* scratch,
                rocksdb::IODebugContext* d) override {
    auto s = file_->Read(at_, n, o, result, scratch, d);
    if (s.ok()) at_ += result->size();
    return s;
  }
  IOStatus Skip(std::uint64_t n) override {
    at_ += n;
    return IOStatus::OK();
  }

 private:
  std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  std::uint64_t at_ = 0;
};

}  // namespace

checked_files::checked_files(fs::path directory, std::shared_ptr<failure_latch> latch, bool suspect)
    : FileSystemWrapper(rocksdb::FileSystem::Default()),
      directory_(std::move(directory)),
      latch_(std::move(latch)),
      suspect_(suspect) {}

// ---- reading tables ------------------------------------------------------------------------------------------------

class checked_files::table_reader final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  table_reader(checked_files& files, std::string name, std::unique_ptr<rocksdb::FSRandomAccessFile> f)
      : FSRandomAccessFileOwnerWrapper(std::move(f)), files_(files), name_(std::move(name)) {}

  IOStatus Read(std::uint64_t offset, std::size_t n, const rocksdb::IOOptions& o, Slice* result, char* scratch,
                rocksdb::IODebugContext* d) const override {
    if (!files_.believed(name_)) return FSRandomAccessFileOwnerWrapper::Read(offset, n, o, result, scratch, d);
    auto s = read(offset, n, o, *result, scratch, d);
    if (!s.ok()) files_.latch_->close(s);
    return s;
  }
  // As the base class does them: by Read.
  IOStatus MultiRead(rocksdb::FSReadRequest* requests, std::size_t n, const rocksdb::IOOptions& o,
                     rocksdb::IODebugContext* d) override {
    return FSRandomAccessFile::MultiRead(requests, n, o, d);  // NOLINT(bugprone-parent-virtual-call)
  }
  IOStatus ReadAsync(rocksdb::FSReadRequest& request, const rocksdb::IOOptions& o, read_done done, void* argument,
                     void** handle, rocksdb::IOHandleDeleter* deleter, rocksdb::IODebugContext* d) override {
    // NOLINTNEXTLINE(bugprone-parent-virtual-call)
    return FSRandomAccessFile::ReadAsync(request, o, std::move(done), argument, handle, deleter, d);
  }

 private:
  IOStatus read(std::uint64_t offset, std::size_t n, const rocksdb::IOOptions& o, Slice& result, char* scratch,
                rocksdb::IODebugContext* d) const {
    std::call_once(looked_, [this] { why_ = files_.find_sums(name_, sums_); });
    if (!sums_) return rocksdb::status_to_io_status(rocksdb::Status(why_));
    const auto end = std::min<std::uint64_t>(offset + n, sums_->size());
    const auto first = offset / page_sums::page * page_sums::page;
    const auto last = std::min((end + page_sums::page - 1) / page_sums::page * page_sums::page, sums_->size());
    result = Slice(scratch, 0);
    if (offset >= end) return IOStatus::OK();
    const std::unique_ptr<char[]> pages(new char[last - first]);  // not filled before
    Slice found;
    auto s = FSRandomAccessFileOwnerWrapper::Read(first, last - first, o, &found, pages.get(), d);
    // A block that can't be read is as lost as a changed one.
    if (!s.ok()) return rocksdb::status_to_io_status(damaged(name_, s.ToString()));
    if (found.size() != last - first || !sums_->fit(first, found.ToStringView()))
      return rocksdb::status_to_io_status(
          damaged(name_, fmt::format("has a checksum mismatch between bytes {} and {}", first, last)));
    std::copy_n(found.data() + (offset - first), end - offset, scratch);
    result = Slice(scratch, end - offset);
    return s;
  }

  checked_files& files_;
  const std::string name_;
  mutable std::once_flag looked_;
  mutable std::optional<page_sums> sums_;
  mutable rocksdb::Status why_;  ///< there are none
};

bool checked_files::believed(const std::string& table) const {
  if (suspect_) return false;
  if (!some_damaged_) return true;
  const std::lock_guard lock(damaged_mutex_);
  return !damaged_.contains(fs::path(table).filename());
}

rocksdb::Status checked_files::find_sums(const std::string& table, std::optional<page_sums>& to) {
  if ((to = stored_sums(table))) return {};
  return compare(table, to);
}

rocksdb::Status checked_files::compare(const std::string& table, std::optional<page_sums>& to) {
  std::error_code error;
  const auto size = fs::file_size(table, error);
  auto file = to_read(table);
  if (error || !file)
    return rocksdb::Status::IOError(fmt::format("{} can't be opened: {}", table, std::strerror(errno)));
  to = sums_of(std::move(file), size);
  const auto known = stored_sums(table);
  rocksdb::Status s;
  if (!to || (known && known->encode() != to->encode())) s = damaged(table, "has a checksum mismatch");
  // Its own checksums, by the plain file.
  rocksdb::SstFileReader reader{rocksdb::Options()};
  if (s.ok()) s = check_properties(table);
  if (s.ok()) s = opened(table, [&] { return reader.Open(table); });
  if (s.ok()) s = reader.VerifyChecksum();
  if (s.ok() && !known) write_sums(table, *to);
  if (!s.ok()) to.reset();
  return s;
}

rocksdb::Status checked_files::examine(const std::string& table) {
  std::optional<page_sums> ignored;
  auto s = compare(table, ignored);
  if (s.ok()) return s;
  const std::lock_guard lock(damaged_mutex_);
  damaged_.insert(fs::path(table).filename());
  some_damaged_ = true;
  return s;
}

IOStatus checked_files::NewRandomAccessFile(const std::string& name, const rocksdb::FileOptions& o,
                                            std::unique_ptr<rocksdb::FSRandomAccessFile>* to,
                                            rocksdb::IODebugContext* d) {
  auto s = opened(name, [&] { return FileSystemWrapper::NewRandomAccessFile(name, o, to, d); });
  if (!is_table(name)) return s;
  if (s.IsPathNotFound()) s = rocksdb::status_to_io_status(damaged(name, "is missing"));
  if (s.ok() && !believed(name)) s = rocksdb::status_to_io_status(check_properties(name));
  if (s.ok()) *to = std::make_unique<table_reader>(*this, name, std::move(*to));
  if (!s.ok() && believed(name)) latch_->close(s);
  return s;
}

IOStatus checked_files::NewSequentialFile(const std::string& name, const rocksdb::FileOptions& o,
                                          std::unique_ptr<rocksdb::FSSequentialFile>* to, rocksdb::IODebugContext* d) {
  if (!is_table(name)) return opened(name, [&] { return FileSystemWrapper::NewSequentialFile(name, o, to, d); });
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  auto s = NewRandomAccessFile(name, o, &file, d);
  if (s.ok()) *to = std::make_unique<from_the_start>(std::move(file));
  return s;
}

// ---- writing -------------------------------------------------------------------------------------------------------

IOStatus checked_files::may_write() const {
  return latch_->closed() ? IOStatus::Aborted("the disk failed") : IOStatus::OK();
}

class checked_files::writer final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  writer(checked_files& files, std::string name, std::unique_ptr<rocksdb::FSWritableFile> f)
      : FSWritableFileOwnerWrapper(std::move(f)),
        files_(files),
        name_(std::move(name)),
        manifest_(manifest_number(fs::path(name_).filename().string())) {}

  IOStatus Append(const Slice& data, const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) override {
    auto s = files_.may_write();
    if (s.ok()) s = FSWritableFileOwnerWrapper::Append(data, o, d);
    if (s.ok()) sums_.add(data.ToStringView());
    return s;
  }
  IOStatus Append(const Slice& data, const rocksdb::IOOptions& o, const rocksdb::DataVerificationInfo&,
                  rocksdb::IODebugContext* d) override {
    return Append(data, o, d);
  }
  IOStatus Sync(const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) override {
    return synced(files_.may_write(), [&] { return FSWritableFileOwnerWrapper::Sync(o, d); });
  }
  IOStatus Fsync(const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) override {
    return synced(files_.may_write(), [&] { return FSWritableFileOwnerWrapper::Fsync(o, d); });
  }
  IOStatus Close(const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) override {
    auto s = FSWritableFileOwnerWrapper::Close(o, d);
    if (s.ok() && is_table(name_) && files_.may_write().ok()) write_sums(name_, sums_);
    return s;
  }

 private:
  template <class Sync>
  IOStatus synced(IOStatus s, Sync sync) {
    if (s.ok()) s = sync();
    return s.ok() && manifest_ ? files_.manifest_synced(*manifest_, sums_) : s;
  }

  checked_files& files_;
  const std::string name_;
  const std::optional<std::uint64_t> manifest_;
  page_sums sums_;
};

IOStatus checked_files::NewWritableFile(const std::string& name, const rocksdb::FileOptions& o,
                                        std::unique_ptr<rocksdb::FSWritableFile>* to, rocksdb::IODebugContext* d) {
  if (auto s = may_write(); !s.ok()) return s;
  // A number may be used again after a crash. RocksDB makes this durable with the table's name.
  remove_sums(name);
  auto s = opened(name, [&] { return FileSystemWrapper::NewWritableFile(name, o, to, d); });
  if (s.ok()) *to = std::make_unique<writer>(*this, name, std::move(*to));
  return s;
}

// RocksDB reopens an ingested table to sync it.
IOStatus checked_files::ReopenWritableFile(const std::string& name, const rocksdb::FileOptions& o,
                                           std::unique_ptr<rocksdb::FSWritableFile>* to, rocksdb::IODebugContext* d) {
  return opened(name, [&] { return FileSystemWrapper::ReopenWritableFile(name, o, to, d); });
}

IOStatus checked_files::NewDirectory(const std::string& name, const rocksdb::IOOptions& o,
                                     std::unique_ptr<rocksdb::FSDirectory>* to, rocksdb::IODebugContext* d) {
  return opened(name, [&] { return FileSystemWrapper::NewDirectory(name, o, to, d); });
}

IOStatus checked_files::GetChildren(const std::string& name, const rocksdb::IOOptions& o, std::vector<std::string>* to,
                                    rocksdb::IODebugContext* d) {
  auto s = opened(name, [&] { return FileSystemWrapper::GetChildren(name, o, to, d); });
  std::erase_if(*to, has_foreign_number);
  return s;
}

IOStatus checked_files::DeleteFile(const std::string& name, const rocksdb::IOOptions& o, rocksdb::IODebugContext* d) {
  if (auto s = may_write(); !s.ok()) return s;
  remove_sums(name);
  return FileSystemWrapper::DeleteFile(name, o, d);
}

IOStatus checked_files::LinkFile(const std::string& from, const std::string& to, const rocksdb::IOOptions& o,
                                 rocksdb::IODebugContext* d) {
  if (auto s = may_write(); !s.ok()) return s;
  remove_sums(to);
  auto s = FileSystemWrapper::LinkFile(from, to, o, d);
  std::error_code ignored;
  if (s.ok() && is_table(to)) fs::create_hard_link(from + sums_suffix, to + sums_suffix, ignored);
  return s;
}

IOStatus checked_files::RenameFile(const std::string& from, const std::string& to, const rocksdb::IOOptions& o,
                                   rocksdb::IODebugContext* d) {
  if (auto s = may_write(); !s.ok()) return s;
  auto s = FileSystemWrapper::RenameFile(from, to, o, d);
  if (!s.ok() || fs::path(to).filename() != "CURRENT") return s;
  if (!sync_directory(directory_)) return IOStatus::IOError("the directory can't be synced");
  return mark_manifest();
}

// ---- the manifest --------------------------------------------------------------------------------------------------

rocksdb::Status checked_files::check_manifest() {
  auto mark = durable_mark::open(directory_ / "manifest_mark", 3, true);
  if (!mark) return rocksdb::Status::IOError(mark.error().message);
  const auto known = mark->value();
  mark_ = std::move(*mark);
  const auto text = read_whole(directory_ / "CURRENT");
  if (!text) return unreadable("CURRENT");
  const auto number = manifest_number(*text).value_or(0);
  if (number < known[0]) return damaged("CURRENT", fmt::format("does not name the manifest {}", known[0]));
  if (number != 0) {
    const auto name = text->substr(0, text->find('\n'));
    const auto manifest = read_whole(directory_ / name);
    if (!manifest) return unreadable(name);
    page_sums synced;
    synced.add(std::string_view(*manifest).substr(0, known[1]));
    const bool intact = number == known[0] ? synced.size() == known[1] && hash64(synced.encode()) == known[2]
                                           : is_sound_manifest(*manifest);
    if (!intact) return damaged(name, "has a checksum mismatch");
  }
  std::error_code error;
  for (const auto& f : fs::directory_iterator(directory_, error)) {
    // An older version has written meanwhile, which keeps no sums.
    const bool old_sums = number > known[0] && f.path().extension() == sums_suffix;
    // A manifest that `CURRENT` did not name yet when the node ended.
    const bool unfinished = number == known[0] && manifest_number(f.path().filename().string()).value_or(0) > number;
    if (old_sums || unfinished) fs::remove(f, error);
  }
  return {};
}

/// RocksDB has not acted yet on what follows the mark, so that may be lost.
IOStatus checked_files::manifest_synced(std::uint64_t number, const page_sums& s) {
  {
    const std::lock_guard lock(mark_mutex_);
    manifest_ = {number, s.size(), hash64(s.encode())};
    if (mark_->value()[0] != number) return IOStatus::OK();  // `CURRENT` does not name it yet
  }
  return mark_manifest();
}

IOStatus checked_files::mark_manifest() {
  const std::lock_guard lock(mark_mutex_);
  const auto r = mark_->set(manifest_);
  return r ? IOStatus::OK() : IOStatus::IOError(r.error().message);
}

}  // namespace coterie
