package coterie.internal.transport;

import coterie.internal.Loop;
import coterie.internal.compat.Feature;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Schedules the calls to one address. A call leaves at once if its lane has a free slot, and the
 * calls that have to wait leave together as a batch. It runs on the loop.
 *
 * <p>The pool's connections that no lane owns are spare. A lane borrows one if it cannot batch, or
 * if its requests have stalled, so that calls that wait for a quorum do not hold up all others.
 */
final class Endpoint {
  static final int POOL_SIZE = 16;
  static final int MAX_BATCH_ITEMS = 256;
  static final int MAX_BATCH_BYTES = 256 << 10;
  private static final int SPARE_SLOTS = POOL_SIZE - Lane.READ.slots() - Lane.WRITE.slots();
  private static final long STALL = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long PROBE_INTERVAL = TimeUnit.SECONDS.toNanos(1);

  private final Transport transport;
  private final Address node;
  private final Map<Lane, Line> lines = new EnumMap<>(Lane.class);
  private final Loop.Timer stallCheck;
  private final Set<Flight> pooled = new HashSet<>();
  private int borrowed;
  private boolean scheduled;
  /** An older node may reset the connection of a batch, so an empty one has to succeed first. */
  private boolean acceptsBatches;
  private boolean probing;
  private long nextProbe = System.nanoTime();
  private long finishedAt = System.nanoTime();

  /** The state of one lane. */
  private static final class Line {
    private final Set<Attempt> waiting = new LinkedHashSet<>();
    private int inFlight;
    private long startedAt;
  }

  Endpoint(Transport transport, Address node) {
    this.transport = transport;
    this.node = node;
    stallCheck = transport.loop().timer(this::schedule);
    for (var lane : Lane.values()) {
      lines.put(lane, new Line());
    }
  }

  Address node() {
    return node;
  }

  void submit(Attempt attempt) {
    lines.get(attempt.request().lane()).waiting.add(attempt);
    schedule();
  }

  void remove(Attempt attempt) {
    lines.get(attempt.request().lane()).waiting.remove(attempt);
  }

  /** Returns the latest System.nanoTime() at which a request that others wait for made progress. */
  long activeAt() {
    long latest = finishedAt;
    for (var flight : pooled) {
      latest = flight.activeAt() - latest > 0 ? flight.activeAt() : latest;
    }
    return latest;
  }

  /** Lets the waiting calls move on to another node. They were never sent. */
  void onNodeFailed(Failure cause) {
    var failure = cause.kind() != Failure.Kind.UNSURE ? cause
        : new Failure(cause.error(), Failure.Kind.SAFE, 0);
    lines.entrySet().stream().filter(line -> line.getKey() != Lane.DIRECT)
        .flatMap(line -> line.getValue().waiting.stream())
        .filter(attempt -> attempt.request().node() == null).toList()
        .forEach(attempt -> attempt.fail(failure));
  }

  void onBatchAccepted() {
    acceptsBatches = true;
  }

  /** Sends calls singly for a while, which also gets them through a proxy that refuses batches. */
  void onBatchFailed(Failure failure) {
    acceptsBatches = false;
    nextProbe = System.nanoTime() + PROBE_INTERVAL;
    if (failure.is("not_found")) {
      transport.fallbacks().markMissing(Feature.BATCHES.at(node));
    }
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
    for (boolean hasStarted = true; hasStarted;) {
      hasStarted = false;
      for (var line : lines.entrySet()) {
        hasStarted |= startNext(line.getKey(), line.getValue());
      }
    }
  }

  /** Starts one request for the lane if it can, and returns whether it did. */
  private boolean startNext(Lane lane, Line line) {
    if (line.waiting.isEmpty()) {
      return false;
    }
    boolean borrows = line.inFlight >= lane.slots();
    if (borrows && !mayBorrow(lane, line)) {
      return false;
    }
    line.inFlight += borrows ? 0 : 1;
    borrowed += borrows ? 1 : 0;
    line.startedAt = System.nanoTime();
    var flight = new Flight(transport, this, take(line, lane.batches() && acceptsBatches), done -> {
      line.inFlight -= borrows ? 0 : 1;
      borrowed -= borrows ? 1 : 0;
      if (pooled.remove(done)) {
        finishedAt = System.nanoTime();
        schedule();
      }
    });
    if (lane != Lane.DIRECT) {
      pooled.add(flight);
    }
    return true;
  }

  private boolean mayBorrow(Lane lane, Line line) {
    if (lane.batches() && !acceptsBatches) {
      probe();
    }
    boolean expectsBatch = lane.batches() && (acceptsBatches || probing);
    if (expectsBatch && System.nanoTime() - line.startedAt < STALL) {
      stallCheck.setIn(STALL);
      return false;
    }
    return borrowed < SPARE_SLOTS;
  }

  private void probe() {
    if (!probing && System.nanoTime() - nextProbe >= 0
        && !transport.fallbacks().isMissing(Feature.BATCHES.at(node))) {
      probing = true;
      new Flight(transport, this, List.of(), done -> {
        probing = false;
        schedule();
      });
    }
  }

  private static List<Attempt> take(Line line, boolean batches) {
    var items = new ArrayList<Attempt>();
    long bytes = 0;
    for (var next = line.waiting.iterator(); next.hasNext();) {
      var attempt = next.next();
      bytes += attempt.request().size();
      if (!items.isEmpty()
          && (!batches || items.size() == MAX_BATCH_ITEMS || bytes > MAX_BATCH_BYTES)) {
        break;
      }
      items.add(attempt);
      next.remove();
    }
    return items;
  }
}
