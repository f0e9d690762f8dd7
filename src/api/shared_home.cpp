#include "api/shared_home.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <future>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "runtime/start.hpp"
#include "store/directory.hpp"
#include "threads/threads.hpp"

namespace coterie::runtime {

namespace fs = std::filesystem;
using std::chrono::milliseconds;

namespace {

constexpr const char* marker_name = ".coterie-home";
constexpr std::size_t marker_size = 33;  // 32 hexadecimal digits and the end of the line
constexpr int torn_looks = 3;            // then nobody is still writing it
constexpr milliseconds soon(1'000);
constexpr milliseconds end_patience(200);
constexpr std::size_t max_waiting = 64;

const char* name_of(shared_folder f) noexcept {
  switch (f) {
    case shared_folder::data:
      return "data";
    case shared_folder::caches:
      return "caches";
    case shared_folder::exports:
      return "export";
    case shared_folder::imports:
      return "import";
    case shared_folder::plugins:
      return "plugins";
  }
  return nullptr;
}

/// What is in it, at most a byte more than a mark has; nullopt with errno.
std::optional<std::string> read_marker(const fs::path& p) {
  const file_descriptor f(::open(p.c_str(), O_RDONLY | O_CLOEXEC));
  if (!f) return std::nullopt;
  std::array<char, marker_size + 1> text{};
  const auto n = ::read(f.get(), text.data(), text.size());
  if (n < 0) return std::nullopt;
  return std::string(text.data(), static_cast<std::size_t>(n));
}

std::optional<engine::home_mark> mark_in(std::string_view text) {
  if (text.size() != marker_size || text.back() != '\n') return std::nullopt;
  const auto mark = engine::home_mark::parse(text.substr(0, marker_size - 1));
  return mark && *mark ? mark : std::nullopt;
}

bool write_marker(const fs::path& p, int how) {
  const file_descriptor f(::open(p.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | how, 0644));
  const auto text = engine::home_mark{random_word(), random_word()}.str() + "\n";
  return f && ::write(f.get(), text.data(), text.size()) == std::ssize(text);
}

}  // namespace

// ---- the mark ------------------------------------------------------------------------------------------------------

bool home_marker::is_gone() const {
  return known_ && ::access((home_ / marker_name).c_str(), F_OK) != 0 && errno == ENOENT;
}

engine::shared_home_seen home_marker::look() {
  const auto trouble = [](std::string what) { return engine::shared_home_seen{{}, std::move(what)}; };
  const auto p = home_ / marker_name;
  if (is_gone())
    return trouble(fmt::format(
        "its marker file {} is missing: mount the directory again, or restart the node if the directory was emptied",
        marker_name));
  auto text = read_marker(p);
  if (!text && errno == ENOENT) {
    std::error_code ec;
    fs::create_directories(home_, ec);
    if (ec) return trouble("it cannot be created: " + ec.message());
    if (!write_marker(p, O_EXCL) && errno != EEXIST)
      return trouble(fmt::format("it cannot be written: {}", std::strerror(errno)));
    text = read_marker(p);  // another node's, if that was first
  }
  if (!text) return trouble(fmt::format("it cannot be read: {}", std::strerror(errno)));
  if (const auto mark = mark_in(*text)) {
    torn_ = 0;
    known_ = *mark;
    return {known_, {}};
  }
  if (++torn_ < torn_looks) return {};
  if (!write_marker(p, O_TRUNC))
    return trouble(
        fmt::format("its marker file {} is damaged and cannot be rewritten: {}", marker_name, std::strerror(errno)));
  return {};  // of several nodes that did so the last one's holds
}

// ---- the thread ----------------------------------------------------------------------------------------------------

shared_home::shared_home(fs::path p, tell told, milliseconds period) : path_(std::move(p)) {
  thread_ = start_thread("coterie-home", [s = state_, told = std::move(told), period, marker = home_marker(path_)] {
    work(s, marker, told, period);
  });
}

void shared_home::stop() {
  std::unique_lock lock(state_->mutex);
  if (std::exchange(state_->stopping, true)) return;
  state_->queue.clear();
  state_->wake.notify_all();
  const bool over = state_->ended.wait_for(lock, end_patience, [&] { return state_->over; });
  lock.unlock();
  if (over)
    thread_.join();
  else
    thread_.detach();
}

void shared_home::work(const std::shared_ptr<state>& p, home_marker marker, const tell& told,
                       milliseconds period) noexcept {
  auto& s = *p;
  auto next = std::chrono::steady_clock::now();
  std::unique_lock lock(s.mutex);
  while (!s.stopping) {
    task_of_host task;
    if (!s.queue.empty()) {
      task = std::move(s.queue.front());
      s.queue.pop_front();
    } else if (std::chrono::steady_clock::now() < next) {
      s.wake.wait_until(lock, next);
      continue;
    }
    lock.unlock();
    std::optional<engine::shared_home_seen> seen;
    if (task)
      task(marker);
    else
      seen = marker.look();
    lock.lock();
    if (!seen) continue;
    if (!s.stopping) told(*seen);  // whoever it tells is there as long as this is not stopping
    next = std::chrono::steady_clock::now() + (seen->mark || !seen->trouble.empty() ? period : soon);
  }
  s.over = true;
  s.ended.notify_all();
}

result<fs::path> shared_home::folder(shared_folder f, milliseconds patience) {
  const auto* name = name_of(f);
  if (name == nullptr)
    return fail(
        errc::bad_argument,
        "the folder argument is not a valid coterie::shared_folder value: pass one of that enum's named values");
  const auto p = path_ / name;
  const auto late =
      fail(errc::timeout, fmt::format("the shared home {} is not responding: check its mount", path_.string()));
  const auto closed = fail(errc::closed, "the node has stopped");
  auto made = std::make_shared<std::promise<result<void>>>();
  auto outcome = made->get_future();
  const auto wanted = std::make_shared<std::atomic<bool>>(true);
  {
    const std::scoped_lock lock(state_->mutex);
    if (state_->stopping) return closed;
    if (state_->queue.size() >= max_waiting) return late;
    // Nobody else has the promise: it is broken when the queue is emptied.
    state_->queue.emplace_back([made = std::move(made), wanted, p](const home_marker& marker) {
      std::error_code ec;
      if (marker.is_gone())
        ec = std::make_error_code(std::errc::no_such_device);
      else if (*wanted)
        fs::create_directories(p, ec);
      made->set_value(ec ? result<void>(fail(errc::unavailable, fmt::format("{}: {}", p.string(), ec.message())))
                         : result<void>());
    });
    state_->wake.notify_all();
  }
  if (outcome.wait_for(patience) != std::future_status::ready) {
    *wanted = false;
    return late;
  }
  try {
    const auto done = outcome.get();
    return done ? result<fs::path>(p) : tl::unexpected(done.error());
  } catch (const std::future_error&) {  // nobody will do it any more
    return closed;
  }
}

}  // namespace coterie::runtime
