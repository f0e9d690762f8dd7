// The process of a managed node: `coterie run`, which stops when no application has been attached for a while.
#include <chrono>
#include <cstdlib>

#include <sys/prctl.h>

#include "managed/lock_files.hpp"
#include "managed/request.hpp"
#include "run/run_notes.hpp"
#include "shell/new_file.hpp"

namespace coterie::command {

namespace {

class attached_applications final : public node_owner {
 public:
  explicit attached_applications(const node_request& r)
      : linger_(r.linger), users_(run_notes{r.settings.local_home}.directory() / users_lock_name) {}

  void on_started() override { own_.set_flag(true); }
  void on_signal() override { users_.set_flag(true); }
  void on_failed(std::string_view why) override { std::ignore = write_fully(STDOUT_FILENO, as_bytes(why)); }

  // The lock is kept from here on, so a new application waits for the exit and then launches another node.
  bool has_gone() override {
    const auto now = std::chrono::steady_clock::now();
    if (!users_.try_lock(LOCK_EX)) {
      last_used_ = now;
      return false;
    }
    if (users_.flag() || now - last_used_ >= linger_) return true;
    users_.unlock();
    return false;
  }

 private:
  const ms linger_;
  const lock_file own_{node_lock_descriptor}, users_;
  std::chrono::steady_clock::time_point last_used_ = std::chrono::steady_clock::now();
};

}  // namespace

int run_managed(const common& c) {
  ::prctl(PR_SET_NAME, "coterie");
  // The service manager listens to the application, not to its node.
  for (const auto* name : {"NOTIFY_SOCKET", "WATCHDOG_USEC"}) ::unsetenv(name);
  const auto request = node_request::read();
  attached_applications applications(request);
  return run(c, request.given, &applications);
}

}  // namespace coterie::command
