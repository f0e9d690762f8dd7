#include "threads/run_pool.hpp"

#include <algorithm>
#include <utility>

#include "threads/callbacks.hpp"

namespace coterie::runtime {

void run_pool::post(std::function<void()> f) { post(std::move(f), true); }
bool run_pool::try_post(std::function<void()> f) { return post(std::move(f), false); }

bool run_pool::post(std::function<void()> f, bool may_queue) {
  auto& s = *state_;
  {
    const std::scoped_lock lock(s.mutex);
    if (s.stopping || (!may_queue && s.open >= s.max_threads)) return false;
    s.queue.push_back(std::move(f));
    if (s.idle < s.queue.size() && s.alive < s.max_threads) {
      try {
        add_thread();
      } catch (...) {
        // No more threads: those that are there will do it; the first one must be there.
        if (s.alive == 0 || !may_queue) {
          s.queue.pop_back();
          throw;
        }
      }
    }
    ++s.open;
  }
  s.wake.notify_one();
  return true;
}

void run_pool::add_thread() {
  state_->threads.push_back(start_thread("coterie-run", [p = state_] { work(p); }));
  ++state_->alive;
}

// Threads that are too many by now go on, and wait for what comes.
void run_pool::limit(std::size_t max_threads) {
  auto& s = *state_;
  const std::scoped_lock lock(s.mutex);
  s.max_threads = max_threads;
  for (auto n = s.queue.size(); n > 0 && !s.stopping && s.alive < s.max_threads; --n) add_thread();
}

void run_pool::work(const std::shared_ptr<state>& p) {
  auto& s = *p;
  std::unique_lock lock(s.mutex);
  for (;;) {
    ++s.idle;
    if (s.idle == s.alive && s.queue.empty()) s.ended.notify_all();
    const auto is_needed = [&] { return s.stopping || !s.queue.empty(); };
    if (s.idle_timeout) s.wake.wait_for(lock, *s.idle_timeout, is_needed);
    // The last thread stays, because the process may be unable to start another one later.
    if (!s.idle_timeout || s.alive == 1) s.wake.wait(lock, is_needed);
    --s.idle;
    if (s.stopping) break;
    if (s.queue.empty()) return retire(s, lock);
    auto f = std::move(s.queue.front());
    s.queue.pop_front();
    lock.unlock();
    try {
      const signal_mask_scope mask(s.signals);
      const callback_scope scope(&s);
      f();
      f = nullptr;
    } catch (...) {  // pthread_exit() is unwinding the thread, so stop() must not wait for it.
      f = nullptr;
      lock.lock();
      --s.open;
      --s.alive;
      s.ended.notify_all();
      throw;
    }
    lock.lock();
    --s.open;
  }
  --s.alive;
  s.ended.notify_all();
}

void run_pool::retire(state& s, std::unique_lock<std::mutex>& lock) {
  const auto own = std::ranges::find(s.threads, std::this_thread::get_id(), &std::thread::get_id);
  auto previous = std::exchange(s.retired, std::move(*own));
  s.threads.erase(own);
  --s.alive;
  lock.unlock();
  if (previous.joinable()) previous.join();
}

bool run_pool::wait_idle(std::chrono::steady_clock::time_point until) {
  auto& s = *state_;
  std::unique_lock lock(s.mutex);
  return s.ended.wait_until(lock, until, [&] { return s.idle == s.alive && s.queue.empty(); });
}

bool run_pool::stop(std::chrono::milliseconds patience) noexcept {
  auto& s = *state_;
  std::deque<std::function<void()>> dropped;
  std::vector<std::thread> threads;
  std::unique_lock lock(s.mutex);
  s.stopping = true;
  dropped.swap(s.queue);
  threads.swap(s.threads);
  if (s.retired.joinable()) threads.push_back(std::move(s.retired));
  s.wake.notify_all();
  const bool all = s.ended.wait_for(lock, patience, [&] { return s.alive == 0; });
  lock.unlock();
  for (auto& t : threads) {
    if (all)
      t.join();
    else
      t.detach();
  }
  return all;
}

}  // namespace coterie::runtime
