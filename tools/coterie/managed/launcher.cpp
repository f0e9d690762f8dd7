#include "managed/launcher.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "managed/log_relay.hpp"
#include "net/control_place.hpp"
#include "shell/new_file.hpp"

namespace coterie::command {

namespace {
constexpr ms min_launch_backoff{100}, max_launch_backoff{5'000}, stable_after{10'000};
constexpr const char* own_program = "/proc/self/exe";

std::filesystem::path own_program_path() {
  std::error_code unknown;
  return std::filesystem::read_symlink(own_program, unknown);
}

bool remove_line(std::string& text, std::string_view line) {
  const bool is_there = text.starts_with(line);
  if (is_there) text.erase(0, line.size());
  return is_there;
}

[[noreturn]] void fail_to_launch(int error) {
  throw command_error(failed, fmt::format("cannot launch the node ({})", reason(error)));
}
}  // namespace

launcher::launcher(const node_request& r, std::filesystem::path directory)
    : request_(r),
      directory_(std::move(directory)),
      program_(own_program_path()),
      node_lock_(directory_ / node_lock_name) {}

launcher::~launcher() { ::close(output_); }

bool launcher::is_program_installed() const { return own_program_path() == program_; }

bool launcher::launch(const request_id& id) {
  if (has_launched() || is_external_ || clock::now() < next_launch_) return false;
  const lock_file lock(directory_ / node_lock_name);
  if (!lock.try_lock(LOCK_EX)) return false;
  // A managed node that was killed can release its lock just before its socket.
  const bool was_managed = lock.flag();
  lock.set_flag(false);
  if (net::socket_answers(request_.settings.local_home / "control.sock")) {
    is_external_ = !was_managed && launched_ == clock::time_point();
    next_launch_ = clock::now() + min_launch_backoff;
    return false;
  }
  launched_ = clock::now();
  next_launch_ = launched_ + max_launch_backoff;  // This applies if the launch throws.
  spawn_node(lock.fd(), id);
  return true;
}

// The node gets a session of its own, so that a signal to the application's process group does not reach it.
void launcher::spawn_node(int lock, const request_id& id) {
  const auto text = request_.line + "\n" + request_.settings.config_text.value_or("");
  const int input = ::memfd_create("request", MFD_CLOEXEC);
  std::array<int, 2> output{};
  if (input < 0 || !write_fully(input, as_bytes(text)) || ::lseek(input, 0, SEEK_SET) != 0 ||
      ::pipe2(output.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
    const int error = errno;
    ::close(input);
    fail_to_launch(error);
  }
  const auto log = directory_ / log_pipe_name;
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, output[1], STDOUT_FILENO);
  ::posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, log.c_str(), O_RDWR, 0);
  ::posix_spawn_file_actions_adddup2(&actions, lock, node_lock_descriptor);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID);
  std::array<std::string, 3> words{"coterie", "attach", "--managed-node=" + request_.settings.local_home.string()};
  const std::array<char*, 4> arguments{words[0].data(), words[1].data(), words[2].data(), nullptr};
  auto variable = fmt::format("{}={} {}", request_id_variable, id.fingerprint, id.order);
  std::vector<char*> environment{variable.data()};
  for (char** other = environ; environment.back() != nullptr; ++other) environment.push_back(*other);
  // A program whose package was replaced has lost its bundled libraries, so the new one runs if there is one.
  // That may in turn be too old for the request, so the two take turns until one starts.
  const bool is_replaced = !is_program_installed() && failed_starts_ % 2 == 0 && ::access(program_.c_str(), X_OK) == 0;
  const int error = ::posix_spawn(&child_, is_replaced ? program_.c_str() : own_program, &actions, &attributes,
                                  arguments.data(), environment.data());
  ::posix_spawn_file_actions_destroy(&actions);
  ::posix_spawnattr_destroy(&attributes);
  for (const int fd : {input, output[1]}) ::close(fd);
  if (error == 0) return void(output_ = output[0]);
  ::close(output[0]);
  child_ = 0;
  fail_to_launch(error);
}

// The child only forks the node, whose exit shows as the end of its output.
std::optional<launcher::node_exit> launcher::take_exit() {
  if (child_ != 0 && ::waitpid(child_, nullptr, WNOHANG) != 0) child_ = 0;
  if (!has_launched()) return std::nullopt;
  std::array<char, 4'096> buffer{};
  const auto size = ::read(output_, buffer.data(), buffer.size());
  if (size > 0) written_.append(buffer.data(), size);
  if (size != 0 || child_ != 0) return std::nullopt;
  ::close(std::exchange(output_, -1));
  node_exit how{.failure = std::exchange(written_, {})};
  while (remove_line(how.failure, started_line)) how.had_started = true;
  failed_starts_ = how.had_started ? 0 : failed_starts_ + 1;
  const bool was_graceful = remove_line(how.failure, stopped_line);
  if (!was_graceful && how.failure.empty()) how.failure = "the node crashed or was killed";
  const auto now = clock::now();
  backoff_ = now - launched_ > stable_after ? ms(0) : std::clamp(2 * backoff_, min_launch_backoff, max_launch_backoff);
  next_launch_ = now + backoff_;
  return how;
}

}  // namespace coterie::command
