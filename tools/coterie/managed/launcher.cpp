#include "managed/launcher.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <fstream>
#include <utility>

#include <spawn.h>
#include <sys/wait.h>

#include "base/hash.hpp"
#include "base/version.hpp"
#include "managed/lock_files.hpp"
#include "managed/log_relay.hpp"
#include "net/control_place.hpp"
#include "run/settings.hpp"
#include "shell/new_file.hpp"

namespace coterie::command {

namespace {
constexpr const char* newest_process_file = "newest";
constexpr ms head_start{300}, min_launch_backoff{100}, max_launch_backoff{5'000}, stable_after{10'000};

std::array<int, 2> new_pipe(int flags) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC | flags) != 0)
    throw command_error(failed, fmt::format("cannot launch the node ({})", reason(errno)));
  return ends;
}
}  // namespace

launcher::launcher(const node_request& r, std::filesystem::path directory)
    : request_(r),
      directory_(std::move(directory)),
      fingerprint_(fmt::format("{}-{:x}", coterie_version, hash64(json_text(to_json(r.settings))))) {
  std::ofstream(directory_ / newest_process_file) << fingerprint_;
}

launcher::~launcher() { ::close(failure_pipe_); }

// During a deployment, old and new processes are attached at once. A restarted node should be the new one.
bool launcher::yields_to_newer_process() {
  std::string newest;
  std::ifstream(directory_ / newest_process_file) >> newest;
  if (newest == fingerprint_ || clock::now() - yielded_ < 3 * head_start) return false;
  yielded_ = clock::now();
  next_launch_ = yielded_ + head_start;
  return true;
}

bool launcher::launch_if_needed() {
  if (child_ != 0 || is_external_ || clock::now() < next_launch_) return false;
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
  if (yields_to_newer_process()) return false;
  launched_ = clock::now();
  next_launch_ = launched_ + max_launch_backoff;  // This applies if the launch throws.
  spawn_node(lock.fd());
  return true;
}

// The node gets a session of its own, so that a signal to the application's process group does not reach it.
void launcher::spawn_node(int lock) {
  const auto input = new_pipe(0), output = new_pipe(O_NONBLOCK);
  std::ignore = write_fully(input[1], as_bytes(request_.line + "\n"));
  const auto log = directory_ / log_pipe_name;
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, input[0], STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, output[1], STDOUT_FILENO);
  ::posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, log.c_str(), O_RDWR, 0);
  ::posix_spawn_file_actions_adddup2(&actions, lock, node_lock_descriptor);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID);
  std::array<std::string, 3> words{"coterie", "attach", "--managed-node=" + request_.settings.local_home.string()};
  const std::array<char*, 4> arguments{words[0].data(), words[1].data(), words[2].data(), nullptr};
  // This is the same program even if a deployment has replaced its file.
  const int error = ::posix_spawn(&child_, "/proc/self/exe", &actions, &attributes, arguments.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::posix_spawnattr_destroy(&attributes);
  for (const int fd : {input[0], input[1], output[1], std::exchange(failure_pipe_, output[0])}) ::close(fd);
  if (error == 0) return;
  child_ = 0;
  throw command_error(failed, fmt::format("cannot launch the node ({})", reason(error)));
}

std::optional<std::string> launcher::take_exit() {
  int how = 0;
  if (child_ == 0 || ::waitpid(child_, &how, WNOHANG) == 0) return std::nullopt;
  child_ = 0;
  const auto now = clock::now();
  backoff_ = now - launched_ > stable_after ? ms(0) : std::clamp(2 * backoff_, min_launch_backoff, max_launch_backoff);
  next_launch_ = now + backoff_;
  std::array<char, 4'096> why{};
  if (const auto size = ::read(failure_pipe_, why.data(), why.size()); size > 0) return std::string(why.data(), size);
  if (WIFSIGNALED(how)) return fmt::format("the node was killed by signal {}", WTERMSIG(how));
  return WEXITSTATUS(how) == 0 ? "" : fmt::format("the node exited with status {}", WEXITSTATUS(how));
}

bool launcher::has_started() const { return is_external_ || lock_file(directory_ / node_lock_name).flag(); }

}  // namespace coterie::command
