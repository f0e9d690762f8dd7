package coterie;

/** An owned lock, a permit, or the lead of an election. It is never taken again by itself. */
public final class Hold implements AutoCloseable {
  private final Holding holding;
  private final Guard guard;

  Hold(Holding holding, Guard guard) {
    this.holding = holding;
    this.guard = guard;
  }

  public String name() {
    return guard.lock();
  }

  /** Larger for each new owner. A process can stand still, so only this is proof. */
  public long fence() {
    return guard.fence();
  }

  /** For changes that are to be done only while this holds. */
  public Guard guard() {
    return guard;
  }

  /** By this process's own clock; false after close. */
  public boolean isValid() {
    return holding.lease().isValid();
  }

  /** Is set before another can own the lock, also when the node says nothing. */
  public Signal lost() {
    return holding.lease().lost();
  }

  /** The node stops or becomes passive: the hold is still valid, but finish and close it. */
  public Signal ending() {
    return holding.ending();
  }

  /**
   * Gives it back. When the node can be reached the lock is free on return; else it is a little
   * later. A hold that was lost has to be closed, too.
   *
   * @throws LockLostException once, if it was lost before
   */
  @Override
  public void close() {
    holding.close();
  }
}
