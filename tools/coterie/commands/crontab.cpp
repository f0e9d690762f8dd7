#include "commands/crontab.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/hash.hpp"
#include "base/shell_word.hpp"
#include "base/utf8.hpp"
#include "calendar/crontab_times.hpp"

namespace coterie::command {

namespace {

constexpr std::string_view blanks = " \t\r\f\v";
constexpr std::size_t longest_command = 65'000;  // Linux limits each argument and variable to 128 KiB.
constexpr unsigned longest_delay = 24 * 60;

/// `words` have blanks between them and around them.
bool is_among(std::string_view words, std::string_view word) {
  return word.find(' ') == word.npos && words.find(fmt::format(" {} ", word)) != words.npos;
}

bool is_digit(char c) { return c >= '0' && c <= '9'; }
bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; }

std::string_view without_blanks(std::string_view s) {
  s.remove_prefix(std::min(s.find_first_not_of(blanks), s.size()));
  return s.substr(0, s.find_last_not_of(blanks) + 1);
}

/// Up to the next blank. What follows the blanks stays in `s`.
std::string_view take_word(std::string_view& s) {
  const auto end = std::min(s.find_first_of(blanks), s.size());
  const auto word = s.substr(0, end);
  s.remove_prefix(std::min(s.find_first_not_of(blanks, end), s.size()));
  return word;
}

// ---- settings ------------------------------------------------------------------------------------------------------

/// In quotes, or up to one of `ends`; nothing when the quotes are not closed.
std::optional<std::string_view> take_quoted(std::string_view& s, std::string_view ends) {
  const bool in_quotes = s.starts_with('"') || s.starts_with('\'');
  const auto end = in_quotes ? s.find(s[0], 1) : std::min(s.find_first_of(ends), s.size());
  if (end == s.npos) return std::nullopt;
  const auto text = in_quotes ? s.substr(1, end - 1) : s.substr(0, end);
  s = without_blanks(s.substr(end + (in_quotes ? 1 : 0)));
  return text;
}

struct crontab_setting {
  std::string_view name, value;
};
/// NAME = VALUE, each of them in quotes or not.
std::optional<crontab_setting> setting_in(std::string_view line) {
  auto rest = without_blanks(line);
  const auto name = take_quoted(rest, " \t=");
  if (!name || name->find('=') != name->npos || !rest.starts_with('=')) return std::nullopt;
  rest = without_blanks(rest.substr(1));
  const auto value = take_quoted(rest, {});
  if (!value || !rest.empty()) return std::nullopt;
  return crontab_setting{*name, *value};
}

bool is_variable(std::string_view name) {
  return !name.empty() && !is_digit(name[0]) &&
         std::all_of(name.begin(), name.end(), [](char c) { return is_letter(c) || is_digit(c); });
}

std::string_view file_name(std::string_view path) { return path.substr(path.rfind('/') + 1); }

bool is_bourne_shell(std::string_view path) {
  return is_among(" sh bash dash ash ksh ksh93 mksh oksh pdksh posh yash zsh ", file_name(path));
}

// ---- commands ------------------------------------------------------------------------------------------------------

struct command_text {
  std::string command, input;
};
/// The first % ends the command, later ones end lines of its input; \% is a percent sign.
command_text split_at_percent(std::string_view s) {
  command_text r;
  std::size_t i = 0;
  for (; i < s.size() && s[i] != '%'; ++i) {
    if (s[i] == '\\' && i + 1 < s.size() && s[++i] != '%') r.command += '\\';
    r.command += s[i];
  }
  for (++i; i < s.size(); ++i) {
    if (s[i] == '\\' && i + 1 < s.size() && s[i + 1] == '%')
      r.input += s[++i];
    else
      r.input += s[i] == '%' ? '\n' : s[i];
  }
  if (!r.input.empty() && !r.input.ends_with('\n')) r.input += '\n';
  r.command = std::string(without_blanks(r.command));
  return r;
}

/// The program that a command is about, as a person would call it: "backup.sh" of `cd /srv && nice ./backup.sh --full`.
std::string program_in(std::string_view command) {
  constexpr std::string_view between = " && || | ; { ( if then do ";
  constexpr std::string_view prepares = " cd test [ [[ sleep export set umask . ";
  constexpr std::string_view starts_another = " exec nice ionice nohup env sudo sh bash python python3 perl php ";
  bool begins = true;
  while (!command.empty()) {
    const auto word = take_word(command);
    const auto program = file_name(word);
    if (is_among(between, word)) {
      begins = true;
    } else if (begins && is_among(prepares, word)) {
      begins = false;
    } else if (begins && !is_among(starts_another, program) && !word.starts_with('-') && word.find('=') == word.npos) {
      std::string name;
      std::copy_if(program.begin(), program.end(), std::back_inserter(name),
                   [](char c) { return is_letter(c) || is_digit(c) || c == '-' || c == '.'; });
      if (std::any_of(name.begin(), name.end(), is_letter)) return name.substr(0, 40);
    }
    begins |= word.ends_with(';');
  }
  return "command";
}

// ---- lines ---------------------------------------------------------------------------------------------------------

[[noreturn]] void refuse_line(const std::string& why) { throw std::invalid_argument(why); }

class crontab_reader {
 public:
  explicit crontab_reader(bool of_system) : of_system_(of_system) {}

