// Opens a store: looks for damage, and replays the log into the tables.
#include <cerrno>
#include <cstring>
#include <fstream>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/descriptor_wait.hpp"
#include "store/impl.hpp"

namespace coterie {
namespace {

auto cannot_open(const std::string& name, const std::string& what) {
  return fail(
      errc::unavailable,
      fmt::format(
          "opening {} failed ({}): check the disk for errors and free space, and that this user owns the directory",
          name, what));
}

/// The note that is kept across restarts; empty text = none. One that is there counts, whatever can be read of it.
std::string read_note(const std::filesystem::path& file) {
  std::ifstream in(file);
  std::string r;
  std::getline(in, r);
  return r.empty() && !is_missing(file) ? "an earlier start found damage in this directory" : r;
}

bool write_note(const std::filesystem::path& file, const std::string& text) {
  const file_descriptor fd(descriptor_wait::retry(
      file, [&] { return ::open(file.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600); }));
  const auto line = text + "\n";
  return fd && ::write(fd.get(), line.data(), line.size()) == std::ssize(line) && ::fsync(fd.get()) == 0 &&
         sync_directory(file.parent_path());
}

}  // namespace

result<void> store::impl::open_all() {
  // Opening writes a little, and a full disk must not keep a node from starting or its data from being recovered.
  const bool is_full = directory.capacity() != 0 && directory.free_bytes() < o.reserve;
  if (is_full) directory.release_reserve();
  damage = read_note(damage_file());
  const auto path = directory.path() / "db";
  if ((::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) || !sync_directory(directory.path())) {
    return fail(errc::bad_argument,
                fmt::format("{} can't be written ({}): make this user its owner, or choose another --data",
                            directory.path().string(), std::strerror(errno)));
  }
  std::error_code ignored;
  std::filesystem::remove_all(incoming(), ignored);  // of an unfinished install
  if (auto r = open_mark(rocks::exists(path.string())); !r) return r;
  if (auto r = open_database(path.string()); !r) return r;
  if (auto r = open_contents(); !r) return r;
  if (!is_full) directory.hold_reserve(o.reserve);
  return {};
}

/// The mark is made before the database, so a database without a mark has lost it. If the database was removed, an old
/// mark says nothing about the next one.
result<void> store::impl::open_mark(bool existed) {
  const auto file = directory.path() / "synced";
  auto m = durable_mark::open(file, 1, !existed);
  if (!m && existed && m.error().code == errc::not_found) {
    if (auto r = note_damage(m.error().message); !r) return r;
    std::error_code ignored;
    std::filesystem::remove(file, ignored);
    m = durable_mark::open(file, 1, true);
  }
  if (!m) return cannot_open(directory.path().string(), m.error().message);
  mark.emplace(std::move(*m));
  if (existed) return {};
  auto r = mark_value(0);
  return r ? clear_damage() : r;
}

result<void> store::impl::open_database(const std::string& path) {
  const auto s = rocks::open(path, o, latch, suspect(), database);
  if (s.ok()) {
    auto r = suspect() ? examine_tables() : result<void>();
    if (r) r = open_log();
    return r ? find_lost_state() : r;
  }
  const auto name = directory.path().string();
  const auto text = s.ToString();
  if (s.IsInvalidArgument() && text.find("olumn famil") != std::string::npos) {
    return fail(errc::unavailable, fmt::format("{} was written by another version of coterie ({}): run that version, "
                                               "or move the directory away so that the node joins under a new id",
                                               name, text));
  }
  if (s.IsCorruption() || s.IsPathNotFound() || s.IsInvalidArgument() || s.IsNotSupported()) {
    return fail(
        errc::unavailable,
        fmt::format(
            "the data in {} is damaged ({}): move it away and start the node again, so that it joins under a new id",
            name, text));
  }
  return cannot_open(name, text);
}

result<std::optional<std::string>> store::impl::own_text(const std::string& key, rocksdb::ReadTier tier) {
  if (tier != rocksdb::kPersistedTier)
    if (auto r = drain(); !r) return tl::unexpected(r.error());
  rocksdb::ReadOptions read;
  read.read_tier = tier;
  std::string value;
  const auto s = database.db->Get(read, database.families[rocks::own], key, &value);
  if (auto r = checked(s.IsNotFound() ? rocksdb::Status() : s); !r) return tl::unexpected(r.error());
  return s.ok() ? std::optional(std::move(value)) : std::nullopt;
}

result<std::optional<std::uint64_t>> store::impl::own_value(const std::string& key, rocksdb::ReadTier tier) {
  const auto value = own_text(key, tier);
  if (!value) return tl::unexpected(value.error());
  return *value ? std::optional(decode(**value)) : std::nullopt;
}

result<bool> store::impl::check_format() {
  const auto format = own_value(format_key);
  if (!format) return tl::unexpected(format.error());
  if (!*format || (**format >= disk::first_format && **format <= disk::newest_format)) return format->has_value();
  const bool newer = **format > disk::newest_format;
  return fail(errc::unavailable,
              fmt::format("{} was written by {} version (format {}; this version reads {} to {}): run that version{}",
                          directory.path().string(), newer ? "a newer" : "an earlier", **format, disk::first_format,
                          disk::newest_format,
                          newer ? "" : ", or move the directory away so that the node joins under a new id"));
}

/// The tables hold everything up to their position, all spaces alike; the log has what came behind, and the rows of
/// `log`.
result<void> store::impl::open_log() {
  if (const auto known = check_format(); !known) return tl::unexpected(known.error());
  const auto position = own_value(position_key);
  if (!position) return tl::unexpected(position.error());
  const auto whole_from = own_value(whole_key);
  if (!whole_from) return tl::unexpected(whole_from.error());
  const auto after = position->value_or(0), whole = whole_from->value_or(0);
  auto& there = found.emplace();
  bool cut_off = false;
  // What was erased in what is lost could come back with older rows.
  const auto drop_rows = [&, this] {
    rows = no_rows();
    there.merge(before_gap);  // the newer of two stays
    before_gap = std::exchange(there, {});
  };
  write_ahead_log::finder f;
  f.lost = [&, this](const write_ahead_log::gap& g) {
    gap = g;
    // Where nobody starts from it any more, a log that has lost its end is better than none.
    cut_off = g.essential && g.last > after && g.last >= whole;
    if (cut_off) return note_damage(g.what);
    drop_rows();
    return result<void>();
  };
  f.record = [&, this](std::uint64_t number, std::string_view payload) {
    const auto parts = log_rows::split(payload);
    if (!parts)
      return note_damage(
          fmt::format("record {} of the write-ahead log has a format that this version cannot read", number));
    if (std::exchange(cut_off, false)) drop_rows();
    rows.found(number, parts->rows);
    log_rows::apply(number, parts->rows, there);
    if (number <= after || parts->rest.empty()) return result<void>();
    pending = rocksdb::WriteBatch(std::string(parts->rest));
    return fill_tables(number);
  };
  auto opened = write_ahead_log::open(directory.path() / "db" / "wal", {.tables = after, .noted = mark->value()[0]},
                                      {.segment = o.log_segment}, f);
  if (!opened && latch->closed()) return tl::unexpected(latch->why());
  if (!opened) return cannot_open(directory.path().string(), opened.error().message);
  log.emplace(std::move(*opened));
  // A later record may say that nobody misses it any more.
  const auto now = own_value(whole_key);
  if (!now) return tl::unexpected(now.error());
  if (gap && gap->last < now->value_or(0)) gap.reset();
  return {};
}

/// Tables were found damaged. What is in `state` comes again from others; nothing else does.
result<void> store::impl::examine_tables() {
  if (const auto what = database.damaged_table({rocks::meta, rocks::local, rocks::own}))
    return fail(
        errc::unavailable,
        fmt::format(
            "the data in {} is damaged ({}): move it away and start the node again, so that it joins under a new id",
            directory.path().string(), *what));
  state_damage = database.damaged_table({rocks::state}).value_or("");
  database.files->examined();
  return state_damage.empty() ? trust_tables() : result<void>();
}

/// The damaged tables of `state` may have gone before, and nothing has come in their place.
result<void> store::impl::find_lost_state() {
  const auto lost = own_value(state_lost_key);
  if (!lost) return tl::unexpected(lost.error());
  state_lost = lost->has_value();
  if (state_lost && state_damage.empty())
    state_damage = "the damaged state was discarded and has not been replaced yet";
  return {};
}

/// The damaged tables of `state` go, without being read again. That it is gone is durable before.
result<void> store::impl::give_up_state() {
  if (state_lost || state_damage.empty()) return {};
  put_own(state_lost_key, encode(1));
  if (auto r = commit_through(true); !r) return r;
  // No record of the log may speak of the old family.
  if (auto r = flush_tables(true); !r) return r;
  if (auto r = checked(database.replace(rocks::state, o)); !r) return r;
  state_lost = true;
  return trust_tables();
}

/// Goes with the batch that puts another state in its place.
void store::impl::forget_lost_state() {
  if (state_damage.empty()) return;
  with_room(std::string_view(state_lost_key).size()).Delete(database.families[rocks::own], state_lost_key);
  state_damage.clear();
  state_lost = false;
}

result<void> store::impl::trust_tables() {
  std::error_code ignored;
  std::filesystem::remove(directory.path() / suspect_file, ignored);
  return checked(database.merge_tables(true));
}

result<void> store::impl::open_contents() {
  const auto known = check_format();  // the log may have had it alone
  if (!known) return tl::unexpected(known.error());
  if (!*known) {
    (void)log->prepare();  // the first segment is used for long; without room for it the write tells
    put_own(format_key, encode(disk::first_format));
    put_own(generation_key, encode(generation));
    return commit_through(true);
  }
  const auto current = own_value(generation_key);
  if (!current) return tl::unexpected(current.error());
  generation = current->value_or(generation);
  if (!state_damage.empty()) return {};
  // what an unfinished install or an interrupted clean-up left
  return drop_other_generations();
}

result<void> store::impl::note_damage(const std::string& what) {
  if (damage.empty()) {
    damage = what;
    std::replace(damage.begin(), damage.end(), '\n', ' ');
  }
  if (write_note(damage_file(), damage)) return {};
  return fail(errc::unavailable, fmt::format("{} can't be written ({}): check the disk for errors and free space",
                                             damage_file().string(), std::strerror(errno)));
}

result<void> store::impl::clear_damage() {
  if (damage.empty()) return {};
  if ((::unlink(damage_file().c_str()) != 0 && errno != ENOENT) || !sync_directory(directory.path())) {
    return fail(errc::unavailable,
                fmt::format("{} can't be removed: {}", damage_file().string(), std::strerror(errno)));
  }
  damage.clear();
  return {};
}

result<void> store::impl::mark_value(std::uint64_t value) {
  if (value == mark->value()[0]) return {};
  if (auto r = mark->set({value}); !r) latch->close(r.error().message);
  return ready();
}

result<std::unique_ptr<store>> store::open(const std::filesystem::path& directory, const options& o) {
  for (;;) {
    auto d = data_directory::open(directory);
    if (!d) return tl::unexpected(d.error());
    auto i = std::make_unique<impl>(std::move(*d), o);
    const bool known = i->suspect();
    auto r = i->open_all();
    if (r) return std::unique_ptr<store>(new store(std::move(i)));
    // An opening that knows of damaged tables finds out which.
    if (!known && i->suspect()) continue;
    // A refusal is told as it is, an error of the disk as damage that can't be read.
    return i->latch->closed() ? fail(errc::unavailable, i->latch->why().message) : tl::unexpected(r.error());
  }
}

void store::wait_for_descriptors(std::stop_token stop, std::function<void()> on_wait) {
  impl_->waiting.emplace(impl_->directory.path(), std::move(stop), std::move(on_wait));
}

store::store(std::unique_ptr<impl> i) : impl_(std::move(i)) {}
/// Whoever closes it in order leaves a log whose last record can't vanish. No harm if that fails: then it is as old as
/// after a crash.
store::~store() {
  if (!impl_->latch->closed()) (void)impl_->mark_value(impl_->log->durable());
}

}  // namespace coterie
