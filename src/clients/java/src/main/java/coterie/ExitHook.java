package coterie;

import coterie.internal.Threads;
import java.util.Arrays;
import java.util.function.BooleanSupplier;

/**
 * Drains the workers when the JVM exits without closing the client, and closes the session after
 * the application's own shutdown hooks have finished.
 *
 * <p>If those hooks take too long, or another thread may still rely on a lock, the session stays
 * open and is renewed until the JVM halts. It then ends when a node sees the process exit, or when
 * it expires.
 */
final class ExitHook {
  private final Client client;
  private final OtherHooks otherHooks;
  private final Thread thread = new Thread(null, this::run, "coterie-exit", 0, false);

  ExitHook(Client client) {
    this.client = client;
    otherHooks = new OtherHooks(client.transport().loop());
    thread.setDaemon(true);
  }

  /** Returns whether the thread, which has this stack, is waiting for the shutdown hooks. */
  static boolean isExiting(Thread thread, StackTraceElement[] stack) {
    return thread.getName().equals("DestroyJavaVM")
        || Arrays.stream(stack).anyMatch(at -> at.getClassName().equals("java.lang.Shutdown"));
  }

  /** Adds or removes the hook. This has no effect once the JVM is shutting down. */
  void setInstalled(boolean installed) {
    try {
      if (installed) {
        Runtime.getRuntime().addShutdownHook(thread);
      } else {
        Runtime.getRuntime().removeShutdownHook(thread);
      }
    } catch (IllegalStateException | SecurityException e) {
      return;
    }
  }

  private void run() {
    long idLimit = OtherHooks.idLimit();
    long deadline = System.nanoTime() + Threads.nanos(client.drain()) + Lifecycle.GRACE;
    var workers = client.parts(Worker.class);
    workers.forEach(Worker::beginToEnd);
    try {
      // A new daemon thread is rarely a hook, so it delays the exit only briefly.
      if (await(deadline, () -> onLoop(() -> workers.stream().noneMatch(Worker::isBusy))
              && otherHooks.haveFinished(idLimit, other -> !other.isDaemon()))
          && await(System.nanoTime() + Lifecycle.GRACE,
              () -> otherHooks.haveFinished(idLimit, other -> true) && onLoop(this::endIfUnused))) {
        client.closeEndedSessions();
      }
    } catch (CoterieException e) {
      // The application has closed the client meanwhile.
      return;
    }
  }

  // Checking and ending are one step of the loop, so that no lock is granted between them.
  private boolean endIfUnused() {
    var sessions = client.sessions();
    boolean isInUse = sessions.hasPendingWrites() || !client.claimedCursors().isEmpty()
        || client.parts(SessionLock.class).stream().anyMatch(SessionLock::isHeld);
    if (isInUse && Thread.getAllStackTraces().entrySet().stream().anyMatch(
        other -> !other.getKey().isDaemon() && !isExiting(other.getKey(), other.getValue()))) {
      return false;
    }
    sessions.endForExit();
    return true;
  }

  private boolean onLoop(BooleanSupplier condition) {
    return client.calls().<Boolean>onLoop(met -> met.complete(condition.getAsBoolean()));
  }

  private static boolean await(long deadline, BooleanSupplier condition) {
    return Threads.waitUntil(deadline, condition, remaining -> Thread.sleep(20));
  }
}
