// A preloaded library that moves all clocks of a process and its children ahead. The file that CLOCK_OFFSET names holds
// the offset in nanoseconds, and clocks.py raises it. To a process, that looks like a pause of its machine.
//
// The kernel's clocks do not move, so absolute deadlines are converted back. A wait that has begun is not shortened.
#include <atomic>
#include <cstdarg>
#include <cstdint>
#include <cstdlib>
#include <ctime>

#include <dlfcn.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define REAL(name) static const auto real = reinterpret_cast<decltype(&::name)>(::dlsym(RTLD_NEXT, #name))

namespace {

constexpr std::int64_t second = 1'000'000'000;
const std::atomic<std::int64_t>* shared_offset = nullptr;

[[gnu::constructor]] void map_offset() {
  const char* path = std::getenv("CLOCK_OFFSET");
  const int fd = path != nullptr ? ::open(path, O_RDONLY | O_CLOEXEC) : -1;
  void* page = ::mmap(nullptr, sizeof(std::int64_t), PROT_READ, MAP_SHARED, fd, 0);
  if (page == MAP_FAILED) std::abort();
  ::close(fd);
  shared_offset = static_cast<const std::atomic<std::int64_t>*>(page);
}

/// Adds the offset to a time, or subtracts it if `sign` is -1. The result is positive, because zero disarms a timer.
timespec shifted(timespec t, int sign) {
  const auto offset = shared_offset != nullptr ? sign * shared_offset->load() : 0;
  const auto nanoseconds = second + t.tv_nsec + offset % second;
  t = {t.tv_sec + offset / second - 1 + nanoseconds / second, nanoseconds % second};
  return t.tv_sec < 0 ? timespec{0, 1} : t;
}

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

int clock_gettime(clockid_t clock, timespec* now) noexcept {
  REAL(clock_gettime);
  const int status = real(clock, now);
  const bool is_cpu_time = clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
  if (status == 0 && !is_cpu_time) *now = shifted(*now, 1);
  return status;
}

int gettimeofday(timeval* now, void*) noexcept {
  timespec exact{};
  clock_gettime(CLOCK_REALTIME, &exact);
  *now = {exact.tv_sec, exact.tv_nsec / 1'000};
  return 0;
}

time_t time(time_t* now) noexcept {
  timespec exact{};
  clock_gettime(CLOCK_REALTIME, &exact);
  if (now != nullptr) *now = exact.tv_sec;
  return exact.tv_sec;
}

int clock_nanosleep(clockid_t clock, int flags, const timespec* until, timespec* left) {
  REAL(clock_nanosleep);
  const auto deadline = (flags & TIMER_ABSTIME) != 0 ? shifted(*until, -1) : *until;
  return real(clock, flags, &deadline, left);
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex, const timespec* until) {
  REAL(pthread_cond_timedwait);
  const auto deadline = shifted(*until, -1);
  return real(condition, mutex, &deadline);
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock, const timespec* until) {
  REAL(pthread_cond_clockwait);
  const auto deadline = shifted(*until, -1);
  return real(condition, mutex, clock, &deadline);
}

int sem_timedwait(sem_t* semaphore, const timespec* until) {
  REAL(sem_timedwait);
  const auto deadline = shifted(*until, -1);
  return real(semaphore, &deadline);
}

int sem_clockwait(sem_t* semaphore, clockid_t clock, const timespec* until) {
  REAL(sem_clockwait);
  const auto deadline = shifted(*until, -1);
  return real(semaphore, clock, &deadline);
}

int timerfd_settime(int fd, int flags, const itimerspec* setting, itimerspec* previous) noexcept {
  REAL(timerfd_settime);
  auto converted = *setting;
  const bool is_armed = setting->it_value.tv_sec != 0 || setting->it_value.tv_nsec != 0;
  if ((flags & TFD_TIMER_ABSTIME) != 0 && is_armed) converted.it_value = shifted(setting->it_value, -1);
  return real(fd, flags, &converted, previous);
}

// The futures of libstdc++ wait on a futex directly.
long syscall(long number, ...) noexcept {
  REAL(syscall);
  std::va_list list;
  va_start(list, number);
  void* arguments[6];
  for (auto& argument : arguments) argument = va_arg(list, void*);
  va_end(list);
  timespec deadline{};
  const auto operation = static_cast<int>(reinterpret_cast<std::intptr_t>(arguments[1])) & FUTEX_CMD_MASK;
  if (number == SYS_futex && operation == FUTEX_WAIT_BITSET && arguments[3] != nullptr) {
    deadline = shifted(*static_cast<const timespec*>(arguments[3]), -1);
    arguments[3] = &deadline;
  }
  return real(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4], arguments[5]);
}

}  // extern "C"
#pragma GCC visibility pop
