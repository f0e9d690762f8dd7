// Jobs out of a crontab: `coterie job import`.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands.hpp"
#include "commands/crontab.hpp"
#include "commands/crontab_runner.hpp"
#include "commands/job_arguments.hpp"
#include "machine/check.hpp"
#include "secure/keyring.hpp"
#include "services/jobs/protocol.hpp"
#include "shell/deferred_signals.hpp"
#include "shell/local_times.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace fs = std::filesystem;

namespace {

constexpr std::size_t longest_crontab = 1u << 20, most_remarks = 50, jobs_at_a_time = 64;

// ---- what is read --------------------------------------------------------------------------------------------------

std::string text_of_crontab(const std::string& file) {
  const bool is_input = file == "-";
  const auto path = expand_home(file);
  std::error_code ec;
  if (!is_input && fs::is_directory(path, ec))
    throw command_error(wrong_usage, fmt::format("{} is a directory: import its files one by one", file));
  const int fd = is_input ? STDIN_FILENO : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0)
    throw command_error(wrong_usage,
                        fmt::format("cannot read {} ({}): check the path and its permissions", file, reason(errno)));
  line_source lines(fd);
  std::string text;
  while (const auto line = lines.next()) {
    text += *line + "\n";
    if (text.size() > longest_crontab)
      throw command_error(wrong_usage, fmt::format("{} has more than 1 MiB: split it", file));
  }
  if (!is_input) ::close(fd);
  return text;
}

/// /etc/crontab, and what is in /etc/cron.d.
bool is_of_system(const std::string& file) {
  std::error_code ec;
  const auto path = fs::weakly_canonical(expand_home(file), ec);
  return path == "/etc/crontab" || path.parent_path() == "/etc/cron.d";
}

struct usual_zone {
  std::string name, from;
};
/// Chooses the zone for times that no CRON_TZ applies to.
usual_zone zone_for(const std::string& said) {
  if (!said.empty()) return {said, "--zone"};
  const auto named = [](std::string_view place) {
    if (const auto at = place.find("zoneinfo/"); at != place.npos) place.remove_prefix(at + 9);
    if (place.starts_with(':')) place.remove_prefix(1);
    return std::string(place == "Etc/UTC" ? "UTC" : place);
  };
  if (const char* tz = std::getenv("TZ"); tz != nullptr && *tz != '\0') return {named(tz), "TZ"};
  std::error_code ec;
  if (const auto link = fs::read_symlink("/etc/localtime", ec); !ec) return {named(link.native()), "/etc/localtime"};
  std::ifstream file("/etc/timezone");
  if (std::string name; file >> name) return {named(name), "/etc/timezone"};
  if (fs::exists("/etc/localtime", ec))
    throw command_error(wrong_usage, "cannot determine this machine's time zone: specify it with --zone");
  return {"UTC", "this machine has no time zone set"};
}

// ---- what becomes of it --------------------------------------------------------------------------------------------

struct imported_job {
  std::size_t line = 0;
  std::string id;
  const crontab_job* source = nullptr;
  machine::job_config config;
  std::optional<wall_time> next;
  std::string result;  ///< added, replaced, unchanged, kept (with other settings), refused; empty = nothing was done
};
using batch_of_jobs = std::vector<imported_job*>;

/// Reports a line as a problem if this machine does not know its zone, or if its runner's name is invalid.
std::vector<imported_job> jobs_of(crontab& tab, const job_import_options& o, const std::string& zone) {
  std::map<std::string, result<calendar::zone_rules>> zones;
  std::vector<imported_job> all;
  const auto now = wall_now();
  for (const auto& from : tab.jobs) {
    const auto& name = from.zone.empty() ? zone : from.zone;
    auto rules = zones.find(name);
    if (rules == zones.end()) rules = zones.emplace(name, zones::load_zone(zones::system_folder(), name)).first;
    if (!rules->second) {
      tab.problems.push_back({from.line, rules->second.error().message});
      continue;
    }
    auto runner = runner_name(o.runner, from);
    if (const auto valid = machine::check_name("runner", runner); !valid) {
      tab.problems.push_back({from.line, valid.error().message});
      continue;
    }
    auto& job = all.emplace_back(imported_job{from.line, o.id_prefix + from.id, &from, {}, {}, {}});
    job.config.runner = std::move(runner);
    auto& when = job.config.when.emplace<0>();
    when.expression = from.schedule;
    when.zone = rules->second->name;
    job.config.jitter = from.delay;
    job.next = calendar::next_after(when, now, now, *rules->second);
  }
  std::stable_sort(tab.problems.begin(), tab.problems.end(),
                   [](const auto& a, const auto& b) { return a.line < b.line; });
  return all;
}

