package coterie.internal.transport;

/** The queue in which a call waits for a connection to its node. */
public enum Lane {
  /** Releases of locks. They have connections outside the pool, so no burst delays them. */
  RELEASE(2, true),
  /** Calls that cannot be batched. They use the pool's spare connections. */
  ALONE(0, false),
  WRITE(4, true),
  READ(2, true),
  /** Long waits and the calls that keep a session alive. Each gets a connection at once. */
  DIRECT(Integer.MAX_VALUE, false);

  private final int slots;
  private final boolean batches;

  Lane(int slots, boolean batches) {
    this.slots = slots;
    this.batches = batches;
  }

  /** Returns how many requests of this lane can be in flight, whatever the other lanes do. */
  int slots() {
    return slots;
  }

  boolean batches() {
    return batches;
  }
}
