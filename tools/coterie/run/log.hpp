// The log of `coterie run`: lines of text or of JSON on standard error, and the last of them in the node's directory.
// Knows how lines look, not what they say. All functions are thread-safe, and none but one waits for who reads.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <filesystem>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

#include "base/log.hpp"
#include "shell/line_writer.hpp"
#include "shell/output.hpp"

namespace coterie::command {

/// The last lines in two files, `log` and `log.1`, of at most 128 KiB each. A thread of its own writes them, so a disk
/// that hangs holds up nobody; lines that it can't take in time are left out.
class kept_lines {
 public:
  explicit kept_lines(std::filesystem::path directory);
  void add(std::string line);
  /// What is there, the oldest line first; empty when there is nothing.
  static std::string read(const std::filesystem::path& directory);

 private:
  void run(const std::stop_token&);
  void write(const std::string&);

  const std::filesystem::path directory_;
  std::size_t size_ = 0;  // of `log`
  std::mutex mutex_;
  std::condition_variable_any wake_;
  std::deque<std::string> due_;
  std::jthread thread_;
};

class node_log {
 public:
  node_log(bool as_json, std::string node);
  void least(std::string_view level) { least_ = level_of(level); }
  /// Also there, from now on, with what was said before.
  void keep(const std::filesystem::path& directory);

  /// `fields`: an object, for programs; the message says it all to people.
  void say(log_level, std::string_view message, const json& fields = {});
  /// Logs a line that a job printed, in several parts if it is too long for systemd's journal once it is escaped. It is
  /// not kept in the node's directory, because it may be secret.
  void pass_on_output(const std::string& job, std::string_view line);
  /// A moment at most, for jobs that print more than is read.
  void wait_for_reader() { out_.wait_for_room(); }
  /// Reports why the command ends. A log in JSON, in systemd's journal or of a started node gets an error line. The
  /// form of all commands follows, in the first two cases only if --json has `asked_for` it.
  void say_last(const command_error& why, bool asked_for);

  static log_level level_of(std::string_view line);

 private:
  std::string line_of(log_level level, std::string_view message, const json& fields) const {
    return line_of(json_, node_, level, message, fields);
  }
  static std::string line_of(bool as_json, const std::string& node, log_level, std::string_view message,
                             const json& fields);
  void write(log_level, const std::string& line);

  const bool json_, in_journal_;
  const std::string node_;
  std::atomic<log_level> least_ = log_level::info;
  line_writer out_;
  std::mutex mutex_;
  std::deque<std::string> early_;  // before there was a place to keep them
  std::unique_ptr<kept_lines> kept_;
};

/// What one run of a runner's command prints, on its way to the log, a line at a time.
class command_output {
 public:
  command_output(node_log& log, std::string job) : log_(log), job_(std::move(job)) {}
  ~command_output();
  command_output(const command_output&) = delete;
  void add(std::string_view);

 private:
  void end_line();
  node_log& log_;
  const std::string job_;
  std::string line_;
};

}  // namespace coterie::command
