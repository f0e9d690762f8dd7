package coterie.internal.compat;

import coterie.internal.Log;
import coterie.internal.Loop;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * Ends a client's fallbacks for older or unready nodes once their causes have ended. One timer
 * forgets which features were missing, and lets everything that runs on a fallback try again. Only
 * isMissing(), markMissing() and announce() may be called outside the loop.
 */
public final class Fallbacks {
  private static final long INTERVAL = TimeUnit.SECONDS.toNanos(30);

  private final Loop loop;
  private final Loop.Timer timer;
  private final Set<Feature> announced = ConcurrentHashMap.newKeySet();
  private final Set<Object> missing = ConcurrentHashMap.newKeySet();
  private final Set<Runnable> checks = new LinkedHashSet<>();
  private boolean scheduled;

  public Fallbacks(Loop loop) {
    this.loop = loop;
    timer = loop.timer(this::checkNow);
    loop.onRecovery(this::checkNow);
  }

  /** Logs that the client works without the feature, once for each client. */
  public void announce(Feature feature) {
    if (feature.warning() != null && announced.add(feature)) {
      loop.threads().execute(() -> Log.warn(feature.warning(), null));
    }
  }

  /** Returns whether the feature was refused since the last check. */
  public boolean isMissing(Object feature) {
    return missing.contains(feature);
  }

  /** Remembers until the next check that a Feature, or a key from its at(), was refused. */
  public void markMissing(Object feature) {
    if (feature instanceof Feature everywhere) {
      announce(everywhere);
    }
    missing.add(feature);
    loop.post(this::schedule);
  }

  public void markPresent(Object feature) {
    missing.remove(feature);
  }

  /** Runs the action once, at the next check. It must register again if its fallback continues. */
  public void atNextCheck(Runnable action) {
    checks.add(action);
    schedule();
  }

  public void cancel(Runnable action) {
    checks.remove(action);
  }

  public void checkNow() {
    timer.cancel();
    scheduled = false;
    missing.clear();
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
