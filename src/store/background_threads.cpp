#include "store/background_threads.hpp"

#include <utility>

#include <rocksdb/threadpool.h>

namespace coterie {
namespace {

class threaded_env final : public rocksdb::EnvWrapper {
 public:
  explicit threaded_env(std::unique_ptr<rocksdb::Env> base) : EnvWrapper(std::move(base)) {
    // EnvWrapper would route these through legacy adapters, which drop the details of I/O errors.
    file_system_ = target()->GetFileSystem();
    system_clock_ = target()->GetSystemClock();
  }
  const char* Name() const override { return "coterie.threaded_env"; }

  void Schedule(void (*job)(void*), void* argument, Priority priority, void*, void (*)(void*)) override {
    (priority == HIGH ? flushes_ : compactions_)->SubmitJob([job, argument] { job(argument); });
  }
  /// Queued jobs stay queued. They return immediately when they find that the database is closing.
  int UnSchedule(void*, Priority) override { return 0; }
  int GetBackgroundThreads(Priority priority) override { return priority == HIGH || priority == LOW ? 1 : 0; }
  void IncBackgroundThreadsIfNeeded(int, Priority) override {}

 private:
  struct join_and_delete {
    void operator()(rocksdb::ThreadPool* threads) const {
      threads->WaitForJobsAndJoinAllThreads();
      delete threads;
    }
  };
  using pool = std::unique_ptr<rocksdb::ThreadPool, join_and_delete>;
  const pool flushes_{rocksdb::NewThreadPool(1)}, compactions_{rocksdb::NewThreadPool(1)};
};

}  // namespace

std::unique_ptr<rocksdb::Env> with_background_threads(std::unique_ptr<rocksdb::Env> base) {
  return std::make_unique<threaded_env>(std::move(base));
}

}  // namespace coterie
