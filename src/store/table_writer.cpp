#include "store/table_writer.hpp"

#include <system_error>
#include <utility>

#include <pthread.h>

namespace coterie {

table_writer::~table_writer() {
  if (!thread_.joinable()) return;
  {
    const std::scoped_lock lock(mutex_);
    stop_ = true;
  }
  more_.notify_one();
  thread_.join();
}

void table_writer::write(rocksdb::WriteBatch& batch) {
  const bool is_short = batch.Count() < max_.short_rows && batch.GetDataSize() < max_.short_bytes;
  std::unique_lock lock(mutex_);
  if (waiting_.empty() && (is_short || !has_thread())) {
    lock.unlock();
    insert_(batch);
    return batch.Clear();
  }
  less_.wait(lock, [this] { return bytes_ < max_.waiting_bytes; });
  const auto size = batch.GetDataSize();
  waiting_.push_back(std::exchange(batch, rocksdb::WriteBatch()));
  bytes_ += size;
  lock.unlock();
  more_.notify_one();
}

void table_writer::drain() {
  std::unique_lock lock(mutex_);
  less_.wait(lock, [this] { return waiting_.empty(); });
}

/// It is as deaf to signals as its caller. Where the process may have no more threads, the caller does the work.
bool table_writer::has_thread() {
  if (thread_.joinable()) return true;
  try {
    thread_ = std::thread([this] { run(); });
  } catch (const std::system_error&) {
    return false;
  }
  ::pthread_setname_np(thread_.native_handle(), "coterie-tables");
  return true;
}

void table_writer::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    more_.wait(lock, [this] { return stop_ || !waiting_.empty(); });
    if (stop_) return;
    auto& first = waiting_.front();
    lock.unlock();
    insert_(first);
    lock.lock();
    bytes_ -= first.GetDataSize();
    waiting_.pop_front();
    less_.notify_one();
  }
}

}  // namespace coterie
