package coterie;

import coterie.internal.Json;
import coterie.internal.Log;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * The cluster's job scheduler. Jobs are stored in the cluster, and each run is executed by one
 * runner: a handler that an application has registered with {@link #registerJobRunner}. This class
 * is thread-safe.
 */
public final class Scheduler {
  /** The node has the real limit: its places. */
  private static final int MOST_RUNS = 1000;

  private final Client client;
  private final Calls calls;
  private final Instance instance;
  private final Registry<String> localJobs = new Registry<>();
  private final Map<String, LocalJob.Definition> lastDefinitions =
      Collections.synchronizedMap(new LruMap<>(LocalHistory.MAX_JOBS));
  private final LocalHistory localHistory;
  private final Registry<String> runners = new Registry<>();

  /**
   * The details of one execution of a job, which the job's handler receives.
   *
   * @param fence a fencing token that increases with each attempt
   * @param stop set when the handler must return, because of a cancellation, a shutdown or an
   *     expiring lease
   */
  public record Run(String job, Instant scheduled, int attempt, long fence,
      Map<String, Object> parameters, Signal stop) {
    static Run of(Json j, Signal stop) {
      return new Run(j.text("job"), j.time("scheduled").orElseThrow(), (int) j.number("attempt"),
          j.number("fence"), JobParameters.decode(j.object("params")), stop);
    }
  }

  /**
   * A scheduled job and its state.
   *
   * @param runnable whether a handler for this job is registered on at least one node that is not
   *     in passive mode
   * @param parameters the job's parameters, which are included only if the job was fetched with
   *     {@link Scheduler#getJobDetails}
   */
  public record Job(String id, String runner, String schedule, Optional<Instant> next,
      Optional<Instant> last, Optional<String> lastOutcome, boolean paused, boolean runnable,
      long version, Map<String, Object> parameters) {
    static Job of(Json j) {
      var job = new Job(j.text("id"), j.text("runner"), j.text("schedule"), j.time("next"),
          j.time("last"), j.optionalText("last_outcome"), j.flag("paused"), j.flag("runnable"),
          j.number("version"), JobParameters.decode(j.object("params")));
      return Extensions.attach(job, j, "owner", "instance", "definition");
    }

    /**
     * Returns a copy of the job's whole definition. Scheduling it changes nothing. It is present
     * only in the result of {@link Scheduler#getJobDetails}.
     */
    public Optional<JobConfig> definition() {
      return Optional.of(Extensions.of(this)).filter(fields -> fields.has("definition"))
          .map(fields -> JobConfig.of(fields.object("definition")));
    }

    /** Returns the node of the job's newest active run. No node owns a job between its runs. */
    public Optional<String> owner() {
      return Extensions.of(this).optionalText("owner");
    }

    /** Returns the {@code APPLICATION/INSTANCE} of the newest active run, if a client has it. */
    public Optional<String> instance() {
      return Extensions.instanceOf(this);
    }
  }

  /** One run in a job's history. {@code outcome} is empty while the run is in progress. */
  public record PastRun(Instant scheduled, Optional<Instant> started, Optional<Duration> took,
      Optional<String> outcome, int attempt, long fence, Optional<String> node, String message) {
    static PastRun of(Json j) {
      var run = new PastRun(j.time("scheduled").orElseThrow(), j.time("started"), j.span("took_ms"),
          j.optionalText("outcome"), (int) j.number("attempt"), j.number("fence"),
          j.optionalText("node"), j.text("message"));
      return Extensions.withInstance(run, j);
    }

    /** Returns the {@code APPLICATION/INSTANCE} that executed the run, if a client did. */
    public Optional<String> instance() {
      return Extensions.instanceOf(this);
    }
  }

  Scheduler(Client client, Instance instance) {
    this.instance = instance;
    this.client = client;
    calls = client.calls();
    localHistory = new LocalHistory(client.options().qualifiedName());
  }

  /**
   * Registers {@code runner} as the handler for jobs configured with
   * {@code JobConfig.forJobRunnerKey(key)}. The handler may be called concurrently. Any number of
   * clients may register the same name. Close the returned subscription to unregister it.
   *
   * @throws CoterieException with the code {@code exists} if this client has already registered the
   *     name or, without sessions, if the name is taken on every node known to the client
   */
  public Subscription registerJobRunner(String key, Handler<Run> runner) {
    Objects.requireNonNull(runner);
    return runners.add(key, () -> Worker.start(client, new Request("POST", "work/jobs", key),
        MOST_RUNS, worker -> new Registration(worker, new Registration.Target(false, key)),
        (line, stop) -> runner.handle(Run.of(line.object("run"), stop))));
  }

  /**
   * Runs the handler in this client on the schedule of a {@link JobConfig#local()} configuration,
   * until the subscription is closed or the schedule ends. The job needs no quorum. It has no
   * retries, its fencing token is 0, and its results go to {@link #localHistory}. To replace it,
   * close it and schedule its id again. It then keeps its times unless its schedule has changed.
   *
   * <p>An interval or a single time needs no node. A node computes the times of a cron schedule a
   * day ahead, but at most 3,600 of them. If they run out during an outage, the job pauses and
   * reports that to {@link Coterie.Builder#onError}.
   *
   * <p>A run is skipped while the previous one is in progress or the instance is passive. Runs that
   * were missed during a pause of the JVM are combined into one. A named instance, and one that
   * follows its node, delays the first run until it has learned from a quorum whether it is active,
   * or has started alone with {@link Coterie.Builder#startInBackground}.
   *
   * @throws IllegalArgumentException if {@code config} has more than a schedule and parameters
   * @throws CoterieException with the code {@code exists} if this client already has a local job
   *     with this id
   */
  public Subscription scheduleLocal(String id, JobConfig config, Handler<Run> handler) {
    Objects.requireNonNull(handler);
    var job = LocalJob.Definition.of(id, config, lastDefinitions.get(id));
    instance.registerInBackground();
    var started = localJobs.add(id, () -> Worker.start(client, new Request("POST", "schedule", id),
        1, worker -> new LocalJob(worker, instance.lifecycle(), job, localHistory),
        (line, stop) -> handler.handle(Run.of(line.object("run"), stop))));
    lastDefinitions.put(id, job);
    return started;
  }

  /**
   * Unregisters the job handler that this client registered under the name {@code key}, if any.
   * Jobs that use the handler remain scheduled.
   */
  public void unregisterJobRunner(String key) {
    runners.close(key);
  }

  /**
   * Creates a job, or gives the existing one this definition. Every instance of an application can
   * call this at startup. An update neither skips nor repeats a scheduled run, a paused job stays
   * paused, and the job keeps its next time unless its schedule has changed. Returns false if an
   * identical job already existed, or if {@link Coterie.Builder#startInBackground} defers the call.
   */
  public boolean scheduleJob(String id, JobConfig config) {
    return declare(id, putting(id, config));
  }

  /**
   * Creates a job and returns true, or returns false and changes nothing if the id already exists.
   * It also returns false if {@link Coterie.Builder#startInBackground} defers the call.
   */
  public boolean scheduleJobIfAbsent(String id, JobConfig config) {
    return declare(id, putting(id, config).header("If-None-Match", "*"));
  }

  /** Creates a job with a random id and returns that id. */
  public String scheduleJobWithGeneratedId(JobConfig config) {
    var id = UUID.randomUUID().toString();
    define(id, putting(id, config).header("If-None-Match", "*"));
    return id;
  }

  /**
   * Works like {@link #scheduleJob}, except that a job with {@link JobConfig#immediately} runs
   * again if its definition has changed.
   */
  public boolean putJob(String id, JobConfig config) {
    var request = putting(id, config);
    var isImmediate = config.members().containsKey("immediately");
    return declare(id, isImmediate ? request.option("replace", true) : request);
  }

  /**
   * Removes the job and its run history. Does nothing if the job does not exist. A run in progress
   * continues, and counts as the previous run of a new job that has this id.
   */
  public void unscheduleJob(String id) {
    client.startup().awaitDeferred();
    calls.callUnless("not_found", new Request("DELETE", "jobs", id).exactlyOnce());
  }

  /** Returns the job with its parameters and its definition, or empty if it does not exist. */
  public Optional<Job> getJobDetails(String id) {
    return Optional.ofNullable(calls.callUnless("not_found", Request.get("jobs", id)))
        .map(answer -> Job.of(answer.json()));
  }

  /** Returns all jobs, without their parameters. */
  public Stream<Job> jobs() {
    return calls.items(Request.get("jobs"), Job::of);
  }

  /**
   * Returns the jobs that are executed by the runner (job handler) named {@code key}. The results
   * omit the jobs' parameters.
   */
  public Stream<Job> getJobsByJobRunnerKey(String key) {
    return calls.items(Request.get("jobs").option("runner", key), Job::of);
  }

  /**
   * Pauses the job, so that its scheduled runs are skipped until {@link #resume} is called.
   *
   * @throws CoterieException with the code {@code not_found} if the job does not exist
   */
  public void pause(String id) {
    client.startup().awaitDeferred();
    calls.call(new Request("PATCH", "jobs", id).json(Map.of("paused", true)).exactlyOnce());
  }

  /**
   * Resumes a paused job.
   *
   * @throws CoterieException with the code {@code not_found} if the job does not exist
   */
  public void resume(String id) {
    client.startup().awaitDeferred();
    calls.call(new Request("PATCH", "jobs", id).json(Map.of("paused", false)).exactlyOnce());
  }

  /**
   * Triggers one extra run of the job, without waiting for it.
   *
   * @throws CoterieException with the code {@code not_found} if the job does not exist
   */
  public void runNow(String id) {
    client.startup().awaitDeferred();
    calls.call(new Request("POST", "runs", id).exactlyOnce());
  }

  /**
   * Asks the job's current runs to stop, and returns how many runs were affected. A run stays
   * active until its handler returns, even if its job was removed.
   */
  public int cancelRuns(String id) {
    client.startup().awaitDeferred();
    return (int) calls.json(new Request("DELETE", "runs", id).exactlyOnce()).number("count");
  }

  /**
   * Works like {@link #cancelRuns}, but records the runs as {@code aborted} immediately. Use it for
   * a handler that hangs: later runs can then overlap with that handler.
   */
  public int abandonRuns(String id) {
    client.startup().awaitDeferred();
    var request = new Request("DELETE", "runs", id).option("abandon", true);
    return (int) calls.json(request.exactlyOnce()).number("count");
  }

  /** Returns up to {@code limit} of the job's runs, newest first. */
  public List<PastRun> history(String id, int limit) {
    return calls.json(Request.get("runs", id).option("limit", limit))
        .objects("items", PastRun::of);
  }

  /**
   * Returns up to {@code limit} finished or skipped runs of one of this client's local jobs, newest
   * first. The client keeps 100 runs for each of the 1,000 most recently used ids, also after a job
   * has ended.
   */
  public List<PastRun> localHistory(String id, int limit) {
    return localHistory.list(id, limit);
  }

  /** Returns the output of the job's latest finished run, or empty if there is no such run. */
  public Optional<byte[]> output(String id) {
    return readOutput(Request.get("output", id));
  }

  /** Returns the output of the job's run with this fencing token, or empty if it is unknown. */
  public Optional<byte[]> output(String id, long fence) {
    return readOutput(Request.get("output", id).option("fence", Long.toUnsignedString(fence)));
  }

  private Optional<byte[]> readOutput(Request request) {
    return Optional.ofNullable(calls.callUnless("not_found", request))
        .map(answer -> answer.json().bytes("output"));
  }

  private boolean declare(String id, Request request) {
    return !client.startup().defers(definitionOf(id), request) && define(id, request);
  }

  /** Sends a job's definition, and returns whether it has changed the job. */
  private boolean define(String id, Request request) {
    var response = calls.callUnless("exists", request);
    if (response == null) {
      return false;
    }
    Log.nodeWarning(definitionOf(id), response.json());
    return response.json().flag("changed");
  }

  private static String definitionOf(String id) {
    return "the definition of job " + id;
  }

  private static Request putting(String id, JobConfig config) {
    return new Request("PUT", "jobs", id).json(config.members()).exactlyOnce();
  }
}
