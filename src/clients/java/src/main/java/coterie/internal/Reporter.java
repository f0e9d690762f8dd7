package coterie.internal;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Passes background errors to the application's handler or to the log, on a callback thread. */
public final class Reporter {
  private static final long INTERVAL = TimeUnit.SECONDS.toNanos(30);

  private final Threads threads;
  private final Consumer<Problem> handler;
  /** The times of the recurring errors that were reported within the last interval. */
  private final Map<String, Long> reported = new HashMap<>();

  public Reporter(Threads threads, Consumer<Problem> handler) {
    this.threads = threads;
    this.handler = handler;
  }

  /** Reports an error with the code of its cause. Any thread may call this. */
  public void report(String what, Problem why) {
    threads.execute(() -> handler.accept(
        new Problem(why.code(), what + ": " + why.getMessage(), why, why.document())));
  }

  /** Reports an error on the calling callback thread, so that a slow handler slows its source. */
  public void reportAndWait(Problem error) {
    Threads.runAndLog(() -> handler.accept(error));
  }

  /** Reports an error at most every 30 s for each constant description and code. */
  public synchronized void reportRecurring(String what, Problem why) {
    long now = System.nanoTime();
    reported.values().removeIf(time -> now - time >= INTERVAL);
    if (reported.putIfAbsent(what + why.code(), now) == null) {
      report(what, why);
    }
  }
}
