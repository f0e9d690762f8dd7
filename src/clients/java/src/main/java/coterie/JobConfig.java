package coterie;

import coterie.internal.Json;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;

/**
 * Defines when a job runs and which runner (a named handler) executes it. Set the schedule with one
 * of {@link #cron}, {@link #every}, {@link #at} and {@link #immediately}. A job that is triggered
 * by another job ({@link #after}) needs no schedule. This builder is not thread-safe.
 */
public final class JobConfig {
  private final Map<String, Object> members = new HashMap<>();
  private Map<String, Object> parameters = new HashMap<>();

  /**
   * What to do with job runs that were missed during an outage. {@code FIRE_ONCE} executes only the
   * most recent one, {@code SKIP} executes none, and {@code FIRE_ALL} executes up to 1,000, oldest
   * first.
   */
  public enum Misfire { FIRE_ONCE, SKIP, FIRE_ALL }

  /** What to do if a run is due while the previous run is still in progress. */
  public enum Overlap { SKIP, ALLOW, QUEUE_ONE, CANCEL_RUNNING }

  /**
   * What a cron job does if its scheduled time does not exist because the clocks go forward for
   * daylight saving time. By default, the run shifts with the clocks, e.g. from 02:30 to 03:30.
   */
  public enum DstGap { SHIFT, SKIP, AT_TRANSITION }

  /**
   * Whether a cron job runs once or twice if its scheduled time occurs twice because the clocks go
   * back at the end of daylight saving time. In automatic mode, it runs twice only if the cron
   * second, minute or hour field contains a wildcard, range or step.
   */
  public enum DstOverlap { AUTOMATIC, FIRST, BOTH }

  private JobConfig() { }

  /**
   * Creates a job configuration. {@code runner} is the name of the handler that will execute the
   * job, as registered with {@link Scheduler#registerJobRunner}.
   */
  public static JobConfig forJobRunnerKey(String runner) {
    return new JobConfig().with("runner", Objects.requireNonNull(runner, "runner"));
  }

  /** Creates a configuration for {@link Scheduler#scheduleLocal}, which needs no runner. */
  public static JobConfig local() {
    return new JobConfig();
  }

  /**
   * Schedules the job with a Quartz cron expression, whose first field is the second, or with an
   * unambiguous five-field expression. Times are in UTC unless {@link #zone} is set. Write weekdays
   * as names. Beside {@code ?}, 1 is Sunday, unlike in Spring, and the client logs a warning.
   */
  public JobConfig cron(String expression) {
    return with("cron", expression);
  }

  /** Sets the time zone of the cron schedule, e.g. {@code Europe/Berlin}. */
  public JobConfig zone(String name) {
    return with("zone", name);
  }

  /**
   * Sets how the cron schedule handles daylight saving time. {@code dstGap} applies to times that
   * are skipped when the clocks go forward, and {@code dstOverlap} to times that occur twice when
   * they go back.
   */
  public JobConfig dst(DstGap dstGap, DstOverlap dstOverlap) {
    return with("dst_gap", dstGap).with("dst_overlap", dstOverlap);
  }

  /** Skips these dates, e.g. {@code 2026-12-24}, or {@code 12-24} for every year. */
  public JobConfig except(String... dates) {
    return with("except", List.of(dates));
  }

  /** Runs the job repeatedly at this interval. */
  public JobConfig every(Duration interval) {
    return with("every_ms", interval);
  }

  /** Runs the job once, at this time. */
  public JobConfig at(Instant time) {
    return with("at", time);
  }

  /**
   * Runs the job once, as soon as it is created. A later {@link Scheduler#scheduleJob} changes its
   * options without running it again.
   */
  public JobConfig immediately() {
    return with("immediately", true);
  }

  /** Sets the start of the job's schedule. No runs are scheduled before this time. */
  public JobConfig begin(Instant time) {
    return with("begin", time);
  }

  /** Sets the end of the job's schedule. No runs are scheduled at or after this time. */
  public JobConfig end(Instant time) {
    return with("end", time);
  }

  /** Runs this job after each successful run of the job with the given id. */
  public JobConfig after(String job) {
    return with("after", job);
  }

  /**
   * Names the handler to call when a run has failed and will not be retried. Register the handler
   * with {@link Scheduler#registerJobRunner}.
   */
  public JobConfig onFailure(String runner) {
    return with("on_failure", runner);
  }

