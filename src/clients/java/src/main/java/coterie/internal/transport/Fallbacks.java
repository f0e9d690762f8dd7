package coterie.internal.transport;

import coterie.internal.Log;
import coterie.internal.Loop;
import java.util.EnumSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Ends a client's fallbacks for gossip-only nodes and for the lack of a quorum, once their causes
 * have ended. One timer lets everything that runs on a fallback try again. Only lacksSessions() may
 * be called outside the loop.
 */
public final class Fallbacks {
  private static final long INTERVAL = TimeUnit.SECONDS.toNanos(30);

  private final Loop loop;
  private final Loop.Timer timer;
  private final Set<Kind> announced = EnumSet.noneOf(Kind.class);
  private final Set<Runnable> checks = new LinkedHashSet<>();
  private boolean scheduled;
  private volatile boolean lacksSessions;

  /** The fallbacks, each with its warning. */
  public enum Kind {
    NO_SESSIONS("a gossip-only node has no client sessions, so this instance is not registered"),
    NO_CACHE_LEASES(
        "a gossip-only node has no cache leases, so invalidations do not wait for this client"),
    NO_QUORUM("until an address has a quorum, watches continue locally and may miss recent"
        + " changes");

    private final String warning;

    Kind(String warning) {
      this.warning = warning;
    }
  }

  Fallbacks(Loop loop) {
    this.loop = loop;
    timer = loop.timer(this::checkNow);
    loop.onRecovery(this::checkNow);
  }

  /** Logs the fallback's warning, once for each client. */
  public void announce(Kind kind) {
    if (announced.add(kind)) {
      loop.threads().execute(() -> Log.warn(kind.warning, null));
    }
  }

  /** Returns whether a node has refused to open sessions since the last check. */
  public boolean lacksSessions() {
    return lacksSessions;
  }

  public void onSessionsRefused() {
    announce(Kind.NO_SESSIONS);
    lacksSessions = true;
    schedule();
  }

  /** Runs the action once, at the next check. It must register again if its fallback continues. */
  public void atNextCheck(Runnable action) {
    checks.add(action);
    schedule();
  }

  public void cancel(Runnable action) {
    checks.remove(action);
  }

  private void checkNow() {
    timer.cancel();
    scheduled = false;
    lacksSessions = false;
    var due = List.copyOf(checks);
    checks.clear();
    due.forEach(Runnable::run);
  }

  private void schedule() {
    if (!scheduled) {
      scheduled = true;
      timer.setIn(INTERVAL);
    }
  }
}
