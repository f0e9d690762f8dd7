// Jobs out of a crontab: `coterie job import`.
#include <algorithm>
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
#include "commands/job_arguments.hpp"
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
  std::string id, user;
  machine::job_config config;
  std::optional<wall_time> next;
  std::string result;  ///< added, replaced, unchanged, kept (with other settings), refused; empty = nothing was done
};

/// Those whose zone this machine does not know are among the problems then.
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
    auto& job = all.emplace_back(imported_job{from.line, o.id_prefix + from.id, from.user, {}, {}, {}});
    job.config.runner = o.runner + (from.user.empty() ? "" : "-" + from.user);
    auto& when = job.config.when.emplace<0>();
    when.expression = from.schedule;
    when.zone = rules->second->name;
    job.config.params["command"] = machine::job_param(from.command);
    job.config.jitter = from.delay;
    job.next = calendar::next_after(when, now, now, *rules->second);
  }
  std::stable_sort(tab.problems.begin(), tab.problems.end(),
                   [](const auto& a, const auto& b) { return a.line < b.line; });
  return all;
}

/// Asks the node about each, some at a time; `take` gets the answer, which may be a failure.
template <class Make, class Take>
void ask_each(client& node, const deferred_signals& signals, const std::vector<imported_job*>& jobs, ms patience,
              Make make, Take take) {
  for (std::size_t begin = 0; begin < jobs.size(); begin += jobs_at_a_time) {
    signals.check();
    std::map<std::uint64_t, imported_job*> waiting;
    for (std::size_t i = begin; i < std::min(begin + jobs_at_a_time, jobs.size()); ++i)
      waiting[node.queue(make(*jobs[i]), patience)] = jobs[i];
    node.flush();
    const auto until = in(patience + ms(1'000));
    while (!waiting.empty()) {
      auto answer = node.next(until);
      if (!answer)
        throw command_error(unknown_outcome, fmt::format("no answer within {} ms, so the outcome is unknown: see "
                                                         "coterie status, or wait longer with --timeout",
                                                         patience.count()));
      if (const auto job = waiting.extract(answer->call)) take(*job.mapped(), std::move(answer->what));
    }
  }
}

/// What is no job's fault ends it all.
void refuse_job(imported_job& job, const failure& why, crontab& tab) {
  if (status_of(why.code) != failed) raise(why);
  job.result = "refused";
  tab.problems.push_back({job.line, why.message});
}

/// Sets the result of a job whose id was taken. The parameter `command` includes the crontab's variables.
void compare_job(imported_job& job, const machine::job_config& existing, crontab& tab) {
  const auto options = differing_options(existing, job.config);
  job.result = options.empty() ? "unchanged" : "kept";
  if (options.empty()) return;
  const auto difference = existing.params != job.config.params ? std::string("has another command or other variables")
                                                               : fmt::format("differs in {}", fmt::join(options, ", "));
  tab.problems.push_back({job.line, fmt::format("the job {} already exists, and {}", job.id, difference)});
}

void add_jobs(client node, std::vector<imported_job>& all, bool replace, ms patience, crontab& tab) {
  std::vector<imported_job*> jobs, existing;
  for (auto& job : all) jobs.push_back(&job);
  const auto request = [&](const imported_job& job) {
    machine::schedule_job r;
    r.id = job.id;
    r.config = job.config;
    r.replace = replace;
    return wire::add_job{std::move(r)};
  };
  const auto take = [&](imported_job& job, const wire::response& answer) {
    if (const auto* why = get_if<failure>(&answer)) return refuse_job(job, *why, tab);
    const auto added = client::expect<wire::job_added>(answer);
    if (!added.changed && !replace) return existing.push_back(&job);
    job.result = !added.changed ? "unchanged" : added.version > 1 ? "replaced" : "added";
  };
  const auto look_up = [](const imported_job& job) { return wire::list_jobs{job.id, ""}; };
  const auto compare = [&](imported_job& job, const wire::response& answer) {
    if (const auto* why = get_if<failure>(&answer)) return refuse_job(job, *why, tab);
    compare_job(job, client::expect<wire::job_list>(answer).jobs.at(0).job.config, tab);
  };
  const deferred_signals signals;
  node.interrupt_by(signals.fd());
  try {
    ask_each(node, signals, jobs, patience, request, take);
    ask_each(node, signals, existing, patience, look_up, compare);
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
  std::map<std::string, std::string> runners;  // with their users
  for (const auto& job : jobs) runners.emplace(job.config.runner, job.user);
  std::string text =
      "# Add this to the TOML file of each node that should run these jobs. Anyone who can add jobs to the cluster can "
      "then\n# run any command there, with the permissions of `user`, or of the node if that is not set.\n";
  for (const auto& [name, user] : runners) {
    const bool plain =
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-") == name.npos;
    text += fmt::format("[runner.{}]\ncommand = [\"sh\", \"-c\", 'eval \"$COTERIE_PARAM_command\"']\n",
                        plain ? name : json(name).dump());
    if (!user.empty()) text += fmt::format("user = {}\n", json(user).dump());
    text += "directory = \"~\"\n";
  }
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
          {"command", std::get<std::string>(std::get<machine::job_param>(job.config.params.at("command")))},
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
    if (word == "kept") text += " with other settings (--replace changes that)";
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
  if (const auto n = std::ranges::count(jobs, "kept", &imported_job::result); n > 0)
    throw command_error(
        failed, fmt::format("{} not imported, because other jobs have the same ids: use --replace to overwrite those. "
                            "To keep both, remove any jobs that this import added, and repeat it with --id-prefix",
                            n == 1 ? std::string("1 line was") : fmt::format("{} lines were", n)));
  return refused || tab.problems.size() > told ? failed : ok;
}

}  // namespace coterie::command
