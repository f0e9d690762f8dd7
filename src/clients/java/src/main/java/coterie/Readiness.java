package coterie;

import coterie.internal.Threads;
import java.time.Duration;

/**
 * Tracks whether an instance accepts requests. It keeps accepting them for the drain delay after it
 * has left service, so that a load balancer has time to notice. This class is thread-safe.
 */
final class Readiness {
  private final long delay;
  /** Whether the application has asked for its health. Only then does the delay apply. */
  private boolean observed;
  private boolean inService;
  private boolean hasLeft;
  /** What the preview has learned about the instance, or null unless the preview applies. */
  private Boolean previewed;
  private boolean closing;
  /** The number of this client's own passivations that are in progress. */
  private int passivations;
  private long acceptsUntil = System.nanoTime();

  Readiness(Duration drainDelay) {
    delay = Threads.nanos(drainDelay);
  }

  /** Turns the drain delay on, and returns whether this was the first call. */
  synchronized boolean observe() {
    boolean isFirst = !observed;
    observed = true;
    return isFirst;
  }

  synchronized boolean isInService() {
    return serves() && passivations == 0;
  }

  synchronized boolean isAccepting() {
    return serves() || remainingDelay() > 0;
  }

  synchronized void enterService() {
    inService = !closing;
    hasLeft = closing;
  }

  synchronized void setPreviewed(Boolean isInService) {
    previewed = isInService;
  }

  /** Leaves service, and returns the nanoseconds for which requests are still accepted. */
  synchronized long leaveService() {
    startDelay();
    inService = false;
    hasLeft = true;
    return remainingDelay();
  }

  /** Runs a passivation after the drain delay, and is out of service until it has returned. */
  void passivateAfterDelay(Runnable passivation) {
    synchronized (this) {
      startDelay();
      passivations++;
      awaitDelay();
    }
    try {
      passivation.run();
    } finally {
      synchronized (this) {
        passivations--;
      }
    }
  }

  /** Leaves service permanently, and blocks until the drain delay has elapsed. */
  synchronized void close() {
    closing = true;
    leaveService();
    awaitDelay();
  }

  private boolean serves() {
    return previewed == null ? inService : previewed && !hasLeft;
  }

  private void startDelay() {
    if (isInService()) {
      acceptsUntil = System.nanoTime() + (observed ? delay : 0);
    }
  }

  private void awaitDelay() {
    Threads.waitOn(this, acceptsUntil, () -> false);
  }

  private long remainingDelay() {
    return Math.max(0, acceptsUntil - System.nanoTime());
  }
}
