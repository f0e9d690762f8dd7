package coterie;

import coterie.internal.Json;
import coterie.internal.Request;
import coterie.internal.Transport;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * The cluster's job scheduler. Jobs are stored in the cluster, and each run is executed by one
 * registered runner. This class is thread-safe.
 */
public final class Scheduler {
  /** The node has the real limit: its places. */
  private static final int MOST_RUNS = 1000;

  private final Client client;
  private final Transport transport;
  private final Registry<String> runners = new Registry<>();

  /**
   * A job run to execute now.
   *
   * @param fence a fencing token that increases with each attempt
   * @param stop set when the handler must return, because of a cancellation, a shutdown or an
   *     expiring lease
   */
  public record Run(String job, Instant scheduled, int attempt, long fence,
      Map<String, Object> parameters, Signal stop) { }

  /**
   * A scheduled job and its state.
   *
   * @param runnable whether the job's runner is registered on an active node
   * @param parameters filled in only by {@link Scheduler#getJobDetails}
   */
  public record Job(String id, String runner, String schedule, Optional<Instant> next,
      Optional<Instant> last, Optional<String> lastOutcome, boolean paused, boolean runnable,
      long version, Map<String, Object> parameters) {
    static Job of(Json j) {
      return new Job(j.text("id"), j.text("runner"), j.text("schedule"), j.time("next"),
          j.time("last"), j.optionalText("last_outcome"), j.flag("paused"), j.flag("runnable"),
          j.number("version"), j.object("params").asMap());
    }
  }

  /** One run in a job's history. {@code outcome} is empty while the run is in progress. */
  public record PastRun(Instant scheduled, Optional<Instant> started, Optional<Duration> took,
      Optional<String> outcome, int attempt, long fence, Optional<String> node, String message) {
    static PastRun of(Json j) {
      return new PastRun(j.time("scheduled").orElseThrow(), j.time("started"), j.span("took_ms"),
          j.optionalText("outcome"), (int) j.number("attempt"), j.number("fence"),
          j.optionalText("node"), j.text("message"));
    }
  }

  Scheduler(Client client) {
    this.client = client;
    transport = client.transport();
  }

  /**
   * Registers a job runner under the name {@code key} on one node, and returns its subscription.
   * The handler may be called concurrently. Each node accepts one runner per name.
   *
   * @throws CoterieException with the code {@code exists} if this client, or every node known to
   *     it, already has a runner with this name
   */
  public Subscription registerJobRunner(String key, Handler<Run> runner) {
    Objects.requireNonNull(runner);
    return runners.add(key, () -> Worker.start(client, null, new Request("POST", "work/jobs", key),
        MOST_RUNS, (line, stop) -> {
          var j = line.object("run");
          return runner.handle(new Run(j.text("job"), j.time("scheduled").orElseThrow(),
              (int) j.number("attempt"), j.number("fence"), j.object("params").asMap(), stop));
        }));
  }

  /** Closes the runner's subscription, if it is registered. Its jobs remain scheduled. */
  public void unregisterJobRunner(String key) {
    runners.close(key);
  }

  /**
   * Creates a job and returns true, or returns false and changes nothing if the id already exists.
   * Every instance of an application can therefore call this at startup.
   */
  public boolean scheduleJob(String id, JobConfig config) {
    var answer = transport.callUnless("exists", putting(id, config).header("If-None-Match", "*"));
    return answer != null && answer.json().flag("changed");
  }

  /** Creates a job with a random id and returns that id. */
  public String scheduleJobWithGeneratedId(JobConfig config) {
    var id = UUID.randomUUID().toString();
    scheduleJob(id, config);
    return id;
  }

  /**
   * Creates or replaces a job, without skipping or duplicating a scheduled run. Returns false if an
   * identical job already existed.
   */
  public boolean putJob(String id, JobConfig config) {
    return transport.json(putting(id, config)).flag("changed");
  }

  /** Removes the job and its run history. Does nothing if the job does not exist. */
  public void unscheduleJob(String id) {
    transport.callUnless("not_found", new Request("DELETE", "jobs", id));
  }

  /** Returns the job with its parameters, or empty if it does not exist. */
  public Optional<Job> getJobDetails(String id) {
    return Optional.ofNullable(transport.callUnless("not_found", Request.get("jobs", id)))
        .map(answer -> Job.of(answer.json()));
  }

  /** Returns all jobs, without their parameters. */
  public Stream<Job> jobs() {
    return transport.items(Request.get("jobs"), Job::of);
  }

  /** Returns the jobs that use the named runner, without their parameters. */
  public Stream<Job> getJobsByJobRunnerKey(String key) {
    return transport.items(Request.get("jobs").option("runner", key), Job::of);
  }

  /**
   * Skips the job's scheduled runs until {@link #resume} is called.
   *
   * @throws CoterieException with the code {@code not_found} if the job does not exist
   */
  public void pause(String id) {
    transport.call(new Request("PATCH", "jobs", id).json(Map.of("paused", true)));
  }

  /**
   * Resumes a paused job.
   *
   * @throws CoterieException with the code {@code not_found} if the job does not exist
   */
  public void resume(String id) {
    transport.call(new Request("PATCH", "jobs", id).json(Map.of("paused", false)));
  }

  /**
   * Triggers one extra run of the job, without waiting for it.
   *
   * @throws CoterieException with the code {@code not_found} if the job does not exist
   */
  public void runNow(String id) {
    transport.call(new Request("POST", "runs", id));
  }

  /** Asks the job's current runs to stop, and returns how many runs were affected. */
  public int cancelRuns(String id) {
    return (int) transport.json(new Request("DELETE", "runs", id)).number("count");
  }

  /** Returns up to {@code limit} of the job's runs, newest first. */
  public List<PastRun> history(String id, int limit) {
    return transport.json(Request.get("runs", id).option("limit", limit))
        .objects("items", PastRun::of);
  }

  private static Request putting(String id, JobConfig config) {
    return new Request("PUT", "jobs", id).json(config.members());
  }
}
