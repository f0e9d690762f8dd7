#include "store/table_writer.hpp"

#include <system_error>
#include <utility>

namespace coterie {

void table_writer::write(rocksdb::WriteBatch& batch) {
  const auto size = batch.GetDataSize();
  const bool is_short = batch.Count() < max_.short_rows && size < max_.short_bytes;
  if (!is_short && !worker_) {
    try {
      worker_.emplace("coterie-tables", std::cref(insert_));
    } catch (const std::system_error&) {  // the process has reached its thread limit, so the caller does the work
    }
  }
  if (!worker_ || (is_short && worker_->is_idle())) {
    insert_(batch);
    return batch.Clear();
  }
  worker_->wait_until_below(max_.waiting_bytes);
  worker_->submit(std::exchange(batch, rocksdb::WriteBatch()), size);
}

void table_writer::drain() {
  if (worker_) worker_->drain();
}

}  // namespace coterie
