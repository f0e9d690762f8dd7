// What people ask of a job outside its schedule, and what its runs printed.
#include <algorithm>

#include <fmt/format.h>

#include "commands.hpp"
#include "services/jobs/protocol.hpp"
#include "shell/local_times.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

std::uint64_t ask(const common& c, const std::string& id, machine::job_order what) {
  return c.connect().ask(wire::order_job{id, what}, c.patience()).count;
}

int say(const common& c, const std::string& id, const char* key, const json& value, const std::string& text) {
  if (c.as_json)
    print(json{{"id", id}, {key, value}});
  else
    print_text(fmt::format("{} {}\n", id, text));
  return ok;
}

int abandon(const common& c, const std::string& id) {
  auto node = c.connect();
  const auto n = node.ask(wire::order_job{id, machine::job_order::abandon}, c.patience()).count;
  return say(c, id, "cancelled", n,
             n == 0 ? "has no run to cancel"
                    : fmt::format("has abandoned its {}", n == 1 ? "run" : fmt::format("{} runs", n)));
}

const char* why_no_output(const wire::run_out& r) {
  if (r.run.output > 0) return "the output of that run is no longer retained";
  if (!r.run.what) return "that run is still in progress, and its output is recorded when it finishes";
  if (r.run.what == machine::outcome::lost)
    return "that run was lost before its output was recorded: see the log of its node or worker";
  return "no output was recorded for that run";
}

}  // namespace

int job_pause(const common& c, const std::string& id, bool pause) {
  const bool changed = ask(c, id, pause ? machine::job_order::pause : machine::job_order::resume) != 0;
  const auto text = std::string(pause ? "is paused" : "is resumed") + (changed ? "" : " already");
  return say(c, id, "paused", pause, text);
}

int job_run_now(const common& c, const std::string& id) {
  const bool runs = ask(c, id, machine::job_order::run) != 0;
  return say(c, id, "runs", runs,
             runs ? fmt::format("runs now: see coterie job history {}", id)
                  : "is skipped, because its previous run has not finished");
}

int job_cancel(const common& c, const std::string& id, bool abandons) {
  if (abandons) return abandon(c, id);
  const auto n = ask(c, id, machine::job_order::cancel);
  return say(c, id, "cancelled", n,
             n == 0   ? "has no run to cancel"
             : n == 1 ? "is asked to stop its run"
                      : fmt::format("is asked to stop its {} runs", n));
}

int job_log(const common& c, const std::string& id, const std::string& time) {
  auto node = c.connect();
  const auto runs = node.ask(wire::job_history{id, 1'000}, c.patience()).runs;
  const auto wanted = time.empty() ? std::nullopt : parse_rfc3339(time);
  if (!time.empty() && !wanted)
    throw command_error(
        wrong_usage,
        fmt::format("--run {}: expected a time such as 2026-11-21T02:30:00Z, as shown by 'coterie job history --json'",
                    time));
  const auto run = std::ranges::find_if(runs, [&](const wire::run_out& r) {
    return wanted ? r.run.scheduled == *wanted && r.run.fence != 0 : r.run.what.has_value() && r.run.fence != 0;
  });
  if (run == runs.end())
    throw command_error(failed, fmt::format("{} has no such run: see coterie job history {}", id, id), errc::not_found);
  const auto text = node.ask(wire::job_output{id, run->run.number}, c.patience()).text;
  if (c.as_json) {
    print(json{{"id", id}, {"scheduled", rfc3339(run->run.scheduled)}, {"node", or_null(run->node)}, {"output", text}});
    return ok;
  }
  if (text.empty()) complain(why_no_output(*run));
  print_data(text);
  if (!text.empty() && text.back() != '\n') print_text("\n");
  return ok;
}

}  // namespace coterie::command
