package contract;

import static contract.Checks.check;
import static contract.Checks.need;
import static contract.Cluster.ALL;
import static contract.Cluster.a;
import static contract.Cluster.b;
import static contract.Tools.POOL;
import static contract.Tools.beside;
import static contract.Tools.fails;
import static contract.Tools.now;
import static contract.Tools.together;
import static contract.Tools.tryOnce;
import static java.time.Duration.ofSeconds;
import static support.Waiting.eventually;

import coterie.LockOptions;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.stream.IntStream;

/** The checks of locks. */
final class LockChecks {
  private LockChecks() { }

  static void run() {
    check("a lock is exclusive and reentrant", LockChecks::guide);
    check("a lock is granted in order and leaves no name", LockChecks::waiters);
  }

  static List<Runnable> slowChecks() {
    return List.of(
        () -> check("a lock holder finishes after SIGTERM", LockChecks::holderInContainer));
  }

  // This follows Jira's MyService, and Crowd's MyClusterLock.
  private static void guide() throws Exception {
    var name = Contract.class.getName() + "$Inner:myLockedTask";
    Lock lock = a().lockService().getLockForName(name);
    Callable<Boolean> elsewhere =
        () -> tryOnce(b(), name) || POOL.submit(() -> tryOnce(a(), name)).get();
    lock.lock();
    try {
      need(!elsewhere.call() && lock.tryLock(), "not exclusive, or not reentrant");
      long began = now();
      for (int i = 0; i < 20_000; i++) {
        lock.lock();
        lock.unlock();
      }
      need(now() - began < 500, "re-locking is not local");
      lock.unlock();
      need(!elsewhere.call(), "free after one of two unlocks");
    } finally {
      lock.unlock();
    }
    need(elsewhere.call() && tryOnce(a(), "\u00e4".repeat(127))
        && !fails(() -> tryOnce(a(), "x".repeat(256))).isEmpty()
        && !fails(() -> tryOnce(a(), "")).isEmpty(), "names");
  }

  private static void waiters() throws Exception {
    var order = new CopyOnWriteArrayList<Integer>();
    var expected = List.of(0, 1, 2, 3, 4, 5);
    try (var first = a().lock("fifo")) {
      for (int i : expected) {
        beside(() -> {
          try (var held = ALL.get(i % 3).lock("fifo")) {
            order.add(i);
          }
        });
        eventually(() -> a().lockInfo("fifo"), info -> info.waiters() > i);
      }
    }
    eventually(() -> order, expected::equals);
    together(20, thread -> IntStream.range(0, 100)
        .forEach(i -> tryOnce(a(), "lock_for_task_" + thread + "." + i)));
    eventually(() -> b().locks().filter(one -> one.name().startsWith("lock_for")).toList(),
        List::isEmpty);
  }

  /** Queues b() for a lock that is taken. The result is the time at which it gets the lock. */
  private static Future<Long> queueFor(String name) throws Exception {
    var granted = POOL.submit(() -> {
      try (var next = b().lock(name, new LockOptions().waitAtMost(ofSeconds(40)))) {
        return now();
      }
    });
    eventually(() -> b().lockInfo(name), info -> info.waiters() == 1);
    return granted;
  }

  // The application has no shutdown hook of its own, and its node stops with it.
  private static void holderInContainer() throws Exception {
    var holder = Child.spawn("container", "container");
    var granted = queueFor("container");
    holder.send("TERM");
    need(holder.line().equals("finished"), "the holder's work was cut short");
    need(holder.process().waitFor(30, TimeUnit.SECONDS), "the JVM does not exit");
    long exited = now();
    need(granted.get() - exited <= 100, "free " + (granted.get() - exited) + " ms after the exit");
  }
}
