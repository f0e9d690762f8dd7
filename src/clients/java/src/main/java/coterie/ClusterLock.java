package coterie;

import java.util.concurrent.locks.Lock;

/**
 * A reentrant distributed lock, held by one thread in the cluster at a time. Threads may share this
 * object. {@code newCondition()} is not supported.
 *
 * <p>{@code tryLock} returns false only if the lock is taken. Like {@code lock()}, it throws
 * {@link CoterieException} with the code {@code passive} on a passive instance. Without a quorum,
 * it throws too, which can take several seconds longer than its wait time.
 *
 * <p>If the lock was lost, {@code unlock()} logs a warning instead of throwing. To detect the loss,
 * call {@link #isHeldByCurrentThread()} before you unlock. Re-entering a lost lock throws
 * {@link LockLostException}. A passivation takes the lock after its drain time without interrupting
 * the thread, so long critical sections must check {@link Hold#ending}.
 */
public interface ClusterLock extends Lock {
  /** Returns whether the current thread has acquired this lock and has not lost it. */
  boolean isHeldByCurrentThread();

  /**
   * Returns the current thread's {@link Hold}, which provides the fencing token and the loss
   * signal. {@code unlock()} closes the hold.
   *
   * @throws IllegalMonitorStateException if the current thread has not acquired the lock
   */
  Hold hold();
}
