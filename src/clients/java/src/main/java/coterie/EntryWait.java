package coterie;

import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.Set;

/** Waits for a queue entry's final state with a series of long polls. */
final class EntryWait {
  /** This bounds the time that a frozen node can cost. */
  private static final Duration LONGEST_POLL = Duration.ofSeconds(5);
  /** A node may respond to the last poll this long after the deadline, or the call timeout. */
  private static final Duration MARGIN = Duration.ofSeconds(5);
  private static final Set<String> OUTAGES = Set.of("unreachable", "no_quorum", "bad_answer");

  private final Transport transport;
  private final String queue;
  private final long id;
  private final long deadline;
  private final Promise<EntryStatus> result;

  EntryWait(Transport transport, String queue, long id, Duration timeout) {
    this.transport = transport;
    this.queue = queue;
    this.id = id;
    deadline = System.nanoTime() + Threads.nanos(timeout);
    result = transport.loop().promise();
  }

  Promise<EntryStatus> start() {
    result.follow(transport.send(nextPoll()), this::onPoll);
    return result;
  }

  private void onPoll(Response response, Problem error) {
    if (error != null) {
      result.fail(remaining().isZero() && OUTAGES.contains(error.code()) ? timedOut(error) : error);
      return;
    }
    var status = new EntryStatus(response.json());
    if (status.state().isFinal()) {
      result.complete(status);
    } else if (remaining().isZero()) {
      result.fail(timedOut(null));
    } else {
      start();
    }
  }

  private Request nextPoll() {
    var remaining = remaining();
    var poll = remaining.compareTo(LONGEST_POLL) < 0 ? remaining : LONGEST_POLL;
    var margin = transport.timeout().compareTo(MARGIN) < 0 ? transport.timeout() : MARGIN;
    return Request.get("entry", queue).option("id", id)
        .option("wait_ms", poll).taking(poll).within(remaining.plus(margin)).followingState();
  }

  private Duration remaining() {
    return Duration.ofNanos(Math.max(0, deadline - System.nanoTime()));
  }

  private Problem timedOut(Throwable cause) {
    return new Problem("timeout",
        "timed out waiting for entry " + id + " of the queue '" + queue + "' to finish", cause);
  }
}
