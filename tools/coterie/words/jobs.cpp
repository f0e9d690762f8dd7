// The commands and options for `coterie job`.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class job_words : word_group {
 public:
  explicit job_words(grammar& g) : word_group(g) { jobs(); }

 private:
  void add_zone(CLI::App* to, cron_options& o) {
    to->add_option("--zone", o.zone, "Evaluate the cron expression in this time zone, e.g. Europe/Berlin")
        ->type_name("ZONE")
        ->capture_default_str();
    to->add_option(
          "--dst-gap", o.gap,
          "Choose what happens to a run whose time is skipped when daylight saving time starts. If clocks jump from "
          "02:00 to 03:00, 'shift' moves a 02:30 run to 03:30, 'at_transition' moves it to 03:00, and 'skip' drops it")
        ->type_name("POLICY")
        ->check(CLI::IsMember({"shift", "skip", "at_transition"}))
        ->capture_default_str();
    to->add_option("--dst-overlap", o.overlap,
                   "Choose whether a job runs once or twice when its time occurs twice at the end of daylight saving "
                   "time. 'automatic' runs it twice only if the cron second, minute or hour field contains *, - or /")
        ->type_name("POLICY")
        ->check(CLI::IsMember({"automatic", "first", "both"}))
        ->capture_default_str();
  }

  void jobs() {
    auto* g = add_group("job", "Schedule and manage cron jobs and one-time jobs");
    auto* a = add(g, "add", "Schedule a job", [this] { return job_add(c, job_); });
    a->add_option("ID", job_.id, "The ID of the job")->required();
    a->add_option("--cron", job_.cron.expression,
                  "Run on a cron schedule: 'minute hour day-of-month month day-of-week', or Quartz's 'second minute "
                  "hour day-of-month month day-of-week [year]'")
        ->type_name("EXPR");
    a->add_option("--every", job_.every, "Run at a fixed interval, e.g. 10m")->type_name("DURATION");
    a->add_option("--at", job_.at, "Run once at this time, e.g. 2026-11-21T02:30:00Z")->type_name("TIME");
    a->add_flag("--immediately", job_.immediately, "Run once, as soon as the job is added");
    a->add_option("--after", job_.after, "Run after each successful run of another job")
        ->type_name("JOB")
        ->check(not_empty());
    a->add_option("--runner", job_.runner,
                  "Name the runner that executes the job: a command defined in a node's configuration file, or a "
                  "function that an application registers")
        ->type_name("NAME")
        ->required();
    add_zone(a, job_.cron);
    a->add_option("--param", job_.params,
                  "Pass a parameter to the command or function that executes the job; can be repeated")
        ->type_name("KEY=VALUE")
        ->allow_extra_args(false);
    a->add_option("--params", job_.typed_params,
                  "Pass parameters as a JSON object, which can also hold floating-point numbers and lists")
        ->type_name("JSON");
    a->add_option("--misfire", job_.misfire,
                  "Choose what happens to runs that were missed, e.g. during an outage: 'fire_once' runs only the "
                  "latest, 'skip' runs none, and 'fire_all' runs them all")
        ->type_name("POLICY")
        ->check(CLI::IsMember({"fire_once", "skip", "fire_all"}))
        ->capture_default_str();
    a->add_option(
         "--catch-up", job_.catch_up,
         "Drop a missed run that would start more than this late [default: 1h, or no limit for a one-time job]")
        ->type_name("DURATION")
        ->check(not_empty());
    a->add_option(
         "--overlap", job_.overlap,
         "Choose what happens if a run is due while the previous one is still running: 'skip' drops the new run "
         "unless it is a one-time job's, 'allow' runs both, 'queue_one' makes the new run wait, and 'cancel_running' "
         "stops the previous run first")
        ->type_name("POLICY")
        ->check(CLI::IsMember({"skip", "allow", "queue_one", "cancel_running"}))
        ->capture_default_str();
    a->add_flag("--replace", job_.replace,
                "Replace an existing job with the same ID, instead of failing if its definition differs");
    a->add_flag("--rerun-if-lost", job_.rerun_if_lost,
                "Run the job again on another node if the node that is running it dies, stops or is drained");
    a->add_option("--retries", job_.retries, "Retry a failed run up to this many times")->check(CLI::Range(0, 99));
    a->add_option("--on-failure", job_.on_failure,
                  "Call this runner (a configured command or registered function) when the job has failed and will not "
                  "be retried")
        ->type_name("RUNNER")
        ->check(not_empty());
    a->add_option("--tag", job_.tags, "Run only on nodes with this tag; can be repeated")
        ->type_name("KEY=VALUE")
        ->allow_extra_args(false);
    a->add_option("--keep", job_.keep, "Keep the job and its history for this long after its final run [default: 7d]")
        ->type_name("DURATION");
    a->add_option("--retry-backoff", job_.retry_pause,
                  "Wait this long before the first retry; the delay doubles with each retry [default: 30s]")
        ->type_name("DURATION");
    a->add_option("--jitter", job_.jitter,
                  "Delay the job's runs by a fixed offset of up to DURATION, so that jobs with the same schedule do "
                  "not all start at once")
        ->type_name("DURATION");
    a->add_option("--begin", job_.begin, "Start the job's schedule at this date or time")->type_name("TIME");
    a->add_option("--end", job_.end, "End the job's schedule at this date or time (exclusive)")->type_name("TIME");
    a->add_option("--except", job_.except, "Skip these days, e.g. 2026-12-24, or 12-24 for every year")
        ->type_name("DATE,...")
        ->delimiter(',')
        ->allow_extra_args(false);
    a->add_flag("--local", job_.local,
                "Schedule the job on this node only, without replicating it. The job is deleted when the node stops or "
                "your application unregisters the function that runs it");
    add_stale(add(g, "list", "List all jobs", [this] { return job_list(c, "", stale_); }));
    auto* s = add(g, "show", "Show a job's state, and the command that defines it",
                  [this] { return job_list(c, name_, stale_); });
    s->add_option("ID", name_, "The ID of the job")->required();
    add_stale(s);
    add(g, "remove", "Remove a job permanently", [this] { return job_remove(c, name_); })
        ->add_option("ID", name_, "The ID of the job")
        ->required();
    job_orders(g);
    auto* h =
        add(g, "history", "List a job's runs, newest first", [this] { return job_history(c, name_, max_, stale_); });
    h->add_option("ID", name_, "The ID of the job")->required();
    add_stale(h);
    h->add_option("--max", max_, "Show at most this many runs")->check(CLI::Range(1, 1000))->capture_default_str();
    auto* n = add(g, "next", "Print the next times that match a cron expression; needs no running node",
                  [this] { return job_next(c, job_.cron, count_); });
    n->add_option("EXPR", job_.cron.expression,
                  "A cron expression: 'minute hour day-of-month month day-of-week', or Quartz's 'second minute hour "
                  "day-of-month month day-of-week [year]'")
        ->required();
    add_zone(n, job_.cron);
    n->add_option("--count", count_, "Set how many upcoming run times to print")
        ->check(CLI::Range(1, 100'000))
        ->capture_default_str();
    auto* i = add(g, "import", "Create jobs from a crontab, and print the configuration that nodes need to run them",
                  [this] { return job_import(c, import_); });
    i->add_option("CRONTAB", import_.file, "The crontab file, or - for standard input")->required();
    i->add_flag("--system", import_.of_system,
                "Read the file as a system crontab, which has a user name on each line; this is automatic for "
                "/etc/crontab and files in /etc/cron.d");
    i->add_option("--runner", import_.runner,
                  "Begin the names of the runners with this text. Each line gets a runner (an entry in a node's "
                  "configuration file) that is named after its user, command and variables")
        ->type_name("NAME")
        ->capture_default_str();
    i->add_option("--zone", import_.zone,
                  "Set the time zone of crontab lines that have no CRON_TZ setting above them [default: this machine's "
                  "time zone]")
        ->type_name("ZONE");
    i->add_option("--id-prefix", import_.id_prefix,
                  "Put this text, e.g. 'shop.', before each job's ID, so that equal lines of different crontabs become "
                  "separate jobs")
        ->type_name("PREFIX");
    i->add_flag("--replace", import_.replace,
                "Replace existing jobs that have the same IDs but different settings. A job that needs a new runner is "
                "replaced only if an active node has that runner");
    i->add_flag("--dry-run", import_.dry_run, "Print the jobs without adding them; needs no running node");
    i->add_flag("--skip-problems", import_.skip_problems,
                "Skip lines that cannot be imported; by default, one such line cancels the whole import");
  }

  void job_orders(CLI::App* g) {
    const auto order = [&](const char* name, const char* help, std::function<int()> f) {
      auto* o = add(g, name, help, std::move(f));
      o->add_option("ID", name_, "The ID of the job")->required();
      return o;
    };
    order("pause", "Pause a job, skipping its scheduled runs until it is resumed",
          [this] { return job_pause(c, name_, true); });
    order("resume", "Resume a paused job", [this] { return job_pause(c, name_, false); });
    order("run", "Run a job now, in addition to its schedule", [this] { return job_run_now(c, name_); });
    order("cancel", "Cancel a job's runs: ask those in progress to stop, and drop those waiting to start",
          [this] { return job_cancel(c, name_, abandons_); })
        ->add_flag("--abandon", abandons_,
                   "Record the active runs as aborted immediately, so that later runs can overlap with a hung handler");
    order("log", "Print the output of a job's run", [this] { return job_log(c, name_, text_); })
        ->add_option("--run", text_, "Select the run that was scheduled for this time [default: the last finished run]")
        ->type_name("TIME");
  }

  job_add_options job_;
  job_import_options import_;
  std::string name_, text_;
  std::uint32_t max_ = 10;
  unsigned count_ = 5;
  bool abandons_ = false;
};

}  // namespace

void add_job_words(grammar& g) {
  g.groups.push_back(std::make_shared<job_words>(g));
  g.add_example("job add", "coterie job add backup --cron '0 30 2 * * ?' --runner backup --param target=/srv");
  g.add_example("job add", "coterie job add sync --every 10m --runner sync --retries 3 --retry-backoff 10s");
  g.add_note("job remove",
             "An active run continues, and counts as the previous run of a new job that has the same ID. 'job cancel' "
             "still reaches it. To update a job, add it again with --replace instead.");
  g.add_example("job history", "coterie job history backup");
  g.add_example("job next", "coterie job next '0 30 2 * * ?' --zone Europe/Berlin");
  g.add_note("job import",
             "Each job runs on only one of the nodes that have its runner, and its runs do not overlap. Importing the "
             "same file again changes nothing. Without --replace, the exit status is 1 if a line's ID belongs to a job "
             "with another definition; the other lines are still imported.");
  g.add_example("job import", "crontab -l | coterie job import - --dry-run");
}

}  // namespace coterie::command
