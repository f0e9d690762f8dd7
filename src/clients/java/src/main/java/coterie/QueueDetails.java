package coterie;

import coterie.internal.Json;
import java.time.Duration;
import java.util.List;

/**
 * A queue's statistics, controls and workers.
 *
 * @param finished the number of entries that are kept for the result TTL
 */
public record QueueDetails(WorkQueue.Info info, long finished, Controls controls,
    List<WorkerInfo> workers) {
  /** The current values of the {@link QueueControls}. Zero means that a control is off. */
  public record Controls(boolean paused, long maxConcurrency, long rateLimit, Duration ratePeriod,
      Duration handlerTimeout, Duration resultTtl) {
    static Controls of(Json j) {
      var controls = new Controls(j.flag("paused"), j.number("max_concurrency"),
          j.number("rate_limit"), Duration.ofMillis(j.number("rate_period_ms")),
          Duration.ofMillis(j.number("handler_timeout_ms")),
          Duration.ofMillis(j.number("result_ttl_ms")));
      return Extensions.attach(controls, j, QueueControls.ON_FAILURE);
    }

    /**
     * Returns the queue that receives the failure notices, or an empty string. It is not a record
     * component, so {@code equals} and {@code toString} ignore it.
     */
    public String onFailure() {
      return Extensions.of(this).text(QueueControls.ON_FAILURE);
    }
  }

  /**
   * A node or client session that works on the queue.
   *
   * @param stopping the number of handlers that were asked to stop and have not returned
   */
  public record WorkerInfo(String name, long concurrency, long active, long stopping) {
    static WorkerInfo of(Json j) {
      return new WorkerInfo(j.text("name"), j.number("concurrency"), j.number("active"),
          j.number("stopping"));
    }
  }

  static QueueDetails of(Json j) {
    return new QueueDetails(WorkQueue.Info.of(j), j.number("finished"),
        Controls.of(j.object("controls")), j.objects("workers", WorkerInfo::of));
  }
}
