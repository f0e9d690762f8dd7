#include "shell/new_file.hpp"

#include <atomic>
#include <csignal>
#include <cstdlib>
#include <utility>

#include <unistd.h>

#include "shell/errors.hpp"

namespace coterie::command {

namespace {

std::atomic<const char*> unfinished_file = nullptr;

void remove_unfinished_file() {
  if (const char* file = unfinished_file.exchange(nullptr)) ::unlink(file);
}

void remove_unfinished_file_and_die(int signal) {
  remove_unfinished_file();
  std::signal(signal, SIG_DFL);
  if (::getpid() == 1) std::_Exit(128 + signal);  // Process 1 has no default action.
  std::raise(signal);
}

void require_written(const result<void>& step) {
  if (!step) throw command_error(failed, step.error().message);
}

}  // namespace

new_file::new_file(std::string name, if_exists existing) : file_(std::move(name), existing) {
  for (const int signal : {SIGINT, SIGTERM, SIGHUP})
    if (std::signal(signal, remove_unfinished_file_and_die) == SIG_IGN) std::signal(signal, SIG_IGN);
  unfinished_file = file_.temporary_name();
  const auto created = file_.create();
  if (!created) unfinished_file = nullptr;
  require_written(created);
}

new_file::~new_file() { remove_unfinished_file(); }

void new_file::write(byte_view data) { require_written(file_.write(data)); }

void new_file::finish() {
  require_written(file_.sync());
  require_written(file_.publish());
  unfinished_file = nullptr;
}

}  // namespace coterie::command
