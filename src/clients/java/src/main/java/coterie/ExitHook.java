package coterie;

import coterie.internal.Attachment;
import coterie.internal.Threads;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Drains the workers when the JVM exits without closing the client, and closes the session after
 * the application's own shutdown hooks have finished.
 *
 * <p>If those hooks take too long, or another thread may still rely on a lock, the session stays
 * open and is renewed until the JVM halts. It then ends when a node sees the process exit, or when
 * it expires.
 *
 * <p>The last step is to detach from a managed node. That is skipped while another hook is running,
 * so the node serves that hook until the JVM halts and the kernel closes the pipe.
 */
final class ExitHook {
  private static final String NAME = "coterie-exit";
  private static final long TIME_FOR_OTHER_CLIENTS = TimeUnit.MINUTES.toNanos(10);

  private final Client client;
  private final Attachment attachment;
  private final OtherHooks otherHooks;
  private final Thread thread = new Thread(null, this::run, NAME, 0, false);

  /** `attachment` is null unless the client has a managed node. */
  ExitHook(Client client, Attachment attachment) {
    this.client = client;
    this.attachment = attachment;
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
    boolean isClosed = false;
    try {
      closeSession(idLimit);
    } catch (CoterieException e) {
      // The application is closing the client, possibly on a thread that does not delay the halt.
      isClosed = e.code().equals("client_closed");
    }
    if (attachment != null && (isClosed || awaitOtherClients(idLimit))) {
      attachment.close();
    }
  }

  private void closeSession(long idLimit) {
    client.readiness().close();
    long deadline = System.nanoTime() + Threads.nanos(client.drain()) + Lifecycle.GRACE;
    var workers = client.parts(Worker.class);
    workers.forEach(Worker::beginToEnd);
    // A new daemon thread is rarely a hook, so it delays the exit only briefly.
    if (await(deadline, () -> onLoop(() -> workers.stream().noneMatch(Worker::isBusy))
            && client.parts(BoundExecutor.class).isEmpty()
            && otherHooks.haveFinished(idLimit, other -> !other.isDaemon()))
        && await(System.nanoTime() + Lifecycle.GRACE,
            () -> otherHooks.haveFinished(idLimit, other -> true) && onLoop(this::endIfUnused))) {
      client.closeEndedSessions();
    }
  }

  /**
   * Waits for the JVM's other clients, which may be connected to the managed node. Returns whether
   * they and the application's hooks have finished.
   */
  private boolean awaitOtherClients(long idLimit) {
    // The new name keeps two clients with managed nodes from waiting for each other.
    thread.setName("coterie-detach");
    return await(System.nanoTime() + TIME_FOR_OTHER_CLIENTS, () -> Thread.getAllStackTraces()
        .keySet().stream().noneMatch(other -> other.getName().equals(NAME)))
        && otherHooks.haveFinished(idLimit, other -> true);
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
