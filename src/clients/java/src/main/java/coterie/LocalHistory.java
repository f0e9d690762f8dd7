package coterie;

import coterie.internal.Json;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The most recent runs of a client's local jobs. This class is thread-safe. */
final class LocalHistory {
  static final int MAX_JOBS = 1000;
  private static final int MAX_RUNS = 100;
  private static final int MAX_MESSAGE_BYTES = 255;

  private final String instance;
  private final Map<String, Deque<Json>> jobs = new LruMap<>(MAX_JOBS);

  LocalHistory(String instance) {
    this.instance = instance;
  }

  void addSkipped(String job, Instant scheduled) {
    add(job, scheduled, Map.of("outcome", "skipped"));
  }

  void addFinished(String job, Instant scheduled, Duration took, Result result) {
    var outcome = result.is("done") ? "success"
        : result.is("lost") || result.is("requeue") ? "lost" : "failed";
    add(job, scheduled, Map.of("outcome", outcome, "started", Instant.now().minus(took),
        "took_ms", took.toMillis(), "message", Utf8.cut(result.message(), MAX_MESSAGE_BYTES)));
  }

  synchronized List<Scheduler.PastRun> list(String job, int limit) {
    return jobs.getOrDefault(job, new ArrayDeque<>()).stream().limit(limit)
        .map(Scheduler.PastRun::of).toList();
  }

  private synchronized void add(String job, Instant scheduled, Map<String, Object> outcome) {
    var fields = new HashMap<>(outcome);
    fields.putAll(Map.of("scheduled", scheduled, "attempt", 1, "instance", instance));
    var runs = jobs.computeIfAbsent(job, first -> new ArrayDeque<>());
    runs.addFirst(Json.of(fields));
    if (runs.size() > MAX_RUNS) {
      runs.removeLast();
    }
  }
}
