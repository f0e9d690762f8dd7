#include "store/rocks.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_partitioner.h>
#include <rocksdb/table.h>

#include "store/background_threads.hpp"
#include "store/giving_way.hpp"
#include "store/rocksdb_log.hpp"

namespace coterie {
namespace {

const char* const family_names[] = {"meta", "state", "local", "default"};
constexpr std::size_t state_class = 8 + 1;  // a generation, and the first byte of the key
constexpr std::size_t small_table = 2 << 20;
constexpr std::size_t small_buffer = 4 << 20;  // of spaces that hold little

/// Tells the latch about errors of flushes and compactions, and keeps RocksDB from "recovering" after an error: a sync
/// that succeeds after one that failed proves nothing (docs/internals/consensus.md 1.6, cockroach#37102).
class error_listener final : public rocksdb::EventListener {
 public:
  explicit error_listener(std::shared_ptr<failure_latch> latch) : latch_(std::move(latch)) {}
  void OnBackgroundError(rocksdb::BackgroundErrorReason why, rocksdb::Status* s) override {
    // What was to be merged or flushed is still there. It is tried again.
    if ((why == rocksdb::BackgroundErrorReason::kCompaction && s->IsNoSpace()) || latch_->look_for_deletion())
      *s = rocksdb::Status::OK();
    else
      latch_->close(*s);
  }
  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override { latch_->flushed(); }
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status, bool* auto_recovery) override {
    *auto_recovery = false;
  }

 private:
  std::shared_ptr<failure_latch> latch_;
};

rocksdb::DBOptions db_options(const std::string& directory, const store::options& o, rocksdb::Env* env,
                              std::shared_ptr<failure_latch> latch) {
  rocksdb::DBOptions r;
  r.env = env;
  r.create_if_missing = true;
  r.create_missing_column_families = true;
  // docs/internals/consensus.md 1.6
  r.atomic_flush = true;
  r.max_bgerror_resume_count = 0;
  r.listeners = {std::make_shared<error_listener>(std::move(latch))};
  r.avoid_flush_during_shutdown = true;  // closing does no I/O that could fail
  // bounded memory, files and threads
  r.db_write_buffer_size = 4 * o.write_buffer;
  r.max_open_files = o.max_open_files;
  r.max_file_opening_threads = 1;
  r.max_background_jobs = 2;
  r.max_manifest_file_size = o.max_log / 16;  // A start reads all of it, as it does the log.
  r.bytes_per_sync = 1 << 20;  // of tables in the background: no burst of dirty pages before the log's next sync
  // one writer: nothing to spin for
  r.enable_write_thread_adaptive_yield = false;
  r.allow_concurrent_memtable_write = false;
  // a small log of its own, no statistics
  r.info_log = std::make_shared<rocksdb_log>(directory);
  r.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  r.stats_dump_period_sec = 0;
  r.stats_persist_period_sec = 0;
  return r;
}

rocksdb::CompressionType compression() {
  const auto all = rocksdb::GetSupportedCompressions();
  return std::find(all.begin(), all.end(), rocksdb::kLZ4Compression) != all.end() ? rocksdb::kLZ4Compression
                                                                                  : rocksdb::kNoCompression;
}

std::vector<rocksdb::ColumnFamilyDescriptor> families_of(const store::options& o,
                                                         const std::shared_ptr<insert_hints>& hints) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(o.block_cache);
  table.format_version = 5;
  std::vector<rocksdb::ColumnFamilyDescriptor> r;
  for (const std::string name : family_names) {
    rocksdb::ColumnFamilyOptions f;
    f.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    f.write_buffer_size = name == "state" ? o.write_buffer : std::min(small_buffer, o.write_buffer);
    f.max_write_buffer_number = 3;  // one slow flush holds up no write
    f.target_file_size_base = 16 << 20;
    f.max_bytes_for_level_base = 64 << 20;
    if (name == "state") {
      // Most of it is journals, which only grow at their end. If their entries shared tables with records that change
      // all the time, each merge would write them again, and writes would cost more the longer a node runs. So a table
      // has one class of keys, RocksDB moves those with entries down as they are, and the first level is small.
      f.target_file_size_base = std::min(small_table, o.write_buffer);
      f.max_bytes_for_level_base = 8 << 20;
      // Far beyond where store::pace() is at its least: RocksDB would hold up the thread that writes the log, too.
      f.level0_slowdown_writes_trigger = 48;
      f.level0_stop_writes_trigger = 64;
      f.sst_partitioner_factory = rocksdb::NewSstPartitionerFixedPrefixFactory(state_class);
      f.memtable_insert_with_hint_prefix_extractor = hints;
      f.table_properties_collector_factories.push_back(giving_way());
    }
    f.compression = name == "state" || name == "local" ? compression() : rocksdb::kNoCompression;
    r.emplace_back(name, f);
  }
  return r;
}

}  // namespace

