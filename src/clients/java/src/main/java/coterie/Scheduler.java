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

/** Jobs stay in the cluster until they are removed. Each time of one is run by one runner. */
public final class Scheduler {
  /** The node has the real limit: its places. */
  private static final int MOST_RUNS = 1000;

  private final Client client;
  private final Transport transport;
  private final Registry<String> runners = new Registry<>();

  /** A run to do now. Stop is set when it is cancelled, or may be given to another: end then. */
  public record Run(String job, Instant scheduled, int attempt, long fence,
      Map<String, Object> parameters, Signal stop) { }

  /** Only a job that was asked for by its id has its parameters. */
  public record Job(String id, String runner, String schedule, Optional<Instant> next,
      Optional<Instant> last, Optional<String> lastOutcome, boolean paused, boolean runnable,
      long version, Map<String, Object> parameters) {
    static Job of(Json j) {
      return new Job(j.text("id"), j.text("runner"), j.text("schedule"), j.time("next"),
          j.time("last"), j.optionalText("last_outcome"), j.flag("paused"), j.flag("runnable"),
          j.number("version"), j.object("params").asMap());
    }
  }

  /** A line of a job's history. It has no outcome while it runs. */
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
   * Returns when a node has the runner. A node has one runner of a key: this fails with
   * {@code exists} when all of the client's nodes have one, or this client has.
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

  /** As closing its subscription. Its jobs stay. */
  public void unregisterJobRunner(String key) {
    runners.close(key);
  }

  /** False when there is a job with that id: it stays as it is. So all may do this at first. */
  public boolean scheduleJob(String id, JobConfig config) {
    var answer = transport.callUnless("exists", putting(id, config).header("If-None-Match", "*"));
    return answer != null && answer.json().flag("changed");
  }

  /** Gives the id. */
  public String scheduleJobWithGeneratedId(JobConfig config) {
    var id = UUID.randomUUID().toString();
    scheduleJob(id, config);
    return id;
  }

  /** Adds or replaces it, and no time is missed or doubled. False when it was there like that. */
  public boolean putJob(String id, JobConfig config) {
    return transport.json(putting(id, config)).flag("changed");
  }

  /** With its history. Nothing happens when there is none. */
  public void unscheduleJob(String id) {
    transport.callUnless("not_found", new Request("DELETE", "jobs", id));
  }

  public Optional<Job> getJobDetails(String id) {
    return Optional.ofNullable(transport.callUnless("not_found", Request.get("jobs", id)))
        .map(answer -> Job.of(answer.json()));
  }

  public Stream<Job> jobs() {
    return transport.items(Request.get("jobs"), Job::of);
  }

  public Stream<Job> getJobsByJobRunnerKey(String key) {
    return transport.items(Request.get("jobs").option("runner", key), Job::of);
  }

  public void pause(String id) {
    transport.call(new Request("PATCH", "jobs", id).json(Map.of("paused", true)));
  }

  public void resume(String id) {
    transport.call(new Request("PATCH", "jobs", id).json(Map.of("paused", false)));
  }

  /** Does not wait for the run. */
  public void runNow(String id) {
    transport.call(new Request("POST", "runs", id));
  }

  /** Asks its runs to stop, and says how many there are. */
  public int cancelRuns(String id) {
    return (int) transport.json(new Request("DELETE", "runs", id)).number("count");
  }

  /** The newest first. */
  public List<PastRun> history(String id, int limit) {
    return transport.json(Request.get("runs", id).option("limit", limit))
        .objects("items", PastRun::of);
  }

  private static Request putting(String id, JobConfig config) {
    return new Request("PUT", "jobs", id).json(config.members());
  }
}
