// Runners that are commands: what a command gets, how long it may take, and what became of it.
#include <algorithm>
#include <array>
#include <cctype>
#include <csignal>
#include <map>
#include <optional>
#include <thread>
#include <tuple>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/time.hpp"
#include "keeper/child_process.hpp"
#include "run/runner.hpp"
#include "settings/assign.hpp"
#include "settings/environment.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

using namespace std::chrono_literals;

namespace {

std::string text_of(const job_param& p) {
  if (const auto* s = std::get_if<std::string>(&p)) return *s;
  if (const auto* b = std::get_if<bool>(&p)) return *b ? "true" : "false";
  if (const auto* d = std::get_if<double>(&p)) return fmt::format("{}", *d);
  return fmt::format("{}", std::get<std::int64_t>(p));
}

constexpr std::size_t longest_message = 255;  // bytes that a job's history keeps
constexpr std::size_t most_kept = 16'384;     // and of an output

/// So much of it as is kept, from the beginning of a character on.
std::string end_of(std::string output) {
  if (output.size() > most_kept) output.erase(0, output.size() - most_kept);
  std::size_t first = 0;
  while (first < output.size() && first < 4 && (static_cast<unsigned char>(output[first]) & 0xc0) == 0x80) ++first;
  return output.erase(0, first);
}

/// One run of a command, on the thread that the run has.
class command_run {
 public:
  command_run(const runner_options& o, const job_run& r, const std::stop_token& abandoned, command_output& out)
      : opt_(o), run_(r), abandoned_(abandoned), output_(out) {}

  job_result go() {
    std::array<int, 2> out{};
    if (::pipe2(out.data(), O_CLOEXEC) != 0) return job_result::unavailable("cannot create a pipe");
    ::fcntl(out[0], F_SETFL, O_NONBLOCK);
    const int nothing = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    std::optional<child_process> process;
    std::string why;
    try {
      std::optional<account> user;
      if (!opt_.user.empty()) user = account_to_run_as(opt_.user);
      // Scripts open /dev/stderr anew, which needs the right to do so.
      if (user) std::ignore = ::fchown(out[1], user->user, user->group);
      spawn_options child{opt_.command, environment(user), nothing, out[1], out[1], user, directory(user)};
      child.not_inherited = {settings::variable_of(settings::key_data_name)};
      child.avoids_fork = true;
      process.emplace(child);
    } catch (const command_error& e) {
      why = e.what();
    }
    ::close(nothing);
    ::close(out[1]);
    auto r = process ? follow(*process, out[0]) : job_result::unavailable(why);
    ::close(out[0]);
    r.output = end_of(std::move(kept_));
    return r;
  }

 private:
  std::vector<std::pair<std::string, std::string>> environment(const std::optional<account>& user) const {
    std::map<std::string, std::string> e;
    if (user) e = {{"HOME", user->home}, {"LOGNAME", user->name}, {"USER", user->name}};
    if (is_other_user(user)) e["SHELL"] = "/bin/sh";  // cron does the same.
    for (const auto& [k, v] : opt_.environment) e[k] = v;
    e["COTERIE_JOB"] = run_.job;
    e["COTERIE_SCHEDULED"] = rfc3339(run_.scheduled);
    e["COTERIE_ATTEMPT"] = fmt::format("{}", run_.attempt);
    e["COTERIE_FENCE"] = fmt::format("{}", run_.fence);
    for (const auto& [k, v] : run_.params) {
      std::string value;
      if (const auto* one = std::get_if<job_param>(&v)) {
        value = text_of(*one);
      } else {
        for (const auto& x : std::get<std::vector<job_param>>(v)) value += (value.empty() ? "" : " ") + text_of(x);
      }
      // A shell has no variable called db-host.
      auto name = k;
      std::replace_if(
          name.begin(), name.end(), [](unsigned char c) { return std::isalnum(c) == 0; }, '_');
      e.try_emplace("COTERIE_PARAM_" + name, value);
      e["COTERIE_PARAM_" + k] = std::move(value);
    }
    return {e.begin(), e.end()};
  }

