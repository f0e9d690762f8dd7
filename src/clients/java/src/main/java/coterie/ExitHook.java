package coterie;

import coterie.internal.Attachment;
import coterie.internal.Product;
import coterie.internal.Threads;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Drains the workers and the lock holders, and ends the session, when the JVM exits without closing
 * the client. The JVM runs the application's hooks at the same time, so the client stays usable.
 *
 * <p>Every hook starts after the client. This one therefore detaches from a managed node only if no
 * such <em>later thread</em> is left, apart from daemon threads. Otherwise, it only lets the node
 * hand over its leadership. If a handler is still running or a thread may still rely on a lock, the
 * session also stays open, until a node sees the process exit or the session expires.
 */
final class ExitHook {
  private static final String NAME = Product.NAME + "-exit";
  /** The thread that runs the hooks if the JVM exits because no non-daemon thread is left. */
  private static final String LAST_THREAD = "DestroyJavaVM";
  private static final long TIME_FOR_OTHER_CLIENTS = TimeUnit.MINUTES.toNanos(10);

  private final Client client;
  private final Attachment attachment;
  private final Thread thread = new Thread(null, this::run, NAME, 0, false) {
    @Override
    public void start() {
      exiting = currentThread();
      super.start();
    }
  };
  private Set<Long> earlierThreads;
  /** The thread that starts all hooks, in any order, and then waits for them. */
  private Thread exiting;
  private boolean hasEndedSession;

  /** `attachment` is null unless the client has a managed node. */
  ExitHook(Client client, Attachment attachment) {
    this.client = client;
    this.attachment = attachment;
    thread.setDaemon(true);
  }

  /** Returns whether the thread, which has this stack, is waiting for the shutdown hooks. */
  static boolean isExiting(Thread thread, StackTraceElement[] stack) {
    return thread.getName().equals(LAST_THREAD)
        || Arrays.stream(stack).anyMatch(at -> at.getClassName().equals("java.lang.Shutdown"));
  }

  /** Returns whether the thread can still run the application's code. */
  static boolean isRunning(Thread thread) {
    return thread.isAlive() && !isExiting(thread, thread.getStackTrace());
  }

  /** Adds or removes the hook. This has no effect once the JVM is shutting down. */
  void setInstalled(boolean installed) {
    try {
      if (installed) {
        earlierThreads = userThreads().map(Thread::getId).collect(Collectors.toSet());
        Runtime.getRuntime().addShutdownHook(thread);
      } else {
        Runtime.getRuntime().removeShutdownHook(thread);
      }
    } catch (IllegalStateException | SecurityException e) {
      return;
    }
  }

  private void run() {
    boolean isClosed = false;
    try {
      endSession();
      // The loop fails this wait when close() ends it.
      client.givenDeadline()
          .ifPresent(deadline -> await(deadline + Lifecycle.GRACE, () -> onLoop(() -> false)));
      client.startup().discardDeferred();
    } catch (CoterieException e) {
      // The application is closing the client, possibly on a thread that does not delay the halt.
      isClosed = e.code().equals("client_closed");
    }
    if (attachment == null) {
      return;
    }
    if (isClosed || hasEndedSession && awaitOtherClients() && !hasLaterThreads()) {
      attachment.close();
    } else {
      attachment.announceExit();
    }
  }

  private void endSession() {
    client.readiness().close();
    long deadline = client.defaultDeadline();
    var workers = client.parts(Worker.class);
    workers.forEach(Worker::beginToEnd);
    if (!await(deadline + Lifecycle.GRACE,
        () -> onLoop(() -> workers.stream().noneMatch(Worker::isBusy))
            && client.parts(BoundExecutor.class).isEmpty())) {
      return;
    }
    long idleAt = System.nanoTime();
    // After a signal or System.exit(), the later threads can include some that never end.
    await((exiting.getName().equals(LAST_THREAD) ? deadline : idleAt) + Lifecycle.GRACE,
        () -> onLoop(() -> true) && !hasLaterThreads());
    // The lock holders have not been asked to finish yet, so that wait does not count for them.
    long lockDeadline = deadline + System.nanoTime() - idleAt;
    client.withoutNewHolders(() -> endAfterLocks(lockDeadline));
    if (hasEndedSession) {
      client.closeEndedSessions();
    }
  }

  private void endAfterLocks(long deadline) {
    client.drainLocks(deadline, ExitHook::mayBeReleased);
    if (client.givenDeadline().isPresent()) {
      // The application is closing the client, and has given the holders a time of its own.
      return;
    }
    // These locks are reported as lost, but stay taken for as long as their holders keep them.
    var overdue = client.parts(SessionLock.class).stream()
        .filter(lock -> lock.isHeld() && mayBeInUse(lock)).toList();
    overdue.forEach(SessionLock::end);
    BooleanSupplier isWriting = () -> client.sessions().hasPendingWrites() && hasUserThreads();
    hasEndedSession = await(System.nanoTime() + Lifecycle.GRACE, () -> {
      // A pending request may have been granted meanwhile.
      client.drainLocks(deadline, ExitHook::mayBeReleased);
      return onLoop(() -> !isWriting.getAsBoolean() && endIfUnused(overdue));
    }) || !hasLaterThreads() && onLoop(() -> endIfUnused(overdue));
  }

  /** Waits for the JVM's other clients, which may use the node. Returns whether they end. */
  private boolean awaitOtherClients() {
    // The new name keeps two clients with managed nodes from waiting for each other.
    thread.setName(Product.NAME + "-detach");
    return await(System.nanoTime() + TIME_FOR_OTHER_CLIENTS, () -> Thread.getAllStackTraces()
        .keySet().stream().noneMatch(other -> other.getName().equals(NAME)));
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

  /** Returns whether a later thread is running, or the JVM may still start one as a hook. */
  private boolean hasLaterThreads() {
    return exiting.getState() != Thread.State.WAITING
        || userThreads().anyMatch(other -> !earlierThreads.contains(other.getId()));
  }

  private static boolean hasUserThreads() {
    return userThreads().findAny().isPresent();
  }

  private static Stream<Thread> userThreads() {
    return Thread.getAllStackTraces().entrySet().stream()
        .filter(other -> !other.getKey().isDaemon() && !isExiting(other.getKey(), other.getValue()))
        .map(Map.Entry::getKey);
  }

  private boolean onLoop(BooleanSupplier condition) {
    return client.calls().<Boolean>onLoop(met -> met.complete(condition.getAsBoolean()));
  }

  private static boolean await(long deadline, BooleanSupplier condition) {
    return Threads.waitUntil(deadline, condition, remaining -> Thread.sleep(20));
  }
}
