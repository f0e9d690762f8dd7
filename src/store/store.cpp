#include "store/store.hpp"

#include <algorithm>
#include <chrono>
#include <exception>
#include <new>
#include <set>

#include "store/impl.hpp"

namespace coterie {

// ---- writing -------------------------------------------------------------------------------------------------------

// RocksDB fails an assertion if an allocation throws while it appends to a batch.
rocksdb::WriteBatch& store::impl::with_room(std::size_t size) {
  constexpr std::size_t record_overhead = 32;
  const auto& data = pending.Data();
  if (const auto needed = data.size() + size + record_overhead; needed > data.capacity()) {
    std::string larger;
    larger.reserve(std::max(needed, 2 * data.capacity()));
    larger.append(data);
    pending = rocksdb::WriteBatch(std::move(larger));
  }
  return pending;
}

void store::impl::put_own(std::string_view key, std::string_view value) {
  with_room(key.size() + value.size()).Put(database.families[rocks::own], key, value);
}

void store::impl::add(std::span<const disk::batch* const> batches, std::uint64_t of, bool derived) {
  const joined_deletions deletions(batches);
  add(deletions, of, derived);
  std::optional<region> where;
  auto last = disk::space::log;
  for (const auto* b : batches)
    for (const auto& op : *b) {
      if (op.in == disk::space::log && derived) {
        COTERIE_ASSERT(op.what == disk::op::kind::erase_range);
        put_own(std::string(cut_key).append(log_of(as_text(op.key))),
                log_cut{log->next() - 1, to_text(op.end)}.encode());
      } else if (op.in == disk::space::log) {
        rows.add(op);
      } else if (!deletions.covers(op)) {
        if (op.in != last) where.emplace(op.in, of);
        last = op.in;
        add(op, *where);
      }
    }
}

// A derived write reaches the tables directly after the rows that it has read. A logged one may be replayed over other
// rows, because a crash can lose the derived writes before it.
void store::impl::add(const joined_deletions& deletions, std::uint64_t of, bool derived) {
  bool may_read = derived && !deletions.in(disk::space::state).empty() && up_to_date();
  const auto began = may_read ? std::chrono::steady_clock::now() : std::chrono::steady_clock::time_point();
  for (const auto in : {disk::space::state, disk::space::meta, disk::space::local})
    for (const auto& [first, end] : deletions.in(in)) {
      const region r(in, of);
      auto from = r.prefix + to_text(first), to = end.empty() ? r.end : r.prefix + to_text(end);
      const bool is_state = in == disk::space::state;
      if (!is_state || !may_read || !delete_rows(from, to))
        with_room(from.size() + to.size()).DeleteRange(database[in], from, to);
      if (is_state) erased.add(std::move(from), std::move(to));
      may_read = may_read && std::chrono::steady_clock::now() - began < o.max_range_reading;
    }
}

bool store::impl::delete_rows(const std::string& from, const std::string& to) {
  if (unflushed_ranges.overlap(from, to)) return false;
  auto* family = database[disk::space::state];
  const auto found_rows = rows_of_small_range(*database.db, family, from, to, o.small_range);
  if (!found_rows) return false;
  for (const auto& [key, size] : *found_rows) {
    with_room(key.size()).Delete(family, key);
    erased_small_ranges.add(key, size);
  }
  return true;
}

void store::impl::add(const disk::op& op, const region& in) {
  auto* family = database[op.in];
  const rocksdb::Slice key[] = {in.prefix, slice(op.key)};
  switch (op.what) {
    case disk::op::kind::put: {
      const rocksdb::Slice value = slice(op.value.view());
      with_room(key[0].size() + key[1].size() + value.size())
          .Put(family, rocksdb::SliceParts(key, 2), rocksdb::SliceParts(&value, 1));
      break;
    }
    case disk::op::kind::need_format:
      put_own(format_key, encode(*from_big_endian(op.value.view())));
      break;
    case disk::op::kind::erase:
      with_room(key[0].size() + key[1].size()).Delete(family, rocksdb::SliceParts(key, 2));
      if (op.in == disk::space::state && op.frees > 0) erased_singly.add(in.prefix + to_text(op.key), op.frees);
      break;
    case disk::op::kind::erase_range:  // The joined ranges were added first.
      break;
  }
}

result<void> store::impl::commit(bool sync) {
  if (pending.Count() > 0 || !rows.empty()) {
    const auto number = log->next();
    const auto rest = pending.Count() > 0 ? std::string_view(pending.Data()) : std::string_view();
    if (!latch->has_deletion())
      if (auto r = log->append(rows.text(), rest, !rest.empty()); !r && !latch->look_for_deletion())
        latch->close(r.error().message);
    if (!rows.empty()) found.reset();
    rows.written(number);
    logged = pending.Count() > 0;
    unsynced = true;
  }
  return sync ? this->sync() : ready();
}

result<void> store::impl::sync() {
  if (latch->closed() || latch->has_deletion()) return ready();
  ++syncs;
  if (auto r = log->sync(); !r) latch->close(r.error().message);
  if (log->lacks_last_segment()) latch->note_deletion();
  unsynced = false;
  return ready();
}

result<void> store::impl::commit_through(bool sync) {
  auto r = commit(sync);
  return r ? settle() : r;
}

/// Syncs the log before it fills the tables: these may reach the disk at any moment, and must not have what the log
/// could lose.
result<void> store::impl::settle() {
  logged = false;
  if (pending.Count() > 0) {
    if (unsynced)
      if (auto r = sync(); !r) return r;
    if (auto r = fill_tables(log->next() - 1); !r) return r;
  }
  if (latch->has_deletion()) return {};
  if (latch->take_flushed()) return drop_log();
  // Only a completed flush shortens the log, so the writer waits for one that has fallen this far behind.
  if (flushing && log->size() >= repeat_at + o.max_log) {
    const auto flushed = flush_tables(true);
    return flushed ? drop_log() : flushed;
  }
  // RocksDB itself makes the writer wait if these flushes fall behind.
  if (unflushed_ranges.cost() >= o.max_unflushed_ranges * o.max_unflushed_ranges) return begin_flush();
  return log->size() < flush_at || flushing ? result<void>() : begin_flush();
}

result<void> store::impl::begin_flush() {
  flushing = true;
  if (auto r = fill_tables(log->next() - 1); !r) return r;  // so that there is something to flush
  return flush_tables(false);
}

result<void> store::impl::fill_tables(std::uint64_t position) {
  put_own(position_key, encode(position));
  unflushed_ranges.add(pending);
  erased_small_ranges.discount(pending.GetDataSize());
  writer.write(pending);
  if (pending.Data().capacity() > keep_batch) pending = rocksdb::WriteBatch();
  return ready();
}

/// On any thread.
void store::impl::insert(rocksdb::WriteBatch& batch) noexcept {
  if (latch->closed()) return;
  rocksdb::WriteOptions w;
  w.disableWAL = true;
  try {
    if (const auto s = database.hints->write(*database.db, w, batch); !s.ok()) latch->close(s);
  } catch (const std::bad_alloc&) {
    latch->close_for_lack_of_memory();
  } catch (const std::exception& e) {
    latch->close(e.what());
  }
}

result<void> store::impl::drain() {
  writer.drain();
  return ready();
}

result<void> store::impl::flush_tables(bool wait) {
  if (auto r = drain(); !r) return r;
  rocksdb::FlushOptions f;
  f.wait = wait;
  f.allow_write_stall = true;
  unflushed_ranges = {};
  erased.flushed();
  erased_singly.flushed();
  erased_small_ranges.flushed();
  const auto flush = [&] { return database.db->Flush(f, {database.families.begin(), database.families.end()}); };
  const auto status = flush();
  if (!status.IsTryAgain()) return checked(status);
  f.wait = true;  // While RocksDB has stopped writes, it accepts only a flush that waits (rocksdb#10001).
  return checked(flush());
}

/// Drops the part of the log that the flushed tables have and in which no row of `log` is needed.
result<void> store::impl::drop_log() {
  flushing = false;
  const auto position = own_value(position_key, rocksdb::kPersistedTier);
  if (!position) return tl::unexpected(position.error());
  if (unsynced)  // unsynced records may erase rows
    if (auto r = sync(); !r) return r;
  // The cuts that repeat_rows() used are durable now, too.
  if (repeated && position->value_or(0) >= repeated->from) rows.repeated(*std::exchange(repeated, std::nullopt));
  const auto needed = rows.oldest_needed([&](std::string_view name) -> std::optional<log_cut> {
    const auto cut = own_text(std::string(cut_key).append(name), rocksdb::kPersistedTier);
    return cut && *cut ? std::optional(log_cut::decode(**cut)) : std::nullopt;
  });
  const auto upto = std::min(position->value_or(0), needed ? needed->from - 1 : log->next() - 1);
  if (auto r = log->drop(upto); !r) latch->close(r.error().message);
  if (latch->closed()) return ready();
  flush_at = repeated ? 0 : std::max(o.max_log, log->size() + o.max_log / 2);
  return log->size() >= repeat_at && needed && !repeated ? repeat_rows(needed->of) : result<void>();
}

void store::impl::forget_gap() {
  if (!gap) return;
  put_own(whole_key, encode(gap->last + 1));
  gap.reset();
}

/// Old rows that nobody removes keep all later segments. Rows of such logs are written again at the end, and the next
/// flush drops the rest.
result<void> store::impl::repeat_rows(log_rows::names of) {
  const auto all = read_rows(&of);
  if (!all) return tl::unexpected(all.error());
  const auto first = log->next();
  const auto add_row = [&](const auto& row) {
    rows.add(disk::put(disk::space::log, to_bytes(row.first), to_bytes(row.second.value)));
    return row.first.size() + row.second.value.size();
  };
  // Each of these records has the last row of each log. So a start that misses some of the records still finds the end
  // of each log.
  std::map<std::string_view, const log_rows::table::value_type*> last;
  for (const auto& row : *all) last[log_of(row.first)] = &row;
  const auto write = [&] {
    for (const auto& [name, row] : last) add_row(*row);
    return commit(false);
  };
  std::uint64_t size = 0, written = 0;
  for (const auto& row : *all) {
    size += add_row(row);
    if (size - written < keep_batch) continue;
    written = size;
    if (auto r = write(); !r) return r;
  }
  if (auto r = write(); !r) return r;
  if (auto r = sync(); !r) return r;
  repeated = {first, std::move(of)};
  flush_at = 0;
  repeat_at = std::max(longest_log * o.max_log, 2 * size);
  return {};
}

result<log_rows::table> store::impl::read_rows(const log_rows::names* only) {
  log_rows::table all;
  if (found && only == nullptr) {
    all = *std::exchange(found, std::nullopt);
  } else {
    const auto read = log->read([&](std::uint64_t number, std::string_view payload) {
      if (const auto parts = log_rows::split(payload)) log_rows::apply(number, parts->rows, all, only);
    });
    if (!read) latch->close(read.error().message);
  }
  if (auto r = drain(); !r) return tl::unexpected(r.error());
  const std::unique_ptr<rocksdb::Iterator> it(
      database.db->NewIterator(rocksdb::ReadOptions(), database.families[rocks::own]));
  for (it->Seek(std::string(cut_key)); it->Valid() && it->key().starts_with(std::string(cut_key)); it->Next()) {
    const auto name = it->key().ToString().substr(cut_key.size());
    const auto cut = log_cut::decode(it->value().ToStringView());
    for (auto row = all.lower_bound(name); row != all.end() && log_of(row->first) == name && row->first < cut.to;)
      row = row->second.record <= cut.record ? all.erase(row) : std::next(row);
  }
  if (auto r = checked(it->status()); !r) return tl::unexpected(r.error());
  return all;
}

result<void> store::write(std::span<const disk::batch* const> batches, bool sync) {
  if (auto r = impl_->settled(); !r) return r;
  const auto erase_all = [&](disk::space in) {
    const auto does = [in](const disk::op& op) {
      return op.what == disk::op::kind::erase_range && op.in == in && op.key.empty() && op.end.empty();
    };
    return std::ranges::any_of(batches, [&](const auto* b) { return std::ranges::any_of(*b, does); });
  };
  if (impl_->gap && erase_all(disk::space::log)) impl_->forget_gap();
  if (!impl_->state_damage.empty() && erase_all(disk::space::state)) {
    if (auto r = impl_->give_up_state(); !r) return r;
    impl_->forget_lost_state();
  }
  impl_->add(batches, impl_->generation);
  return impl_->commit(sync);
}

result<void> store::write_derived(std::span<const disk::batch* const> batches) {
  if (batches.empty()) return impl_->settled();
  if (auto r = impl_->ready(); !r) return r;
  impl_->add(batches, impl_->generation, true);
  return impl_->settle();
}

result<void> store::prepare() {
  if (auto r = impl_->settled(); !r) return r;
  (void)impl_->log->prepare();  // no room now is no harm: whoever needs it will see
  return {};
}

result<void> store::write(const disk::batch& b, bool sync) {
  const disk::batch* one[] = {&b};
  return write(one, sync);
}

// ---- reading -------------------------------------------------------------------------------------------------------

store::impl::view store::impl::freeze() const {
  // After a failure only RocksDB's destructor may be called, so the snapshot is not released.
  const auto release = [db = database.db.get(), watch = latch](const rocksdb::Snapshot* s) {
    if (!watch->closed()) db->ReleaseSnapshot(s);
  };
  return {std::shared_ptr<const rocksdb::Snapshot>(database.db->GetSnapshot(), release), generation};
}

/// On any thread.
result<store::page> store::impl::read(const query& q, const view& v) {
  page r;
  if (auto ok = ready(); !ok) return tl::unexpected(ok.error());
  if (!q.to.empty() && q.to <= q.from) return r;
  const region in(q.in, v.generation);
  const auto low = in.prefix + to_text(q.from), high = q.to.empty() ? in.end : in.prefix + to_text(q.to);
  const rocksdb::Slice lower = low, upper = high;
  rocksdb::ReadOptions read;
  read.iterate_lower_bound = &lower;
  read.iterate_upper_bound = &upper;
  read.snapshot = v.snapshot.get();
  read.fill_cache = q.view == 0;  // sending a snapshot reads everything once
  read.verify_checksums = false;  // what comes from the disk has been compared already (checked_files.hpp)
  std::optional<failure_latch::bypass> bypass;
  if (q.may_fail) bypass.emplace();
  const std::unique_ptr<rocksdb::Iterator> it(database.db->NewIterator(read, database[q.in]));
  std::size_t used = 0;
  for (q.reverse ? it->SeekToLast() : it->SeekToFirst(); it->Valid(); q.reverse ? it->Prev() : it->Next()) {
    const auto key = it->key(), value = it->value();
    used += key.size() - in.prefix.size() + value.size();
    if (!r.items.empty() && (r.items.size() >= q.max_items || used > q.max_bytes)) {
      r.more = true;
      break;
    }
    const auto* k = reinterpret_cast<const std::byte*>(key.data());
    const auto* d = reinterpret_cast<const std::byte*>(value.data());
    r.items.emplace_back(bytes(k + in.prefix.size(), k + key.size()), bytes(d, d + value.size()));
  }
  if (q.may_fail && !it->status().ok()) return fail(errc::unavailable, it->status().ToString());
  if (auto ok = checked(it->status()); !ok) return tl::unexpected(ok.error());
  return r;
}

struct store::scan::parts {
  impl& store;
  query what;
  impl::view of;
};

store::scan::scan(std::unique_ptr<parts> p) : parts_(std::move(p)) {}
store::scan::scan(scan&&) noexcept = default;
store::scan::~scan() = default;
result<store::page> store::scan::read() const { return parts_->store.read(parts_->what, parts_->of); }

result<store::scan> store::begin_scan(query q) {
  if (q.in == disk::space::log)
    return fail(errc::bad_argument,
                "internal error: the log can be read only with load(); report this as a bug in coterie");
  if (q.in == disk::space::state && !impl_->state_damage.empty())
    return fail(errc::unavailable, "this node's stored state is damaged: " + impl_->state_damage);
  if (auto r = impl_->up_to_date(); !r) return tl::unexpected(r.error());
  if (q.view == 0) return scan(std::unique_ptr<scan::parts>(new scan::parts{*impl_, std::move(q), impl_->freeze()}));
  const auto it = impl_->views.find(q.view);
  if (it == impl_->views.end())
    return fail(errc::not_found,
                fmt::format("internal error: storage view {} is not open; report this as a bug in coterie", q.view));
  return scan(std::unique_ptr<scan::parts>(new scan::parts{*impl_, std::move(q), it->second}));
}

result<store::page> store::range(const query& q) {
  const auto s = begin_scan(q);
  return s ? s->read() : tl::unexpected(s.error());
}

result<void> store::open_view(std::uint64_t id) {
  if (auto r = impl_->up_to_date(); !r) return r;
  if (id == 0 || impl_->views.contains(id))
    return fail(errc::bad_argument,
                fmt::format("internal error: storage view {} is open already; report this as a bug in coterie", id));
  if (impl_->views.size() >= impl_->o.max_views) {
    return fail(
        errc::limit,
        fmt::format(
            "{} snapshots of this node's storage are being read, which is the limit (max_views): try again later",
            impl_->views.size()));
  }
  impl_->views.emplace(id, impl_->freeze());
  return {};
}

result<void> store::close_view(std::uint64_t id) {
  if (auto r = impl_->ready(); !r) return r;
  impl_->views.erase(id);
  return {};
}

result<disk::image> store::load(const bytes& state_begin, const bytes& state_end) {
  disk::image r;
  const auto read = [&](disk::space in, std::vector<disk::item>& to, bytes from, bytes end) -> result<void> {
    auto p = range({in, std::move(from), std::move(end), SIZE_MAX, SIZE_MAX, false, 0});
    if (!p) return tl::unexpected(p.error());
    to = std::move(p->items);
    return {};
  };
  auto ok = read(disk::space::meta, r.meta, {}, {});
  if (ok) {
    auto rows = impl_->read_rows();
    if (!rows) return tl::unexpected(rows.error());
    for (const auto& [key, row] : *rows) r.log.emplace_back(to_bytes(key), to_bytes(row.value));
  }
  if (ok) ok = read(disk::space::local, r.local, {}, {});
  if (impl_->gap) r.log_damage = impl_->gap->what;
  for (const auto& [key, row] : std::exchange(impl_->before_gap, {}))
    r.log_before.emplace_back(to_bytes(key), to_bytes(row.value));
  r.state_damage = impl_->state_damage;
  if (ok && r.state_damage.empty()) ok = read(disk::space::state, r.state, state_begin, state_end);
  if (!ok) return tl::unexpected(ok.error());
  return r;
}

// ---- installing a snapshot -----------------------------------------------------------------------------------------

result<bool> store::impl::any_generation(std::uint64_t from, std::uint64_t to) {
  if (auto r = drain(); !r) return tl::unexpected(r.error());
  const auto low = encode(from), high = encode(to);
  const rocksdb::Slice lower = low, upper = high;
  rocksdb::ReadOptions read;
  read.iterate_lower_bound = &lower;
  read.iterate_upper_bound = &upper;
  const std::unique_ptr<rocksdb::Iterator> it(database.db->NewIterator(read, database[disk::space::state]));
  it->SeekToFirst();
  if (auto r = checked(it->status()); !r) return tl::unexpected(r.error());
  return it->Valid();
}

result<void> store::impl::drop_generations(std::uint64_t from, std::uint64_t to) {
  const auto any = any_generation(from, to);
  if (!any) return tl::unexpected(any.error());
  if (!*any) return {};
  with_room(2 * sizeof from).DeleteRange(database[disk::space::state], encode(from), encode(to));
  erased.add(encode(from), encode(to));
  return commit_through(false);
}

result<void> store::impl::drop_other_generations() {
  auto r = drop_generations(0, generation);
  return r ? drop_generations(generation + 1, ~std::uint64_t{0}) : r;
}

result<void> store::install_begin() {
  if (auto r = impl_->up_to_date(); !r) return r;
  if (auto r = impl_->give_up_state(); !r) return r;
  impl_->installing.emplace(impl_->incoming(), "state",
                            impl_->database.db->GetOptions(impl_->database[disk::space::state]));
  return impl_->drop_other_generations();
}

result<void> store::install_chunk(std::span<const disk::item> items) {
  if (auto r = impl_->up_to_date(); !r) return r;
  auto& to = impl_->installing;
  if (!to)
    return fail(errc::bad_argument, "internal error: no snapshot is being installed; report this as a bug in coterie");
  auto key = encode(impl_->generation + 1);
  const auto prefix = key.size();
  for (const auto& [k, v] : items) {
    key.resize(prefix);
    key += as_text(k);
    if (auto r = impl_->checked(to->add(key, slice(v))); !r) return r;
  }
  if (!to->has_many()) return {};
  if (!to->has_moved_any())  // as in install_commit
    if (auto r = impl_->flush_tables(true); !r) return r;
  return impl_->checked(to->move_finished(*impl_->database.db, impl_->database[disk::space::state]));
}

result<void> store::install_commit(const disk::batch& what) {
  if (auto r = impl_->up_to_date(); !r) return r;
  auto& tables = impl_->installing;
  if (!tables)
    return fail(errc::bad_argument, "internal error: no snapshot is being installed; report this as a bug in coterie");
  // The log may still have records of an earlier install. A start would replay them, and drop the new state with them.
  // So they are flushed first.
  if (auto r = impl_->flush_tables(true); !r) return r;
  if (auto r = impl_->checked(tables->move_to(*impl_->database.db, impl_->database[disk::space::state])); !r) return r;
  const auto next = impl_->generation + 1;
  impl_->put_own(generation_key, encode(next));
  impl_->forget_lost_state();
  impl_->forget_gap();
  const disk::batch* one[] = {&what};
  impl_->add(one, next);
  if (auto r = impl_->commit_through(true); !r) return r;
  impl_->generation = next;
  tables.reset();
  return impl_->drop_other_generations();
}

// ---- watching ------------------------------------------------------------------------------------------------------

std::optional<failure> store::failed() const {
  if (!impl_->latch->closed()) return std::nullopt;
  return impl_->latch->why();
}

void store::fail_for_lack_of_memory() noexcept { impl_->latch->close_for_lack_of_memory(); }
bool store::lacked_memory() const noexcept { return impl_->latch->lacked_memory(); }

bool store::has_deleted_files() const { return impl_->latch->has_deletion(); }

void store::look_for_deleted_files() {
  auto& i = *impl_;
  if (i.latch->closed() || i.latch->look_for_deletion()) return;
  const auto live_tables = [&] {
    std::vector<rocksdb::LiveFileMetaData> files;
    i.database.db->GetLiveFilesMetaData(&files);
    std::set<std::string> paths;
    for (const auto& f : files) paths.insert(f.db_path + f.name);
    return paths;
  };
  // A compaction may remove a table between the listing and the check, so a missing one must still be live afterwards.
  const auto is_deleted = [&](const std::string& path) { return is_missing(path) && live_tables().contains(path); };
  if (i.log->lacks_any_segment() || std::ranges::any_of(live_tables(), is_deleted)) i.latch->note_deletion();
}

result<void> store::mark_synced() {
  if (auto r = impl_->ready(); !r) return r;
  return impl_->mark_value(impl_->log->durable());
}

std::optional<std::string> store::damage() const {
  if (impl_->damage.empty()) return std::nullopt;
  return impl_->damage;
}

result<void> store::forget_damage() {
  if (auto r = impl_->up_to_date(); !r) return r;
  impl_->forget_gap();
  if (auto r = impl_->commit_through(true); !r) return r;
  // A start looks at the tables before it reads the log.
  if (!impl_->damage.empty())
    if (auto r = impl_->flush_tables(true); !r) return r;
  return impl_->clear_damage();
}

std::uint64_t store::free_bytes() const { return impl_->directory.free_bytes(); }

/// What is in memory has to find a place as well, and the log goes on in new segments.
std::uint64_t store::impl::low_space_threshold() const {
  if (o.low_space_threshold) return *o.low_space_threshold;
  constexpr std::uint64_t most = 1u << 30;
  std::uint64_t in_memory = 0;
  if (!latch->closed())
    database.db->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &in_memory);
  return std::max({o.reserve, std::min(directory.capacity() / 10, most), in_memory + 2 * o.log_segment});
}

