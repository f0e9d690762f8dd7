// One of many commands that run side by side: it gets a text as its input, and what it prints becomes our output, in
// whole lines. Nothing here waits for a command or for a reader. Knows processes, nothing of nodes.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <poll.h>

#include "keeper/child_process.hpp"
#include "shell/line_writer.hpp"

namespace coterie::command {

/// Our standard output and standard error. Nothing is left out: who adds to them holds back while they are full.
struct shared_output {
  shared_output();
  bool is_full() const;
  bool is_written() const { return out.waiting() + errors.waiting() == 0; }
  line_writer out, errors;
};

class piped_command {
 public:
  /// Throws command_error if no process can be created. The destructor kills it, unless it has ended.
  piped_command(spawn_options, std::string_view input, shared_output&);

  /// Adds the two descriptors by which it prints.
  void wait_on(std::vector<pollfd>&) const;
  /// Passes on what it has printed, as much as a pipe holds.
  void pass_on();
  void signal(int s) { process_->signal(s); }
  /// Checks whether it has ended, and if so passes on the rest of its output. Call it after SIGCHLD.
  void collect();
  const std::optional<command_end>& end() const { return end_; }
  /// Describes a failed command by its signal, and by the last line of its standard error or else of its output.
  std::string failure_message() const;
  /// Keeps a copy of the first `max` bytes of its standard output. Call it before pass_on().
  void capture_output(std::size_t max) { out_.max_captured = max; }
  const std::string& captured_output() const { return out_.captured; }

 private:
  struct stream {
    void open(descriptor& for_the_command);
    void read();
    void give(std::size_t size);
    line_writer& to;
    descriptor from{};
    std::string rest{};  ///< of a line without its end
    std::string last{};
    std::string captured{};
    std::size_t max_captured = 0;
  };

  stream out_, errors_;
  std::optional<child_process> process_;
  std::optional<command_end> end_;
};

}  // namespace coterie::command
