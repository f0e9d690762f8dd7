#include "threads/host_process.hpp"

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <mutex>
#include <tuple>
#include <utility>

#include <pthread.h>
#include <unistd.h>

#include "threads/forked_descriptors.hpp"

namespace coterie::runtime {
namespace {

struct calls {
  std::mutex mutex;
  std::map<std::uint64_t, std::function<void()>> all;
  std::uint64_t last = 0;
};

std::atomic<calls*> at_exit{new calls};  // never destroyed

// The parent's calls are its own affair, and a thread that is not here may have locked their mutex.
void on_fork_in_child() {
  ++birthplace::forks;
  at_exit = new calls;
  close_descriptors_of_nodes();
}

/// RocksDB is our copy, whose destructors come by coter_atexit().
std::atomic<bool> knows_forks{false};

struct destruction {
  void (*call)(void*);
  void* object;
  unsigned forks;
};

void destroy(void* p) {
  const std::unique_ptr<destruction> d(static_cast<destruction*>(p));
  if (d->forks == birthplace::forks) d->call(d->object);
}

void on_exit_of_process(int status, void*) {
  exit_call::run_all();
  // Objects that lived when the database was opened, RocksDB's among them, are destroyed next. In a child these wait
  // for threads that it does not have.
  if (birthplace::forks == 0 || knows_forks) return;
  std::fflush(nullptr);
  ::_exit(status);
}

void watch_forks() {
  static const int once = ::pthread_atfork(nullptr, nullptr, on_fork_in_child);
  std::ignore = once;
}

}  // namespace

birthplace::birthplace() noexcept : forks_(birthplace::forks) { watch_forks(); }

exit_call::exit_call(std::function<void()> end) {
  static const int once = ::on_exit(on_exit_of_process, nullptr);
  std::ignore = once;
  auto& c = *at_exit.load();
  const std::scoped_lock lock(c.mutex);
  id_ = ++c.last;
  c.all.emplace(id_, std::move(end));
}

void exit_call::run_all() {
  auto& c = *at_exit.load();
  std::unique_lock lock(c.mutex);
  const auto all = c.all;
  lock.unlock();
  for (const auto& [id, end] : all) end();
}

exit_call::~exit_call() {
  if (!born_.here()) return;
  auto& c = *at_exit.load();
  const std::scoped_lock lock(c.mutex);
  c.all.erase(id_);
}

}  // namespace coterie::runtime

extern "C" int __cxa_atexit(void (*)(void*), void*, void*);  // NOLINT: the C++ ABI's

/// In its place for our copy of RocksDB (src/meson.build): what it keeps for as long as the process lives is not
/// destroyed in a child, which has none of its threads.
extern "C" [[gnu::visibility("default")]] int coter_atexit(void (*call)(void*), void* object, void* library) {
  using namespace coterie::runtime;
  knows_forks = true;
  return ::__cxa_atexit(destroy, new destruction{call, object, birthplace::forks}, library);
}

/// Our copy of RocksDB calls this function instead of those of gflags, whose registry belongs to the application. Only
/// RocksDB's command-line tools read the flags. The callers' arguments are ignored.
extern "C" [[gnu::visibility("default")]] void coter_ignore_flag() {}
