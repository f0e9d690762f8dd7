package coterie;

import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;

/** Who runs a job, and when: by one of cron, every and at, or only after another job. */
public final class JobConfig {
  private final Map<String, Object> members = new HashMap<>();

  /** What happens to times at which the cluster could not run it. */
  public enum Misfire { FIRE_ONCE, SKIP, FIRE_ALL }

  /** What happens when it is due while it runs. */
  public enum Overlap { SKIP, ALLOW, QUEUE_ONE, CANCEL_RUNNING }

  /** What happens to a local time that summer time skips. */
  public enum DstGap { SHIFT, SKIP, AT_TRANSITION }

  /** What happens to a local time that comes twice. */
  public enum DstOverlap { AUTOMATIC, FIRST, BOTH }

  private JobConfig() { }

  public static JobConfig forJobRunnerKey(String runner) {
    return new JobConfig().with("runner", runner);
  }

  /** As Quartz has it, with seconds; in UTC unless a zone is named. */
  public JobConfig cron(String expression) {
    return with("cron", expression);
  }

  /** A name such as Europe/Berlin. */
  public JobConfig zone(String name) {
    return with("zone", name);
  }

  public JobConfig dst(DstGap gap, DstOverlap overlap) {
    return with("dst_gap", gap).with("dst_overlap", overlap);
  }

  public JobConfig every(Duration interval) {
    return with("every_ms", interval);
  }

  /** Once. */
  public JobConfig at(Instant time) {
    return with("at", time);
  }

  /** Not before. */
  public JobConfig begin(Instant time) {
    return with("begin", time);
  }

  /** Not after. */
  public JobConfig end(Instant time) {
    return with("end", time);
  }

  /** After each success of that job. */
  public JobConfig after(String job) {
    return with("after", job);
  }

  /** That runner is called when a run has failed. */
  public JobConfig onFailure(String runner) {
    return with("on_failure", runner);
  }

  /** Texts, numbers, booleans, and lists of these. Numbers come back as Long or Double. */
  public JobConfig withParameters(Map<String, ?> parameters) {
    return with("params", Map.copyOf(parameters));
  }

  /** Times that are older than catchUp are not made up for. */
  public JobConfig onMisfire(Misfire what, Duration catchUp) {
    return with("on_misfire", what).with("catch_up_ms", catchUp);
  }

  public JobConfig onOverlap(Overlap what) {
    return with("on_overlap", what);
  }

  /** A run that was cut off with its node is begun again. */
  public JobConfig rerunIfLost() {
    return with("rerun_if_lost", true);
  }

  public JobConfig jitter(Duration most) {
    return with("jitter_ms", most);
  }

  public JobConfig retries(int count, Duration pause) {
    return with("retries", count).with("retry_pause_ms", pause);
  }

  /** For how long a job that has no next time is kept. */
  public JobConfig keep(Duration span) {
    return with("keep_ms", span);
  }

  /** It runs only at nodes with these tags. */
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
