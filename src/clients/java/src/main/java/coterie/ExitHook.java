package coterie;

import coterie.internal.Threads;
import java.util.Arrays;
import java.util.function.BooleanSupplier;

/**
 * Drains the workers and closes the session when the JVM exits without closing the client.
 *
 * <p>The application's own shutdown hooks and threads run at the same time. The client therefore
 * stays usable without a session, and a lock that such a thread may still rely on is not freed. It
 * is then freed when a node sees the process exit, or when the session expires.
 */
final class ExitHook {
  private final Client client;
  private final Thread thread = new Thread(null, this::run, "coterie-exit", 0, false);

  ExitHook(Client client) {
    this.client = client;
    thread.setDaemon(true);
  }

  /** Returns whether a thread with this stack is waiting for the shutdown hooks. */
  static boolean isExiting(StackTraceElement[] stack) {
    return Arrays.stream(stack).anyMatch(at -> at.getClassName().equals("java.lang.Shutdown"));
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
    var workers = client.parts(Worker.class);
    workers.forEach(Worker::beginToEnd);
    try {
      if (await(Threads.nanos(client.drain()) + Lifecycle.GRACE,
          () -> workers.stream().noneMatch(Worker::isBusy))
          && await(Lifecycle.GRACE, this::closeIfUnused)) {
        client.closeSessions(false);
      }
    } catch (CoterieException e) {
      // The application has closed the client meanwhile.
      return;
    }
  }

  // Checking and closing are one step of the loop, so that no lock is granted between them.
  private boolean closeIfUnused() {
    var sessions = client.transport().sessions();
    boolean isInUse = sessions.hasPendingWrites() || !client.claimedCursors().isEmpty()
        || client.parts(SessionLock.class).stream().anyMatch(SessionLock::isHeld);
    if (isInUse && Thread.getAllStackTraces().entrySet().stream()
        .anyMatch(other -> mayUseClient(other.getKey(), other.getValue()))) {
      return false;
    }
    sessions.end(false);
    return true;
  }

  private static boolean mayUseClient(Thread other, StackTraceElement[] stack) {
    if (Arrays.stream(stack)
        .anyMatch(at -> at.getClassName().equals("java.lang.ApplicationShutdownHooks"))) {
      // The JVM starts all hooks, in any order, before it joins the first one.
      return Arrays.stream(stack).noneMatch(at -> at.getClassName().equals("java.lang.Thread")
          && at.getMethodName().equals("join"));
    }
    return !other.isDaemon() && !isExiting(stack) && !other.getName().equals("DestroyJavaVM");
  }

  /** Evaluates the condition on the loop until it is true or the time has passed. */
  private boolean await(long nanos, BooleanSupplier condition) {
    return Threads.waitUntil(System.nanoTime() + nanos,
        () -> client.transport().<Boolean>onLoop(met -> met.complete(condition.getAsBoolean())),
        remaining -> Thread.sleep(20));
  }
}
