package coterie;

import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;

/**
 * A job's runner, schedule and options. Specify one of {@link #cron}, {@link #every} and
 * {@link #at}, or use {@link #after} alone. This builder is not thread-safe.
 */
public final class JobConfig {
  private final Map<String, Object> members = new HashMap<>();

  /** How to handle scheduled times missed during an outage: run the newest, none, or all. */
  public enum Misfire { FIRE_ONCE, SKIP, FIRE_ALL }

  /** What to do if a run is due while the previous run is still in progress. */
  public enum Overlap { SKIP, ALLOW, QUEUE_ONE, CANCEL_RUNNING }

  /** How to handle a local time that is skipped when daylight saving time starts. */
  public enum DstGap { SHIFT, SKIP, AT_TRANSITION }

  /** How to handle a local time that occurs twice when daylight saving time ends. */
  public enum DstOverlap { AUTOMATIC, FIRST, BOTH }

  private JobConfig() { }

  /** Creates the configuration of a job that the named runner executes. */
  public static JobConfig forJobRunnerKey(String runner) {
    return new JobConfig().with("runner", runner);
  }

  /** Sets a Quartz cron schedule (seconds first). It uses UTC unless {@link #zone} is set. */
  public JobConfig cron(String expression) {
    return with("cron", expression);
  }

  /** Sets the time zone of the cron schedule, e.g. {@code Europe/Berlin}. */
  public JobConfig zone(String name) {
    return with("zone", name);
  }

  /** Sets how the cron schedule handles daylight saving time transitions. */
  public JobConfig dst(DstGap gap, DstOverlap overlap) {
    return with("dst_gap", gap).with("dst_overlap", overlap);
  }

  /** Runs the job repeatedly at this interval. */
  public JobConfig every(Duration interval) {
    return with("every_ms", interval);
  }

  /** Runs the job once, at this time. */
  public JobConfig at(Instant time) {
    return with("at", time);
  }

  /** Schedules no runs before this time. */
  public JobConfig begin(Instant time) {
    return with("begin", time);
  }

  /** Schedules no runs after this time. */
  public JobConfig end(Instant time) {
    return with("end", time);
  }

  /** Runs this job after each successful run of the job with the given id. */
  public JobConfig after(String job) {
    return with("after", job);
  }

  /** Names a runner to call when a run has failed and will not be retried. */
  public JobConfig onFailure(String runner) {
    return with("on_failure", runner);
  }

  /**
   * Sets the parameters passed to each run: strings, numbers, booleans, or lists of these. The
   * runner receives numbers as {@code Long} or {@code Double}.
   */
  public JobConfig withParameters(Map<String, ?> parameters) {
    return with("params", Map.copyOf(parameters));
  }

  /** Sets the policy for missed runs. Those older than {@code catchUp} are always skipped. */
  public JobConfig onMisfire(Misfire what, Duration catchUp) {
    return with("on_misfire", what).with("catch_up_ms", catchUp);
  }

  /** Sets the policy for a run that is due during the previous run. The default is to skip it. */
  public JobConfig onOverlap(Overlap what) {
    return with("on_overlap", what);
  }

  /** Starts a run again if it was interrupted by a crash or shutdown. */
  public JobConfig rerunIfLost() {
    return with("rerun_if_lost", true);
  }

  /** Sets the maximum start delay, used to spread out jobs that are due at the same time. */
  public JobConfig jitter(Duration most) {
    return with("jitter_ms", most);
  }

  /**
   * Retries a failed run up to {@code count} times. The backoff starts at {@code pause} and doubles
   * each time.
   */
  public JobConfig retries(int count, Duration pause) {
    return with("retries", count).with("retry_pause_ms", pause);
  }

  /** Sets how long a job with no future runs is retained. The default is seven days. */
  public JobConfig keep(Duration span) {
    return with("keep_ms", span);
  }

  /** Restricts the job to nodes that have these tags. */
  public JobConfig tags(Map<String, String> tags) {
    return with("tags", Map.copyOf(tags));
  }

  Map<String, Object> members() {
    return members;
  }

  private JobConfig with(String name, Object value) {
    members.put(name, value instanceof Enum<?> word ? word.name().toLowerCase(Locale.ROOT) : value);
    return this;
  }
}