rocks::~rocks() {
  for (auto* f : families) delete f;
}

std::optional<std::string> rocks::damaged_table(const std::vector<std::size_t>& of) const {
  std::optional<std::string> first;
  for (const auto i : of) {
    rocksdb::ColumnFamilyMetaData all;
    db->GetColumnFamilyMetaData(families[i], &all);
    for (const auto& level : all.levels)
      for (const auto& table : level.files)
        if (const auto s = files->examine(table.db_path + table.name); !s.ok() && !first) first = s.ToString();
  }
  return first;
}

rocksdb::Status rocks::replace(std::size_t family, const store::options& o) {
  const auto described = families_of(o, hints)[family];
  auto s = db->DropColumnFamily(families[family]);
  if (!s.ok()) return s;
  delete std::exchange(families[family], nullptr);
  return db->CreateColumnFamily(described.options, described.name, &families[family]);
}

rocksdb::Status rocks::merge_tables(bool on) {
  for (auto* f : families)
    if (auto s = db->SetOptions(f, {{"disable_auto_compactions", on ? "false" : "true"}}); !s.ok()) return s;
  return {};
}

bool rocks::exists(const std::string& directory) {
  std::error_code error;
  // This needs no descriptor, so a lack of them cannot make a database look new.
  if (std::filesystem::exists(std::filesystem::path(directory) / "CURRENT", error)) return true;
  for (const auto& file : std::filesystem::directory_iterator(directory, error)) {
    const auto name = file.path().filename().string();
    if (name == "CURRENT" || name.ends_with(".log") || name.ends_with(".sst")) return true;
  }
  return false;
}

rocksdb::Status rocks::open(const std::string& directory, const store::options& o,
                            const std::shared_ptr<failure_latch>& latch, bool suspect, rocks& to) {
  // RocksDB would take a directory without CURRENT for an empty one and begin anew
  std::error_code ignored;
  if (exists(directory) && !std::filesystem::exists(std::filesystem::path(directory) / "CURRENT", ignored)) {
    return rocksdb::Status::Corruption("the file CURRENT is missing");
  }
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<rocksdb::DB> db;
#else
  rocksdb::DB* db = nullptr;
#endif
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  to.hints = std::make_shared<insert_hints>(state_class);
  auto families = families_of(o, to.hints);
  for (auto& f : families) f.options.disable_auto_compactions = suspect;
  to.files = std::make_shared<checked_files>(directory, latch, suspect);
  if (auto s = to.files->check_manifest(); !s.ok()) return s;
  to.env = with_background_threads(rocksdb::NewCompositeEnv(to.files));
  const auto s = rocksdb::DB::Open(db_options(directory, o, to.env.get(), latch), directory, families, &handles, &db);
  if (s.ok()) {
    to.db = std::unique_ptr<rocksdb::DB>(std::exchange(db, nullptr));
    std::copy(handles.begin(), handles.end(), to.families.begin());
  }
  return s;
}

}  // namespace coterie
