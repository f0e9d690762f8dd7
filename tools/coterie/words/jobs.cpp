// The commands and options for `coterie job`.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class job_words : word_group {
 public:
  explicit job_words(grammar& g) : word_group(g) { jobs(); }

 private:
  void add_zone(CLI::App* to, cron_options& o) {
    to->add_option("--zone", o.zone, "time zone of the expression, as Europe/Berlin")->capture_default_str();
    to->add_option("--dst-gap", o.gap,
                   "a time that the clocks leave out in spring: comes as much later, not at all, or at once")
        ->check(CLI::IsMember({"shift", "skip", "at_transition"}))
        ->capture_default_str();
    to->add_option("--dst-overlap", o.overlap,
                   "a time that comes twice in autumn; automatic: twice if it repeats during the day")
        ->check(CLI::IsMember({"automatic", "first", "both"}))
        ->capture_default_str();
  }

  void jobs() {
    auto* g = add_group("job", "jobs of the cluster");
    auto* a = add(g, "add", "make a job", [this] { return job_add(c, job_); });
    a->add_option("ID", job_.id)->required();
    a->add_option("--cron", job_.cron.expression, "'second minute hour day-of-month month day-of-week [year]'");
    a->add_option("--every", job_.every, "an interval, as 10m");
    a->add_option("--at", job_.at, "one time, as 2026-11-21T02:30:00Z");
    a->add_option("--after", job_.after, "after each success of that job")->type_name("JOB")->check(not_empty());
    a->add_option("--runner", job_.runner, "what runs it")->required();
    add_zone(a, job_.cron);
    a->add_option("--param", job_.params, "k=v for the runner; any number of times")->allow_extra_args(false);
    a->add_option("--misfire", job_.misfire, "missed times")
        ->check(CLI::IsMember({"fire_once", "skip", "fire_all"}))
        ->capture_default_str();
    a->add_option("--overlap", job_.overlap, "a time while the run before goes on")
        ->check(CLI::IsMember({"skip", "allow", "queue_one", "cancel_running"}))
        ->capture_default_str();
    a->add_flag("--replace", job_.replace, "when there is a job of this id");
    a->add_flag("--rerun-if-lost", job_.rerun_if_lost, "start a run again whose node died");
    a->add_option("--retries", job_.retries, "start a run again that failed: so often")->check(CLI::Range(0, 99));
    a->add_option("--on-failure", job_.on_failure, "a runner that is told when a run has failed for good")
        ->type_name("RUNNER")
        ->check(not_empty());
    a->add_option("--tag", job_.tags, "k=v: only nodes with that tag run it; any number of times")
        ->allow_extra_args(false);
    a->add_option("--keep", job_.keep, "how long it stays when it never runs again [7d]");
    a->add_option("--retry-pause", job_.retry_pause, "before the first retry; then twice as long each time [30s]");
    a->add_option("--jitter", job_.jitter, "begin up to so much later, each job by a share of its own");
    a->add_option("--begin", job_.begin, "no time before it: a date, or a time as for --at");
    a->add_option("--end", job_.end, "no time from then on");
    a->add_option("--except", job_.except, "no run on that day, as 2026-12-24, or 12-24 for each year")
        ->delimiter(',')
        ->allow_extra_args(false);
    a->add_flag("--local", job_.local, "on this node alone, until it ends or its runner goes");
    a->footer("Example: coterie job add backup --cron '0 30 2 * * ?' --runner backup --param target=/srv");
    add_stale(add(g, "list", "all jobs", [this] { return job_list(c, "", stale_); }));
    auto* s = add(g, "show", "one job", [this] { return job_list(c, name_, stale_); });
    s->add_option("ID", name_)->required();
    add_stale(s);
    add(g, "remove", "end a job for good", [this] { return job_remove(c, name_); })
        ->add_option("ID", name_)
        ->required();
    job_orders(g);
    auto* h =
        add(g, "history", "runs of a job, the newest first", [this] { return job_history(c, name_, max_, stale_); });
    h->add_option("ID", name_)->required();
    add_stale(h);
    h->add_option("--max", max_, "so many")->check(CLI::Range(1, 1000))->capture_default_str();
    auto* n = add(g, "next", "the next times of a cron expression; asks no node",
                  [this] { return job_next(c, job_.cron, count_); });
    n->add_option("EXPR", job_.cron.expression)->required();
    add_zone(n, job_.cron);
    n->add_option("--count", count_, "so many")->check(CLI::Range(1, 100'000))->capture_default_str();
    auto* i = add(g, "import", "make jobs of a crontab, and show the runners that nodes need for them",
                  [this] { return job_import(c, import_); });
    i->add_option("CRONTAB", import_.file, "the file, or - for standard input")->required();
    i->add_flag("--system", import_.of_system, "its lines name users; known of /etc/crontab and files of /etc/cron.d");
    i->add_option("--runner", import_.runner, "what runs the jobs; of a system's crontab NAME-USER")
        ->type_name("NAME")
        ->capture_default_str();
    i->add_option("--zone", import_.zone, "time zone of lines without CRON_TZ above them [this machine's]");
    i->add_flag("--replace", import_.replace, "when there are jobs of these ids with other settings");
    i->add_flag("--dry-run", import_.dry_run, "show the jobs and add none; asks no node");
    i->add_flag("--skip-problems", import_.skip_problems,
                "add the others when there are lines that can't be jobs, instead of none");
    i->footer(
        "Each job runs on one node that has its runner, not on all, and not while it still runs. Importing a file\n"
        "again changes nothing of what is there.\n"
        "Example: crontab -l | coterie job import - --dry-run");
  }

  void job_orders(CLI::App* g) {
    const auto order = [&](const char* name, const char* help, std::function<int()> f) {
      auto* o = add(g, name, help, std::move(f));
      o->add_option("ID", name_)->required();
      return o;
    };
    order("pause", "let its times pass, until it is resumed", [this] { return job_pause(c, name_, true); });
    order("resume", "go on after a pause", [this] { return job_pause(c, name_, false); });
    order("run", "run a job now, beside its schedule", [this] { return job_run_now(c, name_); });
    order("cancel", "ask its runs to stop", [this] { return job_cancel(c, name_); });
    order("log", "what a run printed, by default the last one", [this] {
      return job_log(c, name_, text_);
    })->add_option("--run", text_, "its scheduled time");
  }

  job_add_options job_;
  job_import_options import_;
  std::string name_, text_;
  std::uint32_t max_ = 10;
  unsigned count_ = 5;
};

}  // namespace

void add_job_words(grammar& g) { g.groups.push_back(std::make_shared<job_words>(g)); }

}  // namespace coterie::command