  void take(std::string_view line) {
    ++line_;
    if (line.ends_with('\r')) line.remove_suffix(1);
    line.remove_prefix(std::min(line.find_first_not_of(blanks), line.size()));
    if (line.empty() || line.starts_with('#')) return;
    try {
      if (line.find('\0') != line.npos) refuse_line("the line contains a zero byte: check that this is a text file");
      if (!points_of(line)) refuse_line("the line is not UTF-8: save the file in that encoding");
      if (const auto s = setting_in(line))
        take_setting(*s);
      else
        take_job(line);
    } catch (const std::invalid_argument& e) {
      found_.problems.push_back({line_, e.what()});
    }
  }
  /// It takes no more.
  bool is_full() const { return full_; }

  crontab end() && {
    end_shell();
    std::stable_sort(found_.problems.begin(), found_.problems.end(),
                     [](const auto& a, const auto& b) { return a.line < b.line; });
    return std::move(found_);
  }

 private:
  void note_once(const char* text) {
    if (told_.insert(text).second) found_.notes.push_back({line_, text});
  }

  void take_setting(const crontab_setting& s) {
    if (!is_variable(s.name)) refuse_line(fmt::format("'{}' is not a valid name for a shell variable", s.name));
    if (s.name == "LOGNAME" || s.name == "USER") return;  // cron sets them itself
    if (s.name == "CRON_TZ") {
      zone_ = s.value;
      note_once(
          "schedules below CRON_TZ use that time zone, as in cronie; Debian's cron would use the machine's time zone");
      return;
    }
    if (s.name == "RANDOM_DELAY") take_delay(s.value);
    if (s.name == "MAILTO" && !s.value.empty())
      note_once("no mail is sent: the output of a run goes to its node's log, and the last line to the job's history");
    settings_.insert_or_assign(std::string(s.name), s.value);
    if (s.name != "SHELL") return;
    end_shell();
    if (!is_bourne_shell(s.value)) foreign_shell_ = line_;
  }

  void take_delay(std::string_view minutes) {
    unsigned n = 0;
    const auto* end = minutes.data() + minutes.size();
    if (std::from_chars(minutes.data(), end, n).ptr != end || n > longest_delay)
      refuse_line(fmt::format("RANDOM_DELAY must be a number of minutes, {} at most", longest_delay));
    delay_ = std::chrono::minutes(n);
    note_once(
        "jobs below RANDOM_DELAY start up to that many minutes late, as in cronie; Debian's cron would start them on "
        "time");
  }

  /// -n and -q of cronie and OpenBSD: mail only of what fails, and nothing in cron's log.
  void leave_out_options(std::string_view& line) {
    while (line.size() > 1 && line[0] == '-') {
      const auto option = take_word(line);
      if (option.find_first_not_of("nqs", 1) != option.npos)
        refuse_line(fmt::format("'{}' is neither a command nor a cron option", option));
      note_once(
          "options before a command, such as -n, control cronie's mail and log and are ignored; Debian's cron would "
          "treat them as the command");
    }
  }

  /// What is to be said of a shell that jobs can't have is known when its last line is.
  void end_shell() {
    if (foreign_shell_ != 0)
      found_.problems.push_back(
          {foreign_shell_, fmt::format("SHELL is not a Bourne shell, so the jobs below it, {} in all, are skipped: "
                                       "move their commands into scripts with a #! line",
                                       left_out_)});
    foreign_shell_ = left_out_ = 0;
  }

  std::string take_times(std::string_view& line) const {
    if (line.starts_with('@')) {
      const auto name = take_word(line);
      if (name == "@reboot") refuse_line("@reboot is not supported: start the command with a systemd unit instead");
      return quartz_or_refusal(name);
    }
    if (line.find_first_of("0123456789*~") != 0)
      refuse_line("this line is neither a setting (NAME=value) nor a job (a schedule and a command)");
    std::array<std::string_view, 5> fields;
    for (auto& f : fields) f = take_word(line);
    if (fields.back().empty())
      refuse_line("this job is incomplete: expected five fields for the schedule, followed by a command");
    return quartz_or_refusal(fmt::format("{}", fmt::join(fields, " ")));
  }