  /// `~` is the user's, or the node's.
  std::string directory(const std::optional<account>& user) const {
    const auto& d = opt_.directory;
    const bool at_home = user && (d == "~" || d.starts_with("~/"));
    return at_home ? user->home + d.substr(1) : expand_home(d);
  }

  job_result follow(child_process& process, int out) {
    const auto began = std::chrono::steady_clock::now();
    std::optional<std::chrono::steady_clock::time_point> kill_at;
    bool late = false, was_abandoned = false;
    for (;;) {
      pollfd p{out, POLLIN, 0};
      if (::poll(&p, 1, 50) > 0 && !read_from(out)) std::this_thread::sleep_for(10ms);
      if (const auto s = process.try_wait()) {
        read_from(out);  // what is in the pipe still
        if (const auto name = s->fatal_signal()) add_notice("the command was killed by " + *name);
        if (const auto notice = s->leftover_notice()) add_notice(*notice);
        return judge(*s, kill_at.has_value(), late);
      }
      const auto now = std::chrono::steady_clock::now();
      late |= opt_.timeout && now - began >= saturated(*opt_.timeout);
      if (!kill_at && (late || run_.stop.stop_requested())) {
        process.signal(SIGTERM);
        kill_at = now + saturated(opt_.grace);
      }
      if (kill_at && abandoned_.stop_requested() && !std::exchange(was_abandoned, true)) process.abandon_other_users();
      if (kill_at && now >= *kill_at) process.signal(SIGKILL);
    }
  }

  /// Adds a line to the run's log, but not to its message.
  void add_notice(const std::string& text) {
    const auto line = fmt::format("{}coterie: {}\n", kept_.empty() || kept_.ends_with('\n') ? "" : "\n", text);
    output_.add(line);
    kept_ += line;
  }

  job_result judge(const command_end& end, bool told, bool late) const {
    if (end.start_error) return job_result::unavailable(end.start_error->what());
    const auto message = cut(rest_.empty() ? last_ : rest_, longest_message);
    if (late) return job_result::failed(fmt::format("stopped after its timeout of {}", human(*opt_.timeout)));
    // SIGHUP only reloads a node, and `pkill -HUP coterie` also reaches the keeper.
    const bool has_quit = end.service_signal != 0 && end.service_signal != SIGHUP && end.exit_status() == 0;
    if (told || has_quit) return job_result::aborted(message.empty() ? "stopped" : message);
    if (end.exit_status() == 0) return job_result::success(message);
    return job_result::failed(cut(end.failure_message(message), longest_message));
  }

  /// Keeps the last line that says something; all of it goes to the log. False at the end. Who prints without end is
  /// read in parts, so that its time-out comes.
  bool read_from(int fd) {
    std::array<char, 4096> b;
    for (int parts = 0; parts < 16; ++parts) {  // a full pipe
      const auto n = ::read(fd, b.data(), b.size());
      if (n <= 0) return n < 0;
      for (ssize_t i = 0; i < n; ++i) {
        const char c = b[static_cast<std::size_t>(i)];
        if (c != '\n') {
          if (rest_.size() < 2 * longest_message) rest_ += c;
        } else {
          if (const auto line = without_leftover_notice(rest_); !line.empty()) last_ = line;
          rest_.clear();
        }
      }
      output_.add({b.data(), static_cast<std::size_t>(n)});
      kept_.append(b.data(), static_cast<std::size_t>(n));
      if (kept_.size() > 2 * most_kept) kept_.erase(0, kept_.size() - most_kept);
    }
    return true;
  }

  const runner_options& opt_;
  const job_run& run_;
  const std::stop_token& abandoned_;
  command_output& output_;
  std::string last_, rest_;
  std::string kept_;  // for `job log`
};

}  // namespace

job_result run_command(const runner_options& o, const job_run& r, const std::stop_token& abandoned,
                       command_output& out) {
  return command_run(o, r, abandoned, out).go();
}

}  // namespace coterie::command