std::string difference_of(const machine::job_config& existing, const machine::job_config& wanted) {
  auto options = fmt::format("differs in {}", fmt::join(differing_options(existing, wanted), ", "));
  if (existing.params.contains("command"))
    return "has its command in a parameter instead of in its runner; it " + options;
  if (!is_same_command(existing.runner, wanted.runner)) return "has another command or other variables; it " + options;
  return options;
}

/// Sends the jobs to a node, and sets their results.
class job_importer {
 public:
  job_importer(client& node, const deferred_signals& signals, ms patience, crontab& tab)
      : node_(node), signals_(signals), patience_(patience), tab_(tab) {}

  void run(const batch_of_jobs& jobs, bool replace) {
    batch_of_jobs same_runner, new_runner;
    ask_each(
        add(jobs, false),
        [](const imported_job& job) {
          return wire::list_jobs{job.id, ""};
        },
        [&](imported_job& job, const wire::job_list& found) {
          const auto& existing = found.jobs.at(0).job.config;
          if (differing_options(existing, job.config).empty())
            job.result = "unchanged";
          else if (!replace)
            keep(job, "already exists, and " + difference_of(existing, job.config));
          else
            (existing.runner == job.config.runner ? same_runner : new_runner).push_back(&job);
        });
    for (const auto& ready : {same_runner, with_active_runner(new_runner)})
      for (auto* job : add(ready, true)) job->result = "unchanged";
  }

 private:
  /// Returns the jobs that the node has left as they were.
  batch_of_jobs add(const batch_of_jobs& jobs, bool replace) {
    batch_of_jobs existing;
    ask_each(
        jobs, [&](const imported_job& job) { return request(job.id, job.config, replace); },
        [&](imported_job& job, const wire::job_added& added) {
          if (!added.changed) return existing.push_back(&job);
          job.result = added.version > 1 ? "replaced" : "added";
        });
    return existing;
  }

  /// Returns the jobs whose runner an active node has, and keeps the others. A cluster reports that only for the
  /// runner of a job, so this adds a probe that never runs. If the import is interrupted, the probe expires.
  batch_of_jobs with_active_runner(const batch_of_jobs& jobs) {
    std::array<std::byte, 4> unique{};
    secure::fill_random(unique);
    const auto probe_of = [&](const imported_job& job) { return fmt::format("{}.probe-{}", job.id, to_hex(unique)); };
    const auto add_probe = [&](const imported_job& job) {
      machine::job_config probe;
      probe.runner = job.config.runner;
      auto& never = probe.when.emplace<0>();
      never.expression = "0 0 0 1 1 ? 1970";
      never.zone = "UTC";
      probe.keep = std::chrono::minutes(10);
      return request(probe_of(job), probe, false);
    };
    batch_of_jobs probed, active;
    ask_each(jobs, add_probe, [&](imported_job& job, const wire::job_added&) { probed.push_back(&job); });
    ask_each(
        probed,
        [&](const imported_job& job) {
          return wire::list_jobs{probe_of(job), ""};
        },
        [&](imported_job& job, const wire::job_list& found) {
          if (found.jobs.at(0).runnable) return active.push_back(&job);
          keep(job, "was not replaced, because no active node has the runner " + job.config.runner);
        });
    ask_each(
        probed, [&](const imported_job& job) { return wire::remove_job{probe_of(job)}; },
        [](imported_job&, const wire::done&) {});
    return active;
  }

