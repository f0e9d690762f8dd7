package coterie;

import coterie.internal.Json;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/** A queue entry, job run, request, journal batch or gap, until its result has been reported. */
final class WorkItem {
  private final Json line;
  private final int length;
  private final Lease lease;
  private final Origin origin;
  private Thread thread;
  private long startedAt;
  private boolean started;
  private BooleanSupplier sawLockRefusal = () -> false;
  private volatile boolean stoppedByCluster;
  private volatile boolean timedOut;
  private volatile boolean closesClient;
  private volatile boolean dispatched;
  private volatile boolean returned;
  /** The source of an item. It is called on the loop. */
  interface Origin {
    default void onStart(WorkItem item) { }

    /** Reports the result. A later task of the loop runs `then`, even after a failure. */
    void report(WorkItem item, Result result, Runnable then);
  }

  /** `length` is the number of bytes that count towards the worker's limit for waiting items. */
  WorkItem(Json line, int length, Lease lease, Origin origin) {
    this.line = line;
    this.length = length;
    this.lease = lease;
    this.origin = origin;
  }

  Json line() {
    return line;
  }

  int length() {
    return length;
  }

  Lease lease() {
    return lease;
  }

  Origin origin() {
    return origin;
  }

  /** Returns whether this is a session's job run, which counts towards the job concurrency. */
  boolean takesRunSlot() {
    return origin instanceof Dispatcher && line.has("run");
  }

  Object ticket() {
    return line.asMap().get("ticket");
  }

  /** Returns how logs refer to this item, if it is a queue entry or a job run. */
  Optional<String> name() {
    if (line.has("run")) {
      return Optional.of("run of job " + line.object("run").text("job"));
    }
    return Optional.of(line.object("entry")).filter(entry -> line.has("entry"))
        .map(entry -> "entry " + entry.text("id") + " of queue " + entry.text("queue"));
  }

  boolean isGap() {
    return line.text("type").equals("gap");
  }

  void start(BooleanSupplier lockRefusal) {
    sawLockRefusal = lockRefusal;
    started = true;
    startedAt = System.nanoTime();
    origin.onStart(this);
  }

  /** Returns whether a drain has refused the client a lock since the handler started. */
  boolean sawLockRefusal() {
    return sawLockRefusal.getAsBoolean();
  }

  Duration elapsed() {
    return Duration.ofNanos(started ? System.nanoTime() - startedAt : 0);
  }

  void report(Result result, Runnable then) {
    lease.giveBack();
    origin.report(this, result, then);
  }

  void onStopRequest() {
    stoppedByCluster = true;
    lease.lose();
  }

  boolean wasAskedToStop() {
    return stoppedByCluster;
  }

  void onTimedOut() {
    timedOut = true;
  }

  boolean hasTimedOut() {
    return timedOut;
  }

  /**
   * Returns whether to report this failure although the handler was asked to stop. After a
   * cancellation or a timeout, it uses no further attempt, and shows where the handler was stuck.
   * After a timeout, it also sets the backoff.
   */
  boolean keepsFailure(Result result) {
    return timedOut || result.hasFailure() && stoppedByCluster && origin instanceof Dispatcher;
  }

  /** A started run is never handed back, because another node would start it again. */
  Result resultOfInterruption() {
    if (!line.has("run")) {
      return Result.requeue();
    }
    return stoppedByCluster ? Result.reject("") : Result.lost();
  }

  void onClosesClient() {
    closesClient = true;
  }

  boolean closesClient() {
    return closesClient;
  }

  void onDispatched() {
    dispatched = true;
  }

  /** Returns whether the item's handler is running or waits for a thread. */
  boolean isInHandler() {
    return dispatched && !returned;
  }

  synchronized void runsOn(Thread now) {
    thread = now;
    returned = now == null;
  }

  synchronized boolean isCaller() {
    return thread == Thread.currentThread();
  }

  /** Whether the handler waits for close() itself, directly or through a shutdown hook. */
  synchronized boolean waitsForClose() {
    return closesClient || thread != null && ExitHook.isExiting(thread, thread.getStackTrace());
  }

  synchronized void interrupt() {
    lease.lose();
    if (thread != null) {
      thread.interrupt();
    }
  }
}
