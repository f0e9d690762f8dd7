package contract;

import static contract.Checks.also;
import static contract.Checks.check;
import static contract.Checks.limitation;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.ALL;
import static contract.Cluster.a;
import static contract.Cluster.b;
import static contract.Cluster.c;
import static contract.Cluster.neighbour;
import static contract.Tools.POOL;
import static contract.Tools.beside;
import static contract.Tools.fails;
import static contract.Tools.now;
import static contract.Tools.together;
import static contract.Tools.tryOnce;
import static contract.Tools.until;
import static java.time.Duration.ofSeconds;

import coterie.Election;
import coterie.LockOptions;
import coterie.WriteOptions;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.stream.IntStream;

/** The checks of locks and elections. */
final class LockChecks {
  private LockChecks() { }

  static void run() {
    check("a lock is exclusive and reentrant", LockChecks::guide);
    check("a broken lock's holder cannot write", LockChecks::fencing);
    check("a lock is granted in order and leaves no name", LockChecks::waiters);
    check("a closing holder frees its lock at once", LockChecks::leavingHolder);
    check("a killed holder frees its lock", LockChecks::killedHolder);
    check("an election has one leader, which all can see", LockChecks::election);
  }

  static List<Runnable> slowChecks() {
    return List.of(
        () -> check("a frozen holder loses its lock", LockChecks::frozenHolder),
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

  private static void fencing() throws Exception {
    var lock = a().lockService().getLockForName("fenced");
    lock.lock();
    var hold = lock.hold();
    try {
      var holder = b().lockInfo("fenced").holders().get(0).instance();
      also(holder.equals(Optional.of("default/n0")), "the holder is " + holder);
      b().admin().breakLock("fenced", hold.fence());
      try (var next = b().lock("fenced")) {
        var guarded = new WriteOptions().guard(hold.guard());
        need(next.fence() > hold.fence()
            && fails(() -> a().values().put("x", "", guarded)).equals("lock_lost"),
            "an old fence wrote");
      }
    } finally {
      lock.unlock();
    }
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
        until(3000, () -> a().lockInfo("fifo").waiters() > i);
      }
    }
    need(until(3000, () -> order.equals(expected)), "order " + order);
    together(20, thread -> IntStream.range(0, 100)
        .forEach(i -> tryOnce(a(), "lock_for_task_" + thread + "." + i)));
    need(until(3000, () -> b().locks().noneMatch(one -> one.name().startsWith("lock_for"))),
        "names stay");
  }

  /** Queues b() for a lock that is taken. The result is the time at which it gets the lock. */
  private static Future<Long> queueFor(String name) throws Exception {
    var granted = POOL.submit(() -> {
      try (var next = b().lock(name, new LockOptions().waitAtMost(ofSeconds(40)))) {
        return now();
      }
    });
    need(until(5000, () -> b().lockInfo(name).waiters() == 1), "nobody holds " + name);
    return granted;
  }

  private static void leavingHolder() throws Exception {
    var holder = Child.spawn("hold", "leaves");
    var granted = queueFor("leaves");
    long began = now();
    holder.process().getOutputStream().close();
    need(holder.line().equals("closed"), "the holder has not closed its client");
    long left = now();
    need(granted.get() - left <= 100 && granted.get() - began < 500,
        "free after " + (granted.get() - began) + " ms of a leave of " + (left - began) + " ms");
  }

  private static void killedHolder() throws Exception {
    var holder = Child.spawn("hold", "killed");
    var granted = queueFor("killed");
    holder.send("KILL");
    long began = now();
    need(granted.get() - began < 3500, "free " + (granted.get() - began) + " ms after SIGKILL");
  }

  // The bounds are the TTL plus 1% for clock drift, and 500 ms to grant the lock.
  private static void frozenHolder() throws Exception {
    var holder = Child.spawn("hold", "frozen");
    var granted = queueFor("frozen");
    holder.send("STOP");
    long began = now();
    long took = granted.get() - began;
    need(took < 15_650, "free after " + took + " ms of a 15 s TTL");
    limitation(took < 5550, "a client's default TTL is 15 s instead of 5 s, so that its session"
        + " outlasts garbage collections and restarts of its node");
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

  private static void election() throws Exception {
    var labels = new CopyOnWriteArrayList<String>();
    use(c().election("lead").watch()
        .listen(leader -> labels.add(leader.map(Election.Leader::label).orElse(""))));
    var first = neighbour();
    var term = first.election("lead").campaign("first");
    var second = POOL.submit(() -> b().election("lead").campaign("second"));
    Thread.sleep(300);
    var leader = c().election("lead").leader().get();
    need(!second.isDone() && leader.label().equals("first"), "two leaders");
    need(leader.instance().equals(Optional.of("default/n0")), "led by " + leader.instance());
    first.close();
    use(second.get(3, TimeUnit.SECONDS));
    need(term.lost().isSet() && until(2000, () -> labels.containsAll(List.of("first", "second"))),
        "not notified");
  }
}
