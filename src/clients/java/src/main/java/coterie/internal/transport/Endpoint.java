package coterie.internal.transport;

import coterie.internal.Problem;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Schedules the calls to one address. A call leaves at once if its lane has a free slot, and the
 * calls that have to wait leave together as a batch. It runs on the loop.
 */
final class Endpoint {
  private static final int MAX_BATCH_ITEMS = 256;
  private static final int MAX_BATCH_BYTES = 256 << 10;
  private static final long PROBE_INTERVAL = TimeUnit.SECONDS.toNanos(1);
  /** After no_quorum, the node counts as having no quorum for this long. */
  private static final long QUORUM_MEMORY = TimeUnit.SECONDS.toNanos(10);

  private final Transport transport;
  private final Address node;
  private final List<Line> lines = Stream.of(Lane.values())
      .map(lane -> new Line(lane, new LinkedHashSet<>(), new HashSet<>())).toList();
  private boolean scheduled;
  /** A proxy may refuse batches, so an empty one has to succeed first. */
  private boolean acceptsBatches;
  private boolean probing;
  private long nextProbe = System.nanoTime();
  private long lacksQuorumUntil = System.nanoTime();

  /** The state of one lane. */
  private record Line(Lane lane, Set<Attempt> waiting, Set<Flight> flights) { }

  Endpoint(Transport transport, Address node) {
    this.transport = transport;
    this.node = node;
  }

  Address node() {
    return node;
  }

  void submit(Attempt attempt) {
    lines.get(attempt.lane().ordinal()).waiting.add(attempt);
    schedule();
  }

  void remove(Attempt attempt) {
    lines.get(attempt.lane().ordinal()).waiting.remove(attempt);
  }

  /** Returns the System.nanoTime() at which the lane last made progress, or `since` if later. */
  long activeAt(Lane lane, long since) {
    var flights = lines.get(lane.ordinal()).flights;
    long latest = flights.isEmpty() ? System.nanoTime() : since;
    for (var flight : flights) {
      latest = flight.activeAt() - latest > 0 ? flight.activeAt() : latest;
    }
    return latest;
  }

  /** Lets the waiting calls move on if a request's failure shows that they would fail as well. */
  void onFailure(Failure failure) {
    if (failure.is("unreachable")) {
      movable().forEach(attempt -> attempt.fail(Failure.safe(new Problem("unreachable",
          attempt.request() + " was not sent: " + failure.error().getMessage(),
          failure.error().getCause()))));
    } else if (failure.is("no_quorum")) {
      long now = System.nanoTime();
      lacksQuorumUntil = now + QUORUM_MEMORY;
      // If no address has a quorum, calls would otherwise move from lane to lane and never leave.
      if (now - transport.endpoint(transport.after(node)).lacksQuorumUntil >= 0) {
        movable().filter(attempt -> attempt.lane() != Lane.LOCAL).forEach(Attempt::leaveLane);
      }
    }
  }

  void onBatchAccepted() {
    acceptsBatches = true;
  }

  /** Sends calls singly for a while, which also gets them through a proxy that refuses batches. */
  void onBatchFailed() {
    acceptsBatches = false;
    nextProbe = System.nanoTime() + PROBE_INTERVAL;
  }

  /** Returns a snapshot of the waiting attempts that may use another address. */
  private Stream<Attempt> movable() {
    return lines.stream().filter(line -> line.lane != Lane.DIRECT)
        .flatMap(line -> line.waiting.stream())
        .filter(attempt -> attempt.request().node() == null).toList().stream();
  }

  // Waiting for the end of the loop's turn collects the calls that have already arrived.
  private void schedule() {
    if (!scheduled) {
      scheduled = true;
      transport.loop().postUrgent(this::dispatch);
    }
  }

  private void dispatch() {
    scheduled = false;
    for (var line : lines) {
      while (!line.waiting.isEmpty() && hasFreeSlot(line)) {
        line.flights.add(new Flight(transport, this, take(line), done -> {
          line.flights.remove(done);
          if (!line.waiting.isEmpty()) {
            schedule();
          }
        }));
      }
    }
  }

  private boolean hasFreeSlot(Line line) {
    if (line.lane.batches() && !acceptsBatches && line.flights.size() >= line.lane.slots(true)) {
      probe();
    }
    return line.flights.size() < line.lane.slots(acceptsBatches || probing);
  }

  private void probe() {
    if (!probing && System.nanoTime() - nextProbe >= 0) {
      probing = true;
      new Flight(transport, this, List.of(), done -> {
        probing = false;
        schedule();
      });
    }
  }

  private List<Attempt> take(Line line) {
    var items = new ArrayList<Attempt>();
    long bytes = 0;
    for (var next = line.waiting.iterator(); next.hasNext();) {
      var attempt = next.next();
      bytes += attempt.request().size();
      if (!items.isEmpty() && (!acceptsBatches || items.get(0).isAlone() || attempt.isAlone()
          || items.size() == MAX_BATCH_ITEMS || bytes > MAX_BATCH_BYTES)) {
        break;
      }
      items.add(attempt);
      next.remove();
    }
    return items;
  }
}