  static std::string quartz_or_refusal(std::string_view schedule) {
    auto quartz = calendar::normalize_cron(schedule);
    if (!quartz) refuse_line(quartz.error().message);
    return std::move(*quartz);
  }

  void take_job(std::string_view line) {
    if (line.starts_with('-')) line.remove_prefix(1);  // keeps it out of cron's log
    crontab_job job;
    job.line = line_;
    job.zone = zone_;
    job.delay = delay_;
    job.schedule = take_times(line);
    if (of_system_) {
      job.user = take_word(line);
      if (job.user.find_first_of("*/=$;&|<>()'\"") != job.user.npos)
        refuse_line(
            fmt::format("'{}' is not a valid user name: a system crontab has a user before each command", job.user));
    }
    if (line.starts_with('*')) refuse_line("there are more than five fields before the command");
    leave_out_options(line);
    const auto what = split_at_percent(line);
    if (what.command.empty()) refuse_line("there is no command after the schedule");
    if (!of_system_ && what.command.starts_with("root "))
      note_once("the command begins with a user name: if this is a system crontab, add --system");
    if (what.command.ends_with('&') && !what.command.ends_with("\\&"))
      found_.notes.push_back(
          {line_, "the command ends with &, but its background processes are killed when the run ends: remove the &"});
    job.command = shell_text(what);
    if (job.command.size() > longest_command)
      refuse_line(fmt::format("with the settings above it, the command has {} bytes, but the limit is {}: use a script",
                              job.command.size(), longest_command));
    const auto said = fmt::format("{}\n{}\n{}", job.schedule, job.user, without_blanks(line));
    job.script = what.command;
    job.input = what.input;
    job.program = program_in(what.command);
    job.variables = settings_;
    job.id = fmt::format("cron.{}.{:08x}", job.program, hash64(said) >> 32);
    if (foreign_shell_ != 0)
      ++left_out_;
    else
      add(std::move(job));
  }

  /// Sets what cron would set, and hands over the input.
  std::string shell_text(const command_text& what) const {
    std::string text;
    for (const auto& [name, value] : settings_)
      text += (text.empty() ? "export " : " ") + name + "=" + in_single_quotes(value);
    if (!text.empty()) text += "; ";
    if (settings_.contains("HOME")) text += "cd || exit; ";
    const auto said = settings_.find("SHELL");
    const std::string shell = said == settings_.end() ? "/bin/sh" : said->second;
    if (what.input.empty() && shell == "/bin/sh") return text + what.command;
    if (what.input.empty())
      return fmt::format("{}exec {} -c {}", text, in_single_quotes(shell), in_single_quotes(what.command));
    return fmt::format("{}printf %s {} | {} -c {}", text, in_single_quotes(what.input), in_single_quotes(shell),
                       in_single_quotes(what.command));
  }

  void add(crontab_job job) {
    auto& same_id = by_id_[job.id];
    for (const auto i : same_id) {
      const auto& known = found_.jobs[i];
      if (known.command != job.command || known.zone != job.zone || known.schedule != job.schedule ||
          known.delay != job.delay)
        continue;
      found_.notes.push_back({line_, fmt::format("this line duplicates line {}: they become one job", known.line)});
      return;
    }
    full_ = found_.jobs.size() == most_crontab_jobs;
    if (full_) refuse_line(fmt::format("there are more than {} jobs: split the file", most_crontab_jobs));
    if (!same_id.empty()) job.id += fmt::format(".{}", same_id.size() + 1);  // under other settings
    same_id.push_back(found_.jobs.size());
    found_.jobs.push_back(std::move(job));
  }

  const bool of_system_;
  crontab found_;
  std::size_t line_ = 0;
  bool full_ = false;
  std::map<std::string, std::string, std::less<>> settings_;
  std::string zone_;
  std::chrono::minutes delay_{0};
  std::size_t foreign_shell_ = 0, left_out_ = 0;  // the line of SHELL, 0 = none; jobs below it
  std::map<std::string, std::vector<std::size_t>> by_id_;
  std::set<std::string_view> told_;
};

}  // namespace

crontab parse_crontab(std::string_view text, bool of_system) {
  crontab_reader r(of_system);
  while (!text.empty() && !r.is_full()) {
    const auto end = std::min(text.find('\n'), text.size());
    r.take(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return std::move(r).end();
}

}  // namespace coterie::command
