package coterie.internal;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Threads for whatever may block: callbacks, name resolution, certificates. They are made when
 * needed, and whoever gives them work limits how much at a time.
 */
public final class Threads implements Executor {
  static final long RETRY_INTERVAL = TimeUnit.MILLISECONDS.toNanos(50);
  private static final Duration LONGEST = Duration.ofDays(3650);

  private final Set<Thread> made = ConcurrentHashMap.newKeySet();
  private final ClassLoader context = Thread.currentThread().getContextClassLoader();
  /** The tasks for which the JVM could not start a thread yet. */
  private final Deque<Runnable> backlog = new ArrayDeque<>();
  private final Runnable onBacklog;
  private long failedAt;
  private final ThreadPoolExecutor pool = new ThreadPoolExecutor(
      0, Integer.MAX_VALUE, 10, TimeUnit.SECONDS, new SynchronousQueue<>(), this::make);

  /** A wait of at most so many nanoseconds. */
  public interface Wait {
    void run(long nanos) throws InterruptedException;
  }

  /** `onBacklog` has to arrange a later call of startBacklog(). */
  Threads(Runnable onBacklog) {
    this.onBacklog = onBacklog;
  }

  /** In nanoseconds, small enough to be added to the clock. */
  public static long nanos(Duration span) {
    return span.isNegative() ? 0 : (span.compareTo(LONGEST) < 0 ? span : LONGEST).toNanos();
  }

  /** Waits for the condition until that time. An interrupt is kept for later. */
  public static boolean waitUntil(long deadline, BooleanSupplier condition, Wait wait) {
    boolean interrupted = false;
    while (!condition.getAsBoolean() && deadline - System.nanoTime() > 0) {
      try {
        wait.run(deadline - System.nanoTime());
      } catch (InterruptedException e) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
    return condition.getAsBoolean();
  }

  /** Does the same on a monitor that the caller holds. */
  public static boolean waitOn(Object monitor, long deadline, BooleanSupplier condition) {
    return waitUntil(deadline, condition, nanos -> TimeUnit.NANOSECONDS.timedWait(monitor, nanos));
  }

  static boolean join(Thread thread, long deadline) {
    return waitUntil(deadline, () -> !thread.isAlive(),
        nanos -> TimeUnit.NANOSECONDS.timedJoin(thread, nanos));
  }

  private Thread make(Runnable task) {
    // Only startBacklog() makes threads, so one that is not alive has exited or failed to start.
    made.removeIf(old -> !old.isAlive());
    var thread = new Thread(null, task, Product.NAME + "-callback", 0, false);
    thread.setDaemon(true);
    thread.setContextClassLoader(context);
    made.add(thread);
    return thread;
  }

  /** Runs the task as soon as a thread is available. After close the task is dropped. */
  @Override
  public synchronized void execute(Runnable task) {
    backlog.add(task);
    // Trying to start a thread for each task would only prolong a shortage.
    if (backlog.size() == 1 || System.nanoTime() - failedAt > RETRY_INTERVAL) {
      startBacklog();
    }
  }

  /** Starts as many of the waiting tasks as it can. */
  synchronized void startBacklog() {
    try {
      while (!backlog.isEmpty()) {
        var task = backlog.peek();
        pool.execute(() -> runAndLog(task));
        backlog.remove();
      }
    } catch (RejectedExecutionException e) {
      backlog.clear();
    } catch (OutOfMemoryError e) {
      failedAt = System.nanoTime();
      onBacklog.run();
    }
  }

  public static void runAndLog(Runnable task) {
    try {
      task.run();
    } catch (Throwable e) {
      Log.warn("a callback threw an exception", e);
    }
  }

  /** Gives the threads so long to end, interrupts them, and gives them as long again. */
  void close(Duration patience) {
    startBacklog();
    pool.shutdown();
    made.remove(Thread.currentThread());
    if (!joinAll(patience)) {
      made.forEach(Thread::interrupt);
      if (!joinAll(patience)) {
        Log.warn("a callback ignored its interrupt and is still running after close()", null);
      }
    }
  }

  private boolean joinAll(Duration patience) {
    long deadline = System.nanoTime() + nanos(patience);
    made.removeIf(thread -> join(thread, deadline));
    return made.isEmpty();
  }
}
