package coterie;

import coterie.internal.Loop;
import java.util.Arrays;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/**
 * Recognizes the application's shutdown hooks, which the JVM does not list. A hook is a thread that
 * was constructed before the shutdown but was not running then. A thread that started in the last
 * second before the shutdown also counts as one, unless it has requested a lock by then.
 */
final class OtherHooks {
  private static final long INTERVAL = TimeUnit.SECONDS.toNanos(1);

  private final Loop loop;
  private final Loop.Timer timer;
  private final Thread neverRegistered = new Thread(null, null, "coterie-probe", 0, false);
  /** The sorted ids of the threads that were running shortly before the shutdown. */
  private volatile long[] earlier = {};
  /** The threads that have requested a lock before the shutdown, and are not in `earlier`. */
  private final Set<Thread> lockUsers = ConcurrentHashMap.newKeySet();

  /** Starts observing the JVM's threads, until the loop ends. */
  OtherHooks(Loop loop) {
    this.loop = loop;
    timer = loop.timer(this::observe);
    observe();
  }

  /** Returns a thread id that is larger than that of every hook, once the shutdown has begun. */
  static long idLimit() {
    return new Thread(null, null, "coterie-probe", 0, false).getId();
  }

  void onLockRequest(Thread thread) {
    if (!isEarlier(thread) && !lockUsers.contains(thread) && !hasShutdownBegun()) {
      lockUsers.add(thread);
    }
  }

  /** Returns whether the selected hooks have finished. Those of coterie clients do not count. */
  boolean haveFinished(long idLimit, Predicate<Thread> selected) {
    return Thread.getAllStackTraces().values().stream().noneMatch(OtherHooks::isStartingHooks)
        && Thread.getAllStackTraces().entrySet().stream()
            .noneMatch(one -> selected.test(one.getKey()) && isHook(one, idLimit));
  }

  private boolean isHook(Map.Entry<Thread, StackTraceElement[]> one, long idLimit) {
    var thread = one.getKey();
    return thread.getId() < idLimit && !isEarlier(thread) && !lockUsers.contains(thread)
        && !thread.getName().startsWith("coterie-") && !ExitHook.isExiting(thread, one.getValue())
        && !calls(one.getValue(), "java.util.concurrent.", "runWorker");
  }

  private boolean isEarlier(Thread thread) {
    return Arrays.binarySearch(earlier, thread.getId()) >= 0;
  }

  private boolean hasShutdownBegun() {
    try {
      Runtime.getRuntime().removeShutdownHook(neverRegistered);
      return false;
    } catch (IllegalStateException | SecurityException e) {
      return true;
    }
  }

  // The JVM starts all hooks, in any order, before it joins the first one.
  private static boolean isStartingHooks(StackTraceElement[] stack) {
    return calls(stack, "java.lang.ApplicationShutdownHooks", "runHooks")
        && !calls(stack, "java.lang.Thread", "join");
  }

  private static boolean calls(StackTraceElement[] stack, String classPrefix, String method) {
    return Arrays.stream(stack).anyMatch(
        at -> at.getClassName().startsWith(classPrefix) && at.getMethodName().equals(method));
  }

  private void observe() {
    try {
      var root = Thread.currentThread().getThreadGroup();
      while (root.getParent() != null) {
        root = root.getParent();
      }
      var threads = new Thread[2 * root.activeCount()];
      int count = root.enumerate(threads);
      // Once the shutdown has begun, the threads may include hooks.
      if (hasShutdownBegun()) {
        return;
      }
      earlier = Arrays.stream(threads, 0, count).mapToLong(Thread::getId).sorted().toArray();
      lockUsers.removeIf(thread -> !thread.isAlive() || isEarlier(thread));
      loop.post(() -> timer.setIn(INTERVAL));
    } catch (SecurityException e) {
      return;
    }
  }
}
