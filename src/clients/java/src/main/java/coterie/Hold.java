package coterie;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A handle for a lock, semaphore permit or election leadership that you have acquired. The client
 * does not automatically reacquire a lock, permit or leadership that it has lost. This class is
 * thread-safe.
 */
public final class Hold implements AutoCloseable {
  private final Guard guard;
  private final Lease lease;
  private final Signal ending;
  private final Runnable release;
  private final AtomicBoolean closed = new AtomicBoolean();

  Hold(Guard guard, Lease lease, Signal ending, Runnable release) {
    this.guard = guard;
    this.lease = lease;
    this.ending = ending;
    this.release = release;
  }

  /** Returns the name of the lock. */
  public String name() {
    return guard.lock();
  }

  /**
   * Returns the fencing token, which increases with each new holder. Have your database reject
   * writes with an older token, because a paused process can lose the lock without noticing.
   */
  public long fence() {
    return guard.fence();
  }

  /**
   * Returns a guard to pass to a key-value or journal write. The write then fails if this lock is
   * no longer held.
   */
  public Guard guard() {
    return guard;
  }

  /**
   * Returns whether the lock is still held. The result is false once the lock has been released or
   * lost, or its lease has expired according to this machine's clock.
   */
  public boolean isValid() {
    return lease.isValid();
  }

  /** Returns the time left on the lock's lease, or zero if the lock was lost or released. */
  public Duration validFor() {
    return lease.left();
  }

  /**
   * Returns a signal that is set when the lock is lost. If the lease expires, the signal is set
   * before the lock is granted to anyone else, even if the node is unreachable.
   */
  public Signal lost() {
    return lease.lost();
  }

  /**
   * Returns a signal that is set when the client is closing, when this instance is becoming passive
   * or, without a session, when the node that granted the lock is shutting down or being drained.
   * The lock is still valid at that point: finish your work and release it.
   */
  public Signal ending() {
    return ending;
  }

  /**
   * Releases the lock. It is free on return if the cluster is reachable, and is otherwise freed
   * automatically later. Call this even if the lock was lost.
   *
   * @throws LockLostException on the first call, if the lock had already been lost
   */
  @Override
  public void close() {
    if (!closed.getAndSet(true)) {
      release.run();
    }
  }
}
