package coterie;

import coterie.internal.Json;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The status of one node, and the state of the cluster as that node sees it. {@code details}
 * contains the complete JSON response.
 */
public record Status(String cluster, String node, String state, boolean ready, boolean quorum,
    Optional<String> leader, List<String> warnings, String version, Map<String, Object> details) {
  /** The severity of a health condition, in ascending order. */
  public enum Severity {
    /** The state is often intended or brief. */
    NOTICE,
    /** Something needs an operator. */
    WARNING,
    /** Data is at risk, or the node cannot write. */
    CRITICAL
  }

  /**
   * A problem of the cluster, or of some of its nodes, queues or jobs. Match on the stable
   * {@code code}, because {@code summary} and {@code remedy} are texts for people.
   * {@code subjectType} is "cluster", "node", "application", "queue", "job" or "token".
   * {@code subjects} has the first 50 of {@code count} names.
   */
  public record HealthCondition(String code, Severity severity, String subjectType,
      List<String> subjects, long count, String summary, String remedy) { }

  /** Returns the health conditions, with the most severe first. */
  public List<HealthCondition> conditions() {
    return Json.of(details).objects("conditions", one -> new HealthCondition(one.text("code"),
        Member.constant(Severity.values(), one.text("severity"), Severity.WARNING),
        one.text("subject_type"), one.texts("subjects"), one.number("count"), one.text("summary"),
        one.text("remedy")));
  }

  static Status of(Json j) {
    return new Status(j.text("cluster"), j.text("node"), j.text("state"), j.flag("ready"),
        j.flag("quorum"), j.optionalText("leader"),
        j.list("warnings").stream().map(String::valueOf).toList(), j.text("version"), j.asMap());
  }
}
