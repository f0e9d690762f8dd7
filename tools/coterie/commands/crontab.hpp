// A crontab as jobs of the cluster: what cron would run, and when, as text that a shell takes anywhere. Pure: reads no
// file, knows no node, no users and no time zones.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::command {

struct crontab_job {
  std::size_t line = 0;
  std::string id;        ///< depends on times, command and user; another one of the same gets a number behind it
  std::string schedule;  ///< an expression of jobs
  std::string zone;      ///< of CRON_TZ; empty = none is named
  std::string user;      ///< of a system's crontab
  std::string command;   ///< for `sh -c`, with the settings above it and its standard input
  std::chrono::minutes delay{0};                              ///< of RANDOM_DELAY: it begins up to so much later
  std::string script, input;                                  ///< The line's own command, and its standard input.
  std::string program;                                        ///< The name of the program that the script is about.
  std::map<std::string, std::string, std::less<>> variables;  ///< The settings above the line.
};

struct crontab_remark {
  std::size_t line = 0;
  std::string text;
};

/// Each list in the order of the lines.
struct crontab {
  std::vector<crontab_job> jobs;
  std::vector<crontab_remark> problems;  ///< lines that are no job and no setting, and what to do
  std::vector<crontab_remark> notes;     ///< what is not as with cron
};

inline constexpr std::size_t most_crontab_jobs = 10'000;

/// The text must be UTF-8, but its comments may be anything.
/// `of_system`: each line names a user before its command, as in /etc/crontab.
crontab parse_crontab(std::string_view text, bool of_system);

}  // namespace coterie::command
