package coterie.internal.transport;

/** The queue in which a call waits for a connection to its node. */
public enum Lane {
  /** Releases of locks, and results of work. */
  RELEASE(2, 2),
  /** Calls that need no quorum. */
  LOCAL(2, 2),
  WRITE(4, 8),
  READ(2, 4),
  /** Calls that are too large for a batch. */
  LARGE(2, 2),
  /** Long waits and the calls that keep a session alive. Each gets a connection at once. */
  DIRECT(Integer.MAX_VALUE, Integer.MAX_VALUE);

  private final int slots;
  private final int slotsWithoutBatches;

  Lane(int slots, int slotsWithoutBatches) {
    this.slots = slots;
    this.slotsWithoutBatches = slotsWithoutBatches;
  }

  /** Returns how many requests of this lane can be in flight, whatever the other lanes do. */
  int slots(boolean hasBatches) {
    return hasBatches ? slots : slotsWithoutBatches;
  }

  boolean batches() {
    return this != LARGE && this != DIRECT;
  }
}
