package coterie;

import coterie.internal.Problem;

/** A lock, permit or leadership as a drain sees it. It is called on the loop. */
interface HeldLock {
  /** Returns the thread that requested the lock. Any thread may call this. */
  Thread owner();

  /** Returns whether the application may rely on the lock. Any thread may call this. */
  boolean isHeld();

  /** Returns whether the lock was granted and its release is neither confirmed nor delayed. */
  boolean isOutstanding();

  /** Asks the holder, if there is one, to release the lock. */
  void signalEnding();

  /** Takes the lock from its holder, if there is one. The lock delay applies. */
  void revoke(Problem why);
}
