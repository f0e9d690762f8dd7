#include "run/log.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <iterator>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "shell/new_file.hpp"

namespace coterie::command {

namespace {
constexpr std::size_t kept_size = 128u << 10, most_due = 1'000, longest_log_line = 16u << 10;
// systemd's journal splits a longer line (LineMax in journald.conf), and reads a priority at the start of each part.
constexpr std::size_t longest_journal_line = 48u << 10;
constexpr std::array<std::string_view, 4> levels{"debug", "info", "warn", "error"};

std::string local_time() {
  const auto t = std::time(nullptr);
  tm parts{};
  ::localtime_r(&t, &parts);
  return fmt::format("{:%F %T}", parts);
}

/// Child processes inherit JOURNAL_STREAM, so it counts only if it describes standard error (systemd.exec(5)).
bool writes_to_journal() {
  const char* stream = std::getenv("JOURNAL_STREAM");
  struct stat s {};
  return stream != nullptr && ::fstat(STDERR_FILENO, &s) == 0 && fmt::format("{}:{}", s.st_dev, s.st_ino) == stream;
}

}  // namespace

// ---- the last lines ------------------------------------------------------------------------------------------------

kept_lines::kept_lines(std::filesystem::path directory)
    : directory_(std::move(directory)), thread_([this](const std::stop_token& s) { run(s); }) {}

void kept_lines::add(std::string line) {
  const std::scoped_lock lock(mutex_);
  if (due_.size() < most_due) due_.push_back(std::move(line));
  wake_.notify_one();
}

void kept_lines::run(const std::stop_token& over) {
  struct stat s {};
  if (::stat((directory_ / "log").c_str(), &s) == 0) size_ = static_cast<std::size_t>(s.st_size);
  std::unique_lock lock(mutex_);
  while (wake_.wait(lock, over, [this] { return !due_.empty(); }) || !due_.empty()) {
    std::string all;
    for (const auto& l : std::exchange(due_, {})) all += l;
    lock.unlock();
    write(all);
    lock.lock();
  }
}

void kept_lines::write(const std::string& s) {
  const auto file = directory_ / "log";
  if (size_ + s.size() > kept_size && size_ > 0) {
    std::error_code ignored;
    std::filesystem::rename(file, directory_ / "log.1", ignored);
    size_ = 0;
  }
  const int fd = ::open(file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0) return;  // it is on standard error as well
  const auto from = s.size() > kept_size ? s.find('\n', s.size() - kept_size) + 1 : 0;
  if (write_fully(fd, as_bytes(s).subspan(from))) size_ += s.size() - from;
  ::close(fd);
}

std::string kept_lines::read(const std::filesystem::path& directory) {
  std::string all;
  for (const auto* name : {"log.1", "log"}) {
    std::ifstream in(directory / name, std::ios::binary);
    all.append(std::istreambuf_iterator<char>(in), {});
  }
  return all;
}

// ---- lines ---------------------------------------------------------------------------------------------------------

// Who writes them may outlive this log.
node_log::node_log(bool as_json, std::string node)
    : json_(as_json),
      in_journal_(writes_to_journal()),
      node_(std::move(node)),
      out_(STDERR_FILENO, {.gap = [as_json, name = node_](std::uint64_t count) {
             const auto what =
                 fmt::format("the log was not read fast enough: {} line{} left out here", count, count == 1 ? "" : "s");
             return line_of(as_json, name, log_level::warn, what, {});
           }}) {}

log_level node_log::level_of(std::string_view line) {
  for (std::size_t i = 0; i < levels.size(); ++i)
    if (line.starts_with(levels[i])) return static_cast<log_level>(i);
  return log_level::info;
}

void node_log::say(log_level level, std::string_view message, const json& fields) {
  if (level >= least_.load()) write(level, line_of(level, message, fields));
}

void node_log::pass_on_output(const std::string& job, std::string_view line) {
  if (json_ && log_level::info < least_.load()) return;
  const auto escaped = json_ ? line_of(log_level::info, line, {{"job", job}})
                             : line_of(log_level::info, fmt::format("job {}: {}", job, line), {});
  if (escaped.size() <= longest_journal_line) return out_.add(escaped, line_writer::kind::minor);
  auto half = line.size() / 2;
  for (int i = 0; i < 3 && (static_cast<unsigned char>(line[half]) & 0xc0) == 0x80; ++i) --half;  // Keep UTF-8 whole.
  pass_on_output(job, line.substr(0, half));
  pass_on_output(job, line.substr(half));
}

void node_log::say_last(const command_error& why, bool asked_for) {
  const bool as_log_line = json_ || in_journal_;
  if (as_log_line || kept_) say(log_level::error, why.what());
  if (!as_log_line || asked_for) out_.add(complaint(why));
}

std::string node_log::line_of(bool as_json, const std::string& node, log_level level, std::string_view message,
                              const json& fields) {
  const auto name = levels[static_cast<std::size_t>(level)];
  if (!as_json) return fmt::format("{} {:<5} {}\n", local_time(), name, visible(message, "\t"));
  json j{{"time", rfc3339(wall_now())}, {"level", name}, {"node", node}, {"message", message}};
  if (!fields.empty()) j["fields"] = fields;
  return json_text(j);
}

void node_log::write(log_level level, const std::string& line) {
  // The journal removes this prefix, and stores it as the priority (sd-daemon(3)). A unit can turn that off, and JSON
  // must stay valid even then.
  const bool has_prefix = in_journal_ && !json_ && level >= log_level::warn;
  const auto* priority = !has_prefix ? "" : level == log_level::warn ? "<4>" : "<3>";
  const std::scoped_lock lock(mutex_);
  out_.add(priority + line);
  if (kept_)
    kept_->add(line);
  else if (early_.size() < most_due)
    early_.push_back(line);
}

void node_log::keep(const std::filesystem::path& directory) {
  const std::scoped_lock lock(mutex_);
  kept_ = std::make_unique<kept_lines>(directory);
  for (auto& l : std::exchange(early_, {})) kept_->add(std::move(l));
}

// ---- what runners print --------------------------------------------------------------------------------------------

command_output::~command_output() {
  if (!line_.empty()) end_line();
}

void command_output::add(std::string_view s) {
  log_.wait_for_reader();
  for (const char c : s) {
    if (c == '\n' || line_.size() >= longest_log_line) end_line();
    if (c != '\n') line_ += c;
  }
}

void command_output::end_line() {
  if (line_.ends_with('\r')) line_.pop_back();
  if (line_.empty()) return;
  log_.pass_on_output(job_, std::exchange(line_, {}));
}

}  // namespace coterie::command