result<void> store::free_erased() {
  auto& i = *impl_;
  if (auto r = i.ready(); !r) return r;
  if (auto r = i.settle(); !r) return r;
  if (i.flushing || !i.state_damage.empty()) return {};
  const auto worth = i.o.much_erased / (i.directory.free_bytes() < 2 * i.low_space_threshold() ? 16 : 1);
  auto& db = *i.database.db;
  auto* family = i.database[disk::space::state];
  if (i.erased.worth_a_flush(db, family, worth) || i.erased_singly.worth_a_flush(db, family, worth) ||
      i.erased_small_ranges.worth_a_flush(db, family, worth))
    return i.begin_flush();
  for (auto* rows : {&i.erased_singly, &i.erased_small_ranges})
    if (auto r = i.checked(rows->merge(db, family, worth)); !r) return r;
  return i.checked(i.erased.merge(db, family, worth));
}

bool store::low_space() {
  const auto& d = impl_->directory;
  const auto& o = impl_->o;
  if (d.capacity() == 0) return false;  // ramfs, and some others, do not say
  const auto threshold = impl_->low_space_threshold();
  const auto free = d.free_bytes();
  const auto lacking = o.reserve - std::min(o.reserve, d.reserve());  // to be taken back before anything else may grow
  if (free < o.reserve) d.release_reserve();
  if (lacking > 0 && free >= threshold + lacking) d.hold_reserve(o.reserve);
  return free < threshold + lacking;
}

// Half as much for every few tables that wait to be merged.
std::size_t store::pace() const {
  constexpr std::size_t from_tables = 6, tables_a_halving = 3, first = 64u << 20, least = 1u << 20;
  std::string text;
  if (impl_->latch->closed() ||
      !impl_->database.db->GetProperty(impl_->database[disk::space::state], "rocksdb.num-files-at-level0", &text))
    return 0;
  const std::size_t tables = std::stoul(text);
  if (tables < from_tables) return 0;
  return std::max(least, first >> std::min<std::size_t>((tables - from_tables) / tables_a_halving, 16));
}

std::uint64_t store::syncs() const { return impl_->syncs; }

}  // namespace coterie