  static wire::add_job request(const std::string& id, const machine::job_config& config, bool replace) {
    machine::schedule_job r;
    r.id = id;
    r.config = config;
    r.replace = replace;
    return wire::add_job{std::move(r)};
  }

  void keep(imported_job& job, const std::string& why) {
    job.result = "kept";
    tab_.problems.push_back({job.line, fmt::format("the job {} {}", job.id, why)});
  }

  /// Throws a failure that is not the job's fault.
  void refuse(imported_job& job, const failure& why) {
    if (status_of(why.code) != failed) raise(why);
    job.result = "refused";
    tab_.problems.push_back({job.line, why.message});
  }

  /// Sends a request for each job, several at a time, and passes each successful response to `take`.
  template <class Make, class Take>
  void ask_each(const batch_of_jobs& jobs, Make make, Take take) {
    using response_type = typename decltype(make(*jobs.front()))::response_type;
    for (std::size_t begin = 0; begin < jobs.size(); begin += jobs_at_a_time) {
      signals_.check();
      std::map<std::uint64_t, imported_job*> waiting;
      for (std::size_t i = begin; i < std::min(begin + jobs_at_a_time, jobs.size()); ++i)
        waiting[node_.queue(make(*jobs[i]), patience_)] = jobs[i];
      node_.flush();
      const auto until = in(patience_ + ms(1'000));
      while (!waiting.empty()) {
        auto answer = node_.next(until);
        if (!answer)
          throw command_error(unknown_outcome, fmt::format("no answer within {} ms, so the outcome is unknown: see "
                                                           "coterie status, or wait longer with --timeout",
                                                           patience_.count()));
        const auto job = waiting.extract(answer->call);
        if (!job) continue;
        if (const auto* why = get_if<failure>(&answer->what))
          refuse(*job.mapped(), *why);
        else
          take(*job.mapped(), client::expect<response_type>(std::move(answer->what)));
      }
    }
  }

  client& node_;
  const deferred_signals& signals_;
  const ms patience_;
  crontab& tab_;
};

void add_jobs(client node, std::vector<imported_job>& all, bool replace, ms patience, crontab& tab) {
  batch_of_jobs jobs;
  for (auto& job : all) jobs.push_back(&job);
  const deferred_signals signals;
  node.interrupt_by(signals.fd());
  try {
    job_importer(node, signals, patience, tab).run(jobs, replace);
    signals.check();
  } catch (const command_error& e) {
    const auto done = std::count_if(all.begin(), all.end(), [](const auto& job) { return !job.result.empty(); });
    complain(fmt::format("{} of {} jobs are known to be imported: import the file again, which leaves those unchanged",
                         done, all.size()));
    signals.exit_with(signals.interruption().value_or(e));
  }
}

// ---- what is said --------------------------------------------------------------------------------------------------

void say(const std::string& file, const std::vector<crontab_remark>& remarks) {
  for (std::size_t i = 0; i < std::min(remarks.size(), most_remarks); ++i)
    complain(fmt::format("{}: line {}: {}", file, remarks[i].line, remarks[i].text));
  if (remarks.size() > most_remarks)
    complain(fmt::format("{}: and {} more lines, which --json shows", file, remarks.size() - most_remarks));
}

/// The runners of these, for the TOML file of a node.
std::string settings_for(const std::vector<imported_job>& jobs) {
  std::string text =
      "# Add these runners to the TOML file of each node that should run the jobs, unless it has them, and reload\n"
      "# the node with SIGHUP. A runner without `user` runs as the node's user. If it replaces another runner, copy\n"
      "# your changes from that one. If `env` has secrets, let only the node's user read the file.\n";
  std::set<std::string_view> printed;
  for (const auto& job : jobs)
    if (printed.insert(job.config.runner).second) text += "\n" + runner_toml(job.config.runner, *job.source);
  return text;
}

json list_of(const std::vector<crontab_remark>& remarks) {
  json all = json::array();
  for (const auto& r : remarks) all.push_back({{"line", r.line}, {"message", r.text}});
  return all;
}

json document_of(const imported_job& job) {
  const auto& when = std::get<0>(job.config.when);
  return {{"line", job.line},
          {"id", job.id},
          {"runner", job.config.runner},
          {"schedule", when.expression},
          {"zone", when.zone},
          {"command", job.source->command},
          {"jitter_ms", job.config.jitter.count()},
          {"next", json_of(job.next)},
          {"result", or_null(job.result)}};
}

std::string summary_of(const std::vector<imported_job>& jobs) {
  std::string text = fmt::format("{} job{}", jobs.size(), jobs.size() == 1 ? "" : "s");
  const char* before = ": ";
  for (const std::string word : {"added", "replaced", "unchanged", "kept", "refused"}) {
    const auto n = std::count_if(jobs.begin(), jobs.end(), [&](const auto& job) { return job.result == word; });
    if (n == 0) continue;
    text += fmt::format("{}{} {}", std::exchange(before, ", "), n, word);
    if (word == "kept") text += " with other settings";
  }
  return text + (*before == ':' ? ": none added" : "");
}

void show(const std::vector<imported_job>& jobs, const usual_zone& zone) {
  zone_times zones;
  table t({"LINE", "JOB", "SCHEDULE", "RUNNER", "NEXT", "RESULT"});
  for (const auto& job : jobs) {
    const auto& when = std::get<0>(job.config.when);
    t.add({fmt::format("{}", job.line), job.id, when.expression + (when.zone == "UTC" ? "" : " " + when.zone),
           job.config.runner, job.next ? zones.in(when.zone).human(*job.next) : "never",
           job.result.empty() ? "-" : job.result});
  }
  print_text(fmt::format("{}{}; times are those of {} ({})\n\n{}", t.text(), summary_of(jobs), zone.name, zone.from,
                         settings_for(jobs)));
}

}  // namespace

int job_import(const common& c, const job_import_options& o) {
  const std::string file = o.file == "-" ? "standard input" : o.file;
  auto zone = zone_for(o.zone);
  const auto known = zones::load_zone(zones::system_folder(), zone.name);
  if (!known)
    throw command_error(wrong_usage,
                        fmt::format("{} ({}; use --zone to choose another)", known.error().message, zone.from),
                        known.error().code);
  zone.name = known->name;
  auto tab = parse_crontab(text_of_crontab(o.file), o.of_system || (o.file != "-" && is_of_system(o.file)));
  auto jobs = jobs_of(tab, o, zone.name);
  const bool refused = !tab.problems.empty() && !o.skip_problems;
  say(file, tab.notes);
  say(file, tab.problems);
  const auto told = tab.problems.size();
  if (!o.dry_run && !refused && !jobs.empty()) add_jobs(c.connect(), jobs, o.replace, c.patience(), tab);
  say(file, {tab.problems.begin() + static_cast<std::ptrdiff_t>(told), tab.problems.end()});
  if (c.as_json) {
    json all = json::array();
    for (const auto& job : jobs) all.push_back(document_of(job));
    print({{"jobs", std::move(all)},
           {"problems", list_of(tab.problems)},
           {"notes", list_of(tab.notes)},
           {"zone", zone.name},
           {"settings", settings_for(jobs)}});
  } else if (jobs.empty()) {
    print_text(fmt::format("{} has no jobs\n", file));
  } else if (o.dry_run || !refused) {
    show(jobs, zone);
  }
  if (refused && !o.dry_run)
    throw command_error(failed,
                        "nothing was added: correct the reported lines, or leave them out with --skip-problems");
  const auto kept = std::ranges::count(jobs, "kept", &imported_job::result);
  const auto lines = kept == 1 ? std::string("1 line was") : fmt::format("{} lines were", kept);
  if (kept > 0 && o.replace)
    throw command_error(failed, fmt::format("{} not imported, so that the existing jobs keep running: add the printed "
                                            "runners to a node's configuration file, reload that node with SIGHUP, "
                                            "and repeat this import",
                                            lines));
  if (kept > 0)
    throw command_error(
        failed, fmt::format("{} not imported, because other jobs have the same ids: use --replace to overwrite those. "
                            "To keep both, remove any jobs that this import added, and repeat it with --id-prefix",
                            lines));
  return refused || tab.problems.size() > told ? failed : ok;
}

}  // namespace coterie::command
