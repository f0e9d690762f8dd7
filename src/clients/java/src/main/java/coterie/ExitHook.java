package coterie;

import coterie.internal.Attachment;
import coterie.internal.Threads;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Drains the workers and the lock holders when the JVM exits without closing the client. It closes
 * the session after the application's own shutdown hooks have finished, and then detaches from a
 * managed node.
 *
 * <p>If those hooks take too long, or another thread may still rely on a lock, the session stays
 * open and the client stays attached until the JVM halts. The session then ends when a node sees
 * the process exit, or when it expires.
 */
final class ExitHook {
  private static final String NAME = "coterie-exit";
  private static final long TIME_FOR_OTHER_CLIENTS = TimeUnit.MINUTES.toNanos(10);

  private final Client client;
  private final Attachment attachment;
  private final OtherHooks otherHooks;
  private final Thread thread = new Thread(null, this::run, NAME, 0, false);
  private boolean hasEndedSession;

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

  /** Returns whether the thread can still run the application's code. */
  static boolean isRunning(Thread thread) {
    return thread.isAlive() && !isExiting(thread, thread.getStackTrace());
  }

  void onLockRequest(Thread owner) {
    otherHooks.onLockRequest(owner);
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
    if (attachment != null && (isClosed || hasEndedSession && awaitOtherClients(idLimit))) {
      attachment.close();
    }
  }

  private void closeSession(long idLimit) {
    client.readiness().close();
    long deadline = System.nanoTime() + Threads.nanos(client.drain());
    var workers = client.parts(Worker.class);
    workers.forEach(Worker::beginToEnd);
    // A new daemon thread is rarely a hook, so it delays the exit only briefly.
    if (await(deadline + Lifecycle.GRACE,
        () -> onLoop(() -> workers.stream().noneMatch(Worker::isBusy))
            && client.parts(BoundExecutor.class).isEmpty()
            && otherHooks.haveFinished(idLimit, other -> !other.isDaemon()))
        && await(System.nanoTime() + Lifecycle.GRACE,
            () -> otherHooks.haveFinished(idLimit, other -> true))) {
      client.withoutNewHolders(() -> endAfterLocks(deadline));
    }
    if (hasEndedSession) {
      client.closeEndedSessions();
    }
  }

  private void endAfterLocks(long deadline) {
    client.drainLocks(deadline, ExitHook::mayBeReleased);
    // These locks are reported as lost, but stay taken for as long as their holders keep them.
    var overdue = client.parts(SessionLock.class).stream()
        .filter(lock -> lock.isHeld() && mayBeInUse(lock)).toList();
    overdue.forEach(SessionLock::end);
    BooleanSupplier isWriting = () -> client.sessions().hasPendingWrites() && hasUserThreads();
    hasEndedSession = await(System.nanoTime() + Lifecycle.GRACE, () -> {
      // A pending request may have been granted meanwhile.
      client.drainLocks(deadline, ExitHook::mayBeReleased);
      return onLoop(() -> !isWriting.getAsBoolean() && endIfUnused(overdue));
    }) || onLoop(() -> endIfUnused(overdue));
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
  private boolean endIfUnused(List<SessionLock> overdue) {
    if (!client.claimedCursors().isEmpty() && hasUserThreads() || client.parts(HeldLock.class)
        .stream().anyMatch(lock -> (lock.isOutstanding() || overdue.contains(lock))
            && mayBeInUse(lock))) {
      return false;
    }
    client.sessions().endForExit();
    return true;
  }

  // The owner may have passed its hold to another thread.
  private static boolean mayBeInUse(HeldLock lock) {
    return isRunning(lock.owner()) || hasUserThreads();
  }

  // A thread that has called System.exit() will never release its lock.
  private static boolean mayBeReleased(HeldLock lock) {
    return isRunning(lock.owner()) || !lock.owner().isAlive() && hasUserThreads();
  }

  private static boolean hasUserThreads() {
    return Thread.getAllStackTraces().entrySet().stream().anyMatch(
        other -> !other.getKey().isDaemon() && !isExiting(other.getKey(), other.getValue()));
  }

  private boolean onLoop(BooleanSupplier condition) {
    return client.calls().<Boolean>onLoop(met -> met.complete(condition.getAsBoolean()));
  }

  private static boolean await(long deadline, BooleanSupplier condition) {
    return Threads.waitUntil(deadline, condition, remaining -> Thread.sleep(20));
  }
}
