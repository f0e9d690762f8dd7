package coterie;

import coterie.internal.Loop;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/**
 * Recognizes the application's shutdown hooks, which the JVM does not list. A hook is a thread that
 * was constructed before the shutdown but was not running then. A thread that started in the last
 * second before the shutdown also counts as one.
 */
final class OtherHooks {
  private static final long INTERVAL = TimeUnit.SECONDS.toNanos(1);

  private final Loop loop;
  private final Loop.Timer timer;
  private final Thread neverRegistered = new Thread(null, null, "coterie-probe", 0, false);
  /** The sorted ids of the threads that were running shortly before the shutdown. */
  private volatile long[] earlier = {};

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

  /** Returns whether the selected hooks have finished. Those of coterie clients do not count. */
  boolean haveFinished(long idLimit, Predicate<Thread> selected) {
    return Thread.getAllStackTraces().values().stream().noneMatch(OtherHooks::isStartingHooks)
        && Thread.getAllStackTraces().entrySet().stream()
            .noneMatch(one -> selected.test(one.getKey()) && isHook(one, idLimit));
  }

  private boolean isHook(Map.Entry<Thread, StackTraceElement[]> one, long idLimit) {
    var thread = one.getKey();
    return thread.getId() < idLimit && Arrays.binarySearch(earlier, thread.getId()) < 0
        && !thread.getName().startsWith("coterie-") && !ExitHook.isExiting(thread, one.getValue())
        && !calls(one.getValue(), "java.util.concurrent.", "runWorker");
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
      // This throws once the shutdown has begun, when the threads may include hooks.
      Runtime.getRuntime().removeShutdownHook(neverRegistered);
      earlier = Arrays.stream(threads, 0, count).mapToLong(Thread::getId).sorted().toArray();
      loop.post(() -> timer.setIn(INTERVAL));
    } catch (IllegalStateException | SecurityException e) {
      return;
    }
  }
}
