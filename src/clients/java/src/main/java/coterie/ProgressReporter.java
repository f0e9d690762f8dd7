package coterie;

import coterie.internal.Problem;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Sends the latest progress of one delivery, one request at a time. This class is thread-safe. */
final class ProgressReporter implements AutoCloseable {
  private static final long INTERVAL = TimeUnit.MILLISECONDS.toNanos(250);
  private static final Set<String> PERMANENT_ERRORS =
      Set.of("lock_lost", "bad_argument", "not_allowed", "no_token", "internal_error");

  private final Transport transport;
  private final String queue;
  private final WorkQueue.Entry entry;
  private final Consumer<Problem> onError;
  private String unsent;
  /** Whether a request is in flight or a call of send() is scheduled. */
  private boolean busy;
  private boolean closed;

  ProgressReporter(Transport transport, String queue, WorkQueue.Entry entry,
      Consumer<Problem> onError) {
    this.transport = transport;
    this.queue = queue;
    this.entry = entry;
    this.onError = onError;
  }

  synchronized void report(String text) {
    unsent = text;
    if (!busy) {
      send();
    }
  }

  /** Stops sending. A request that is in flight may still take effect. */
  @Override
  public synchronized void close() {
    closed = true;
  }

  private synchronized void send() {
    busy = unsent != null && !closed;
    if (!busy) {
      return;
    }
    var text = Result.shortened(unsent);
    unsent = null;
    // The transport's own retries would exceed the rate and resend outdated text.
    var request = new Request("PUT", "progress", queue)
        .option("id", entry.id()).option("fence", Long.toUnsignedString(entry.fence()))
        .body(Request.utf8(text)).repeatable().once();
    transport.send(request).then((response, error) -> onSent(text, error));
  }

  private synchronized void onSent(String text, Problem why) {
    if (why != null) {
      closed |= PERMANENT_ERRORS.contains(why.code());
      if (unsent == null) {
        unsent = text;
      }
      if (!why.is("lock_lost")) {
        onError.accept(why);
      }
    }
    if (!closed) {
      transport.loop().timer(this::send).setIn(INTERVAL);
    }
  }
}
