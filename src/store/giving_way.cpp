#include "store/giving_way.hpp"

#include <algorithm>
#include <chrono>
#include <thread>

namespace coterie {
namespace {

/// RocksDB tells a collector of each block, and of each row, which it has to accept. This one adds nothing to a table.
class yielding_collector final : public rocksdb::TablePropertiesCollector {
 public:
  rocksdb::Status AddUserKey(const rocksdb::Slice&, const rocksdb::Slice&, rocksdb::EntryType, rocksdb::SequenceNumber,
                             std::uint64_t) override {
    return {};
  }
  void BlockAdd(std::uint64_t, std::uint64_t, std::uint64_t) override {
    const auto before = clock::now();
    if (before < next_) return;
    std::this_thread::yield();
    const auto now = clock::now();
    next_ = now + std::max<clock::duration>(shortest_work, (now - before) / times_the_work);
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override { return {}; }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return "coterie.giving_way"; }

 private:
  using clock = std::chrono::steady_clock;
  static constexpr std::chrono::microseconds shortest_work{50};
  static constexpr int times_the_work = 4;  // it waits no longer, however crowded the machine is
  clock::time_point next_;
};

class yielding_collectors final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override { return new yielding_collector; }
  const char* Name() const override { return "coterie.giving_way"; }
};

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> giving_way() {
  return std::make_shared<yielding_collectors>();
}

}  // namespace coterie
