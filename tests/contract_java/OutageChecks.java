package contract;

import static contract.Checks.also;
import static contract.Checks.check;
import static contract.Checks.limitation;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.ALL;
import static contract.Cluster.a;
import static contract.Cluster.awaitReady;
import static contract.Cluster.b;
import static contract.Cluster.c;
import static contract.Cluster.crash;
import static contract.Cluster.freeze;
import static contract.Cluster.host;
import static contract.Cluster.impatient;
import static contract.Cluster.outcomes;
import static contract.Cluster.revive;
import static contract.Cluster.schedule;
import static contract.Cluster.start;
import static contract.Cluster.voter;
import static contract.Tools.beside;
import static contract.Tools.counting;
import static contract.Tools.drain;
import static contract.Tools.everyTenthOfASecond;
import static contract.Tools.fails;
import static contract.Tools.failsToRun;
import static contract.Tools.job;
import static contract.Tools.nap;
import static contract.Tools.now;
import static contract.Tools.together;
import static contract.Tools.tryOnce;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static support.Waiting.eventually;

import coterie.Coterie;
import coterie.Journal;
import coterie.Member;
import coterie.Result;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.function.Consumer;

/** The checks of failing nodes. */
final class OutageChecks {
  private OutageChecks() { }

  static void run() {
    check("locks and runs stay unique when leaders fail", OutageChecks::leaderFailures);
    check("a minority reads, but refuses writes", OutageChecks::minority);
    check("jobs and journals survive a crash of all nodes", OutageChecks::totalCrash);
  }

  /** All three applications must have stopped before this check. */
  static void checkLoneStart() {
    check("local jobs run after a start without a quorum", () -> {
      var me = use(voter(0).client(Coterie.builder().startInBackground(true)).start());
      var runs = new AtomicInteger();
      me.scheduler().scheduleLocal("sweep", everyTenthOfASecond(), counting(runs));
      eventually(ofSeconds(25), runs::get, count -> count > 0 && me.instance().acceptingRequests());
      need(!me.instance().ready(), "ready without a quorum");
    });
  }

  private static void leaderFailures() throws Exception {
    var inside = new AtomicInteger();
    var overlaps = new AtomicInteger();
    var holds = new AtomicInteger();
    var stop = new AtomicBoolean();
    var runs = new CopyOnWriteArrayList<Instant>();
    var restarted = ConcurrentHashMap.<Coterie>newKeySet();
    Consumer<Coterie> register = one -> use(one.scheduler()
        .registerJobRunner("chaos", run -> Result.done("" + runs.add(run.scheduled()))));
    ALL.forEach(register);
    schedule("chaos", job("chaos").every(ofMillis(100)));
    var load = beside(() -> together(6, thread -> {
      while (!stop.get()) {
        var me = host(thread % 3);
        var code = failsToRun(() -> {
          Lock lock = me.lockService().getLockForName("chaos");
          lock.lock();
          try {
            overlaps.addAndGet(inside.incrementAndGet() > 1 ? 1 : 0);
            nap(20);
            inside.decrementAndGet();
            holds.incrementAndGet();
          } finally {
            lock.unlock();
          }
        });
        need(code.isEmpty() || restarted.contains(me), "a lock fails with " + code);
        nap(code.isEmpty() ? 0 : 100);
      }
    }));
    try {
      for (var how : List.of("crash", "freeze", "stop", "crash")) {
        int leader = a().status().leader().get().charAt(1) - '0';
        if (how.equals("stop")) {
          restarted.add(host(leader));
          fail(leader, how);
          register.accept(host(leader));
        } else {
          fail(leader, how);
        }
        int runsBefore = runs.size();
        int holdsBefore = holds.get();
        eventually(ofSeconds(20),
            () -> List.of(runs.size() - runsBefore, holds.get() - holdsBefore),
            added -> added.get(0) > 12 && added.get(1) > 25);
      }
    } finally {
      stop.set(true);
    }
    load.get();
    System.out.println("  " + holds + " holds and " + runs.size() + " runs through four failures");
    need(overlaps.get() == 0 && holds.get() > 100 && runs.size() > 50
        && Set.copyOf(runs).size() == runs.size(), overlaps + " overlaps, or a run twice");
  }

  private static void fail(int leader, String how) throws Exception {
    AutoCloseable repair = switch (how) {
      case "crash" -> {
        crash(leader);
        yield () -> revive(leader);
      }
      case "stop" -> {
        host(leader).close();
        yield () -> start(leader);
      }
      default -> freeze(leader);
    };
    try (repair) {
      Thread.sleep(3000);
    }
    awaitReady();
  }

