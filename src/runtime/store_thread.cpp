#include "runtime/store_thread.hpp"

#include <algorithm>
#include <exception>
#include <new>
#include <utility>

#include "base/assert.hpp"
#include "runtime/clocks.hpp"
#include "threads/threads.hpp"

namespace coterie::runtime {

namespace {
constexpr auto report_retry_pause = std::chrono::milliseconds(10);
constexpr std::uint64_t idle_steps = 20;  // from one look around to the next: nobody will notice one more

std::size_t size_of(const disk::batch& b) {
  std::size_t n = 0;
  for (const auto& o : b) n += o.key.size() + o.value.size();
  return n;
}

}  // namespace

store_thread::store_thread(std::unique_ptr<store> s, sink to, options o)
    : opt_(std::move(o)),
      store_(std::move(s)),
      sink_(std::move(to)),
      reads_("coterie-read", [this](const range_read& r) { read_page(r); }),
      thread_(start_thread("coterie-store", [this] { run(); })) {}

store_thread::~store_thread() {
  {
    const std::scoped_lock lock(mutex_);
    stop_ = true;
  }
  more_.notify_one();
  end_of_waiting_.request_stop();
  thread_.join();
}

void store_thread::submit(std::vector<task> tasks) {
  if (tasks.empty()) return;
  bool wake = false;
  {
    const std::scoped_lock lock(mutex_);
    const bool idle = !urgent_;
    for (auto& t : tasks) {
      const auto* w = std::get_if<engine::write>(&t);
      if (w != nullptr && w->quiet) quiet_bytes_ += size_of(w->what);
      urgent_ |= w == nullptr || !w->quiet || quiet_bytes_ > opt_.max_quiet_bytes;
      queue_.push_back(std::move(t));
    }
    wake = idle && urgent_;
  }
  if (wake) more_.notify_one();
}

histogram store_thread::sync_latency() {
  const std::scoped_lock lock(mutex_);
  return sync_latency_;
}

void store_thread::run() {
  store_->wait_for_descriptors(end_of_waiting_.get_token(), [this] { report_descriptor_wait(); });
  auto next_watch = std::chrono::steady_clock::now();
  for (;;) {
    std::vector<task> todo;
    {
      std::unique_lock lock(mutex_);
      more_.wait_until(lock, next_watch, [this] { return stop_ || urgent_; });
      if (stop_) return;
      todo.swap(queue_);
      urgent_ = false;
      quiet_bytes_ = 0;
    }
    try {
      work(todo);
      if (const auto now = std::chrono::steady_clock::now(); now >= next_watch) {
        watch();
        next_watch = now + opt_.watch_period;
      }
    } catch (const std::exception&) {
      on_exception();
    }
  }
}

void store_thread::work(std::vector<task>& todo) {
  for (std::size_t i = 0; i < todo.size();) {
    if (failed_) return;  // nothing reaches the disk after its first error
    {
      const std::scoped_lock lock(mutex_);
      if (stop_) return;
    }
    if (std::holds_alternative<engine::write>(todo[i])) {
      i = write_some(todo, i);
    } else {
      std::visit([this](const auto& t) { do_one(t); }, todo[i]);
      ++i;
    }
  }
}

// ---- writing ------------------------------------------------------------------------------------------------------

/// Joins the writes from `first` on into one step; gives the place of the first task that is not in it.
std::size_t store_thread::write_some(std::vector<task>& todo, std::size_t first) {
  std::vector<const disk::batch*> batches, derived;
  std::size_t size = 0, i = first;
  std::uint64_t last = 0;
  bool sync = false, awaited = false;
  for (; i < todo.size() && size <= opt_.max_joined_bytes; ++i) {
    const auto* w = std::get_if<engine::write>(&todo[i]);
    if (w == nullptr) break;
    (w->derived ? derived : batches).push_back(&w->what);
    size += size_of(w->what);
    sync = sync || w->sync;
    awaited = awaited || !w->quiet;
    last = w->sequence;
  }
  ++steps_;
  const auto began = read_steady();
  if (!check(store_->write(batches, sync))) return i;
  if (sync) {
    const auto took = read_steady() - began;
    const std::scoped_lock lock(mutex_);
    sync_latency_.observe(took);
  }
  if (!is_data_deleted() && awaited) {
    sink_({engine::written{last}});
    std::this_thread::yield();  // the loop was woken, perhaps on this processor
  }
  check(store_->write_derived(derived));  // and all else into the tables, while others do something with the news
  on_grown(size);
  return i;
}

void store_thread::on_grown(std::size_t bytes) {
  if (written_ += bytes; written_ >= opt_.watch_bytes && !failed_) watch_space();
}

void store_thread::do_one(const engine::install_chunk& c) {
  if (is_data_deleted() || !check(store_->install_chunk(c.items))) return;
  std::size_t size = 0;
  for (const auto& [key, value] : c.items) size += key.size() + value.size();
  on_grown(size);  // known before the next one comes
  sink_({engine::written{c.sequence}});
}

void store_thread::do_one(const engine::install_begin&) {
  if (is_data_deleted()) return;
  reads_.drain();
  check(store_->install_begin());
}

void store_thread::do_one(const engine::install_commit& c) {
  if (!is_data_deleted() && check(store_->install_commit(c.what)) && !is_data_deleted())
    sink_({engine::written{c.sequence}});
}

// ---- reading ------------------------------------------------------------------------------------------------------

void store_thread::do_one(const engine::read& r) {
  auto scan = store_->begin_scan({.in = r.in,
                                  .from = r.from,
                                  .to = r.to,
                                  .max_items = r.max_items,
                                  .max_bytes = r.max_bytes,
                                  .reverse = r.reverse,
                                  .view = r.view,
                                  .may_fail = r.may_fail});
  if (!scan) return fail_disk(scan.error().message);
  reads_.submit({r.id, std::move(*scan), r.may_fail});
}

/// On the reading thread.
void store_thread::read_page(const range_read& r) try {
  auto page = r.scan.read();
  if (!page && r.may_fail && !store_->failed())
    return sink_({engine::read_done{r.id, {}, false, page.error().message}});
  if (!page) return fail_disk(page.error().message);
  std::vector<engine::event> done;
  done.emplace_back(engine::read_done{r.id, std::move(page->items), page->more});
  sink_(std::move(done));
} catch (const std::exception&) {
  on_exception();
}

void store_thread::do_one(const engine::open_view& v) { check(store_->open_view(v.view)); }
void store_thread::do_one(const engine::close_view& v) { check(store_->close_view(v.view)); }

// ---- watching -----------------------------------------------------------------------------------------------------

void store_thread::report_descriptor_wait() {
  const auto now = std::chrono::steady_clock::now();
  auto next = next_wait_report_.load();
  if (now < next || !next_wait_report_.compare_exchange_strong(next, now + std::chrono::minutes(1))) return;
  if (opt_.on_descriptor_wait) opt_.on_descriptor_wait();
}

void store_thread::watch() {
  if (failed_) return;
  if (const auto why = store_->failed()) return fail_disk(why->message);
  store_->look_for_deleted_files();
  if (is_data_deleted() || !check(store_->mark_synced())) return;
  if (std::exchange(steps_, 0) < idle_steps && !check(store_->prepare())) return;
  watch_space();
  check(store_->free_erased());
}

void store_thread::watch_space() {
  written_ = 0;
  if (const bool low = store_->low_space(); low != low_) {
    low_ = low;
    sink_({engine::disk_space{low}});
  }
  if (const auto pace = store_->pace(); std::exchange(pace_, pace) != pace) sink_({engine::disk_pace{pace}});
}

bool store_thread::check(const result<void>& r) {
  if (!r) fail_disk(r.error().message);
  return r.has_value();
}

bool store_thread::is_data_deleted() {
  if (!store_->has_deleted_files()) return false;
  if (!std::exchange(has_reported_deletion_, true)) sink_({engine::data_deleted{}});
  return true;
}

void store_thread::fail_disk(const std::string& reason) {
  if (store_->lacked_memory()) throw std::bad_alloc();
  if (failed_.exchange(true)) return;
  try {
    sink_({engine::disk_failed{reason}});
  } catch (const std::bad_alloc&) {
    failed_ = false;  // The caller reports the lack of memory instead.
    throw;
  }
}

void store_thread::on_exception() noexcept try {
  try {
    throw;
  } catch (const std::bad_alloc&) {
    throw;
  } catch (const std::exception& e) {
    fail_disk(e.what());
  }
} catch (const std::bad_alloc&) {
  store_->fail_for_lack_of_memory();
  if (!failed_.exchange(true)) report_lack_of_memory();
}

void store_thread::report_lack_of_memory() noexcept {
  while (opt_.on_lack_of_memory && !end_of_waiting_.stop_requested()) {
    try {
      return opt_.on_lack_of_memory();
    } catch (const std::bad_alloc&) {
      std::this_thread::sleep_for(report_retry_pause);
    }
  }
}

}  // namespace coterie::runtime