  /**
   * Replaces the parameters passed to each run: strings, numbers, booleans, and lists and maps of
   * these, nested up to 32 levels deep. A map's keys become strings, and lose their order. The
   * job's handler receives numbers as {@code Long} or {@code Double}, a {@code Duration} as a
   * {@code Long} of milliseconds, and an {@code Instant} as an ISO 8601 string. The
   * {@code withParameter} methods accept only types that arrive unchanged.
   *
   * <p>Runners in other languages receive a map or a nested list as JSON text. The additional
   * parameter {@code coterie.json} lists the names of those parameters.
   *
   * @throws IllegalArgumentException if a value is null, has another type, or is a number that
   *     would arrive as another value, such as a {@code BigDecimal} with too many digits
   */
  public JobConfig withParameters(Map<String, ?> values) {
    var checked = new HashMap<String, Object>();
    values.forEach((name, value) -> checked.put(name, JobParameters.checked(name, value)));
    parameters = checked;
    return with("params", JobParameters.encode(parameters));
  }

  /** Adds a parameter that the job's handler receives as a {@code String}. */
  public JobConfig withParameter(String name, String value) {
    return addParameter(name, value);
  }

  /** Adds a parameter that the job's handler receives as a {@code Long}. */
  public JobConfig withParameter(String name, long value) {
    return addParameter(name, value);
  }

  /** Adds a finite number that the job's handler receives as a {@code Double}. */
  public JobConfig withParameter(String name, double value) {
    return addParameter(name, value);
  }

  /** Adds a parameter that the job's handler receives as a {@code Boolean}. */
  public JobConfig withParameter(String name, boolean value) {
    return addParameter(name, value);
  }

  /** Adds a parameter that the job's handler receives as a {@code List<String>}. */
  public JobConfig withParameter(String name, String[] values) {
    return addParameter(name, List.of(values));
  }

  /** Adds a parameter that the job's handler receives as a {@code List<Long>}. */
  public JobConfig withParameter(String name, long[] values) {
    return addParameter(name, Arrays.stream(values).boxed().toList());
  }

  /** Adds finite numbers that the job's handler receives as a {@code List<Double>}. */
  public JobConfig withParameter(String name, double[] values) {
    return addParameter(name, Arrays.stream(values).boxed().toList());
  }

  /** Adds a parameter that the job's handler receives as a {@code List<Boolean>}. */
  public JobConfig withParameter(String name, boolean[] values) {
    return addParameter(name, IntStream.range(0, values.length).mapToObj(i -> values[i]).toList());
  }

  /**
   * Sets what happens to runs that were missed, e.g. during an outage. The run of a recurring job
   * is skipped if it is over an hour late, whereas a one-time job has no such limit.
   */
  public JobConfig onMisfire(Misfire misfire) {
    return with("on_misfire", misfire);
  }

  /**
   * Sets what happens to runs that were missed, e.g. during an outage. A run that is overdue by
   * more than {@code catchUp} is always skipped.
   */
  public JobConfig onMisfire(Misfire misfire, Duration catchUp) {
    return with("on_misfire", misfire).with("catch_up_ms", catchUp);
  }

  /**
   * Sets what happens if a run becomes due while the previous run is still in progress. By default,
   * the new run is skipped.
   */
  public JobConfig onOverlap(Overlap overlap) {
    return with("on_overlap", overlap);
  }

  /**
   * Makes the scheduler restart any run of this job that was interrupted by a crash or shutdown.
   */
  public JobConfig rerunIfLost() {
    return with("rerun_if_lost", true);
  }

  /**
   * Delays the job's runs by up to this duration, so that jobs with the same schedule do not all
   * start at once.
   */
  public JobConfig jitter(Duration maxDelay) {
    return with("jitter_ms", maxDelay);
  }

  /**
   * Retries a failed run up to {@code count} times. The delay starts at {@code retryBackoff} and
   * doubles each time.
   */
  public JobConfig retries(int count, Duration retryBackoff) {
    return with("retries", count).with("retry_pause_ms", retryBackoff);
  }

  /**
   * Sets how long the cluster keeps the job once it has no more runs scheduled. The default is
   * seven days.
   */
  public JobConfig keep(Duration span) {
    return with("keep_ms", span);
  }

  /** Restricts the job to nodes or instances that have these tags. */
  public JobConfig tags(Map<String, String> tags) {
    return with("tags", Map.copyOf(tags));
  }

  /** Returns the options that are set, with the names and units that the HTTP API uses. */
  public Map<String, Object> toMap() {
    return Json.parse(Json.write(members).getBytes(StandardCharsets.UTF_8)).asMap();
  }

  static JobConfig of(Json definition) {
    var config = new JobConfig();
    config.members.putAll(definition.asMap());
    config.parameters.putAll(JobParameters.decode(definition.object("params")));
    return config;
  }

  Map<String, Object> members() {
    return members;
  }

  private JobConfig addParameter(String name, Object value) {
    parameters.put(name, JobParameters.checked(name, value));
    return with("params", JobParameters.encode(parameters));
  }

  private JobConfig with(String name, Object value) {
    members.put(name, value instanceof Enum<?> word ? word.name().toLowerCase(Locale.ROOT) : value);
    return this;
  }
}
