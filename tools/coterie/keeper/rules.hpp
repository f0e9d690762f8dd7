// Decides what a keeper does with a command's processes and with the terminal. It makes no system call. The manual
// states the rule in docs/how-to/scripting.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <sys/types.h>

namespace coterie::command {

struct process_info {
  enum class activity : std::uint8_t { runnable, sleeping, stopped, exited };
  pid_t pid = 0, parent = 0, group = 0, session = 0;
  std::string name{};
  activity state = activity::sleeping;
  bool can_signal = true;
  bool is_dying = false;  ///< It is exiting, or has received a fatal signal.
};

/// A request to a keeper is the number of a signal for the command, or this value. After it, the keeper no longer waits
/// for processes that it cannot signal.
inline constexpr int abandon_unreachable = 0;

/// Returns whether the signal is one of those that ask a command to end.
bool may_end(int signal);

class keeper_rules {
 public:
  struct setup {
    pid_t keeper = 0, command = 0, session = 0;
    pid_t caller_group = 0;          ///< This is the process group in which `coterie` was started.
    bool input_is_terminal = false;  ///< The command gets the terminal without having to stop for it first.
  };

  struct observation {
    std::optional<int> request{};
    std::optional<int> status{};              ///< This is the command's wait status, once it has exited.
    bool was_suspended = false;               ///< SIGTSTP or SIGSTOP has just stopped the command.
    std::vector<process_info> descendants{};  ///< Parents precede their children.
    std::optional<pid_t> foreground{};        ///< This group has the terminal, if the command may use one.
  };

  struct delivery {
    pid_t target = 0;  ///< A negative number names a process group, as it does for kill().
    int signal = 0;
    bool operator==(const delivery&) const = default;
  };

  /// The keeper carries out the members in their order.
  struct decision {
    std::optional<pid_t> give_terminal_to{};
    std::vector<delivery> signals{};
    int signal_for_caller = 0;
    bool is_finished = false;
    bool was_ctrl_c = false;  ///< Ctrl-C has killed the command, and has not reached the caller.
    std::chrono::milliseconds look_again_in{};
    std::vector<process_info> leftovers{};  ///< The signals kill these, which have outlived the first process.
  };

  explicit keeper_rules(const setup&);
  decision decide(const observation&);

 private:
  using members = std::vector<process_info>;
  void track_sessions(const observation&);
  members find_members(const observation&) const;
  bool is_finishing(const observation&) const;
  bool spares_leftovers(const observation&, const members&);
  bool has_ended(const observation&, const members&) const;
  void forward_signals(const observation&, const members&, decision&);
  void share_terminal(const observation&, const members&, decision&);

  setup setup_;
  std::set<pid_t> sessions_;            ///< The descendants in these sessions are members. All others are daemons.
  std::map<pid_t, pid_t> switcher_of_;  ///< For a session, this has its su, runuser or sudo, or 0 once that is gone.
  std::set<pid_t> terminated_groups_, stopped_;
  std::set<int> requests_;
  pid_t last_terminal_user_;
  int looks_at_leftovers_ = 0;
  bool is_killing_ = false, is_suspended_ = false;
};

}  // namespace coterie::command