  private static void minority() throws Exception {
    var me = a();
    var other = impatient();
    other.instance().register();
    var local = new AtomicInteger();
    var heard = new CountDownLatch(1);
    eventually(me.instance()::ready);
    b().admin().passivateInstance("default", "n0");
    eventually(ofSeconds(1), me.instance()::ready, ready -> !ready);
    eventually(ofSeconds(4), me.instance()::active, active -> !active);
    me.instance().activate();
    var loads = new AtomicInteger();
    var cache = me.caches().getCache("minority", key -> {
      loads.incrementAndGet();
      return key;
    });
    me.journal("minority").append("", "processed");
    drain(me, "minority");
    me.journal("minority").append("", "pending");
    other.messaging().registerListener("m", message -> heard.countDown());
    use(me.scheduler().scheduleLocal("l", everyTenthOfASecond(), counting(local)));
    use(freeze(1, 2));
    Thread.sleep(4000);
    local.set(0);
    also(!me.instance().ready(), "ready without a quorum");
    me.messaging().publish("m", "");
    need(cache.get("k").equals("k") && heard.await(1, TimeUnit.SECONDS), "cache or message failed");
    eventually(ofSeconds(1), local::get, count -> count > 2);
    cache.get("k");
    limitation(loads.get() == 1, "without a quorum, a cache calls its loader for every read,"
        + " because it may miss invalidations");
    for (var call : List.<Callable<?>>of(() -> other.lock("any"),
        () -> other.journal("minority").append("", ""))) {
      long began = now();
      var code = fails(call);
      also(!code.isEmpty() && now() - began < 3500,
          "a write gave '" + code + "' after " + (now() - began) + " ms");
    }
    long began = now();
    var pending = me.journal("minority").peek("default", 9).stream()
        .map(Journal.Entry::message).toList();
    also(pending.equals(List.of("pending")) && me.journal("minority").count("default") == 1
        && now() - began < 2000, "peek gave " + pending + " after " + (now() - began) + " ms");
    also(!me.journal("minority").waitVisible(ofMillis(500)), "visible without a quorum");
  }

  private static void totalCrash() throws Exception {
    Callable<List<Path>> homes =
        () -> List.of(host(0).sharedDirectory("data"), host(0).dataDirectory("tmp"));
    var homesBefore = homes.call();
    var local = new AtomicInteger();
    use(host(0).scheduler().scheduleLocal("l", everyTenthOfASecond(), counting(local)));
    use(c().scheduler().registerJobRunner("kept", run -> Result.done()));
    a().scheduler().scheduleJob("kept", job("kept").every(ofMinutes(60))
        .withParameters(Map.of("map", Map.of("list", List.of(1)))));
    a().scheduler().runNow("kept");
    eventually(() -> outcomes("kept"), all -> all.contains("success") && local.get() > 0);
    var before = a().scheduler().getJobDetails("kept").get();
    long id = a().journal("durable").append("", "");
    try (AutoCloseable revival = () -> together(3, Cluster::revive)) {
      crash(0);
      var code = failsToRun(() -> need(homes.call().equals(homesBefore), ""));
      also(code.isEmpty(), "the homes are '" + code + "' while the first node is down");
      together(2, i -> crash(i + 1));
      local.set(0);
      eventually(ofSeconds(20), local::get, count -> count > 120);
    }
    awaitReady();
    var after = b().scheduler().getJobDetails("kept").get();
    need(b().journal("durable").peek("default", 1).get(0).id() == id
        && after.last().equals(before.last())
        && after.next().equals(before.next())
        && after.parameters().equals(Map.of("map", Map.of("list", List.of(1L)))),
        "lost in a crash of all nodes");
    c().scheduler().unscheduleJob("kept");
    need(a().scheduler().getJobDetails("kept").isEmpty(), "not unscheduled");
    for (int i = 0; i < 3; i++) {
      var voters = host(i).members().stream().filter(one -> one.typedRole() == Member.Role.VOTER)
          .map(Member::name).sorted().toList();
      also(voters.equals(List.of("n0", "n1", "n2")) && tryOnce(host(i), "peer")
          && host(i).status().node().equals(host(i).instance().name())
          && drain(host(i), "durable").size() == 1,
          "application " + i + " is not a working peer among the voters " + voters);
    }
  }
}
