package coterie.internal.transport;

import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;

/** Which node is asked next, and after which pause. */
public final class Attempts {
  private static final long FIRST_PAUSE = TimeUnit.MILLISECONDS.toNanos(20);
  private static final long LONGEST_PAUSE = TimeUnit.SECONDS.toNanos(2);
  private static final long RECURRING = TimeUnit.SECONDS.toNanos(3);
  private final Transport transport;
  private final Address only;
  private Address node;
  private int failures;
  private int refusals;
  private int slowFailures;
  private long failingSince;
  private long startedAt;
  /** Whether the latest attempt required a quorum that it could do without. */
  private boolean prefersQuorum;
  /** Whether the next attempt does without a quorum, because no address has one. */
  private boolean nextIsLocal;

  /** With an address no other node is asked. */
  public Attempts(Transport transport, Address only) {
    this.transport = transport;
    this.only = only;
  }

  public Address node() {
    if (node == null) {
      node = only == null ? transport.preferred() : only;
    }
    return node;
  }

  /** Goes on to the next node. True while it can help, whatever the attempt has done. */
  public boolean moveOn(Failure failure) {
    if (failure.kind() == Failure.Kind.FINAL || failure.kind() == Failure.Kind.FULL) {
      return false;
    }
    boolean isRefused = failure.kind() == Failure.Kind.ELSEWHERE;
    if (only == null) {
      if (!isRefused) {
        transport.avoid(node());
      }
      if (transport.options().failsOverQuickly() && !isRefused && !failure.is("limit")) {
        // Behind a load balancer, only a new connection can reach another node.
        transport.pool().drop(node());
      }
      node = transport.after(node());
    }
    if (System.nanoTime() - startedAt > transport.options().attemptTimeout() / 2) {
      slowFailures++;
    }
    if (failures++ == 0) {
      failingSince = System.nanoTime();
    }
    return !isRefused || ++refusals < choices();
  }

  /** In nanoseconds. It doubles with each round of all nodes. */
  public long pause(Failure failure) {
    int rounds = failures / choices();
    long most = Math.min(FIRST_PAUSE << Math.min(rounds, 10), LONGEST_PAUSE);
    long least = failures % choices() == 0 ? failure.pause() : 0;
    return least + ThreadLocalRandom.current().nextLong(most / 2, most);
  }

  public void reset() {
    failures = 0;
    refusals = 0;
  }

  /** Reports a background activity's failure if it has outlasted an ordinary failover. */
  public void reportIfRecurring(String what, Failure failure) {
    if (failures >= 3 && System.nanoTime() - failingSince > RECURRING) {
      transport.loop().reporter().reportRecurring(what, failure.error());
    }
  }

  /** Returns the request for the next attempt, which requires a quorum if it should. */
  Request prepare(Request request) {
    prefersQuorum = request.followsState() && !nextIsLocal;
    nextIsLocal = false;
    return request.followsState() ? request.requiringQuorum(prefersQuorum) : request;
  }

  /** Returns whether the latest attempt would have continued if it had not required a quorum. */
  boolean lacksQuorum(Failure failure) {
    return prefersQuorum && failure.is("no_quorum");
  }

  /**
   * Chooses a node with a quorum for the next attempt. If there is none, that attempt continues at
   * the same node without one. The callback receives the nanoseconds to wait before it.
   */
  void seekQuorum(Failure failure, LongConsumer then) {
    var refusing = node();
    var refusal = Failure.safe(failure.error());
    moveOn(refusal);
    transport.addresses().findQuorum(found -> {
      nextIsLocal = found == null;
      node = nextIsLocal ? refusing : found;
      then.accept(nextIsLocal ? 0 : pause(refusal));
    });
  }

  public void moveTo(Address next) {
    node = next;
  }

  /**
   * Starts an attempt and returns how long its node may be silent. That doubles after every three
   * slow failures. The time for a large body grows faster, because the link may be slow.
   */
  public long timeout(Request request) {
    long nanosToSend = request.bodyLength() * Flight.NANOS_PER_BYTE;
    long surplus = (nanosToSend << Math.min(2 * slowFailures, 8)) - nanosToSend;
    return start() + request.nanosTaken() + surplus;
  }

  /** Starts an attempt and returns its time to connect, which is unlimited for the only node. */
  long connectTimeout() {
    return choices() > 1 ? start() : Long.MAX_VALUE;
  }

  private long start() {
    startedAt = System.nanoTime();
    return transport.options().attemptTimeout() << Math.min(slowFailures / 3, 4);
  }

  int choices() {
    return only == null ? transport.nodes().size() : 1;
  }
}
