package coterie;

import java.util.concurrent.locks.Lock;

/**
 * A reentrant lock that one thread of the cluster owns at a time. It has no conditions.
 * {@code unlock()} returns also when the hold was lost, and logs that: ask {@link #hold()} before.
 * Locking again what was lost throws {@link LockLostException}.
 */
public interface ClusterLock extends Lock {
  /** False as soon as the hold is lost. */
  boolean isHeldByCurrentThread();

  /**
   * This thread's hold, for its fence and signals. It is closed by {@code unlock()}.
   *
   * @throws IllegalMonitorStateException when this thread has not locked it
   */
  Hold hold();
}
