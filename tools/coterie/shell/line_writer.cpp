#include "shell/line_writer.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string_view>
#include <utility>

#include <poll.h>
#include <unistd.h>

#include "shell/background_thread.hpp"

namespace coterie::command {

using namespace std::chrono_literals;

namespace {
constexpr auto short_wait = 100ms, longest_end = 5'000ms;
constexpr std::size_t written_at_once = 4'096;  // a pipe takes that as a whole or not at all
}  // namespace

struct line_writer::state {
  state(int to, options opts) : fd(to), o(std::move(opts)) {}

  void run() {
    std::unique_lock lock(mutex);
    for (;;) {
      changed.wait(lock, [this] { return over || !due.empty(); });
      if (due.empty()) return;
      const auto all = std::exchange(due, {});
      under_way = all.size();
      while (under_way > 0) {
        const auto part = next_part(std::string_view(all).substr(all.size() - under_way));
        lock.unlock();
        const auto n = write_some(part);
        lock.lock();
        if (given_up) return;
        under_way -= n;
        ++moves;
        changed.notify_all();
      }
      if (due.empty()) tell_gap();
    }
  }

  /// Whole lines where that is possible: others may write to the same pipe.
  static std::string_view next_part(std::string_view s) {
    if (s.size() <= written_at_once) return s;
    const auto end = s.rfind('\n', written_at_once - 1);
    return s.substr(0, end == s.npos ? written_at_once : end + 1);
  }

  /// How much of it is done with: all, when there is nobody to read it any more.
  std::size_t write_some(std::string_view s) const {
    for (;;) {
      const auto n = ::write(fd, s.data(), s.size());
      if (n >= 0) return static_cast<std::size_t>(n);
      if (errno == EAGAIN) {
        pollfd p{fd, POLLOUT, 0};
        ::poll(&p, 1, -1);
      } else if (errno != EINTR) {
        return s.size();
      }
    }
  }

  // Under the mutex.
  std::size_t waiting() const { return under_way + due.size(); }
  void tell_gap() {
    if (left_out > 0 && o.gap) due += o.gap(left_out);
    left_out = 0;
  }

  const int fd;
  const options o;
  std::mutex mutex;
  std::condition_variable changed;
  std::string due;
  std::size_t under_way = 0;              // bytes before these
  std::uint64_t left_out = 0;             // lines behind what is due
  std::uint64_t moves = 0, stuck_at = 0;  // writes that came to an end; so many when somebody waited in vain
  bool begun = false, over = false, given_up = false;
};

line_writer::line_writer(int fd, options o) : state_(std::make_shared<state>(fd, std::move(o))) {}

line_writer::~line_writer() {
  auto& s = *state_;
  std::unique_lock lock(s.mutex);
  s.over = true;
  s.changed.notify_all();
  const auto end = std::chrono::steady_clock::now() + longest_end;
  while (s.waiting() > 0 && !s.given_up) {
    const auto before = s.moves;
    const bool moves =
        s.changed.wait_for(lock, s.o.patience_at_end, [&] { return s.waiting() == 0 || s.moves != before; });
    s.given_up = !moves || std::chrono::steady_clock::now() >= end;
  }
}

void line_writer::add(const std::string& line, kind k) {
  auto& s = *state_;
  const std::scoped_lock lock(s.mutex);
  const auto most = k == kind::minor ? s.o.most_minor : s.o.most;
  if (s.waiting() > 0 && s.waiting() + line.size() > most) {
    ++s.left_out;
    return;
  }
  s.tell_gap();
  s.due += line;
  s.changed.notify_all();
  if (std::exchange(s.begun, true)) return;
  start_background_thread([mine = state_] { mine->run(); });
}

std::size_t line_writer::waiting() const {
  const std::scoped_lock lock(state_->mutex);
  return state_->waiting();
}

void line_writer::wait_for_room() {
  auto& s = *state_;
  std::unique_lock lock(s.mutex);
  const auto has_room = [&] { return s.waiting() < s.o.most_minor / 2; };
  if (has_room() || s.stuck_at == s.moves) return;
  const auto before = s.moves;
  if (!s.changed.wait_for(lock, short_wait, has_room) && s.moves == before) s.stuck_at = before;
}

}  // namespace coterie::command
