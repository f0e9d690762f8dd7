package coterie;

import coterie.internal.Request;
import coterie.internal.Threads;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ExecutionException;

/** Waits for a queue entry's final state with a series of long polls. */
final class EntryWait {
  /** This bounds the time that a frozen node can cost. */
  private static final Duration LONGEST_POLL = Duration.ofSeconds(5);
  /** A node may respond to the last poll this long after the deadline. */
  private static final Duration MARGIN = Duration.ofSeconds(5);
  private static final Set<String> OUTAGES = Set.of("unreachable", "no_quorum", "bad_answer");

  private final Transport transport;
  private final String queue;
  private final long id;
  private final long deadline;
  private volatile boolean abandoned;

  EntryWait(Transport transport, String queue, long id, Duration timeout) {
    this.transport = transport;
    this.queue = queue;
    this.id = id;
    deadline = System.nanoTime() + Threads.nanos(timeout);
  }

  EntryStatus run() throws InterruptedException {
    try {
      while (true) {
        var status = new EntryStatus(transport.send(nextPoll()).get().json());
        if (status.state().isFinal()) {
          return status;
        }
        if (remaining().isZero()) {
          throw timedOut(null);
        }
      }
    } catch (ExecutionException e) {
      if (remaining().isZero() && e.getCause() instanceof CoterieException why
          && OUTAGES.contains(why.code())) {
        throw timedOut(why);
      }
      throw Transport.rethrown(e);
    } finally {
      abandoned = true;
    }
  }

  private Request nextPoll() {
    var remaining = remaining();
    var poll = remaining.compareTo(LONGEST_POLL) < 0 ? remaining : LONGEST_POLL;
    return Request.get("entry", queue).requiring("waiting for queue entries").option("id", id)
        .option("wait_ms", poll).taking(poll).within(remaining.minus(poll).plus(MARGIN))
        .repeatedWhile(() -> !abandoned).followingState();
  }

  private Duration remaining() {
    return Duration.ofNanos(Math.max(0, deadline - System.nanoTime()));
  }

  private CoterieException timedOut(Throwable cause) {
    return new CoterieException("timeout",
        "timed out waiting for entry " + id + " of the queue '" + queue + "' to finish", cause);
  }
}
