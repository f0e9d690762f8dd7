package contract;

import static contract.Checks.also;
import static contract.Checks.check;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.a;
import static contract.Cluster.b;
import static contract.Cluster.guest;
import static contract.Cluster.host;
import static contract.Cluster.join;
import static contract.Cluster.outcomes;
import static contract.Cluster.schedule;
import static contract.Tools.beside;
import static contract.Tools.counting;
import static contract.Tools.drain;
import static contract.Tools.everyTenthOfASecond;
import static contract.Tools.fails;
import static contract.Tools.job;
import static contract.Tools.nap;
import static contract.Tools.now;
import static contract.Tools.tryOnce;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static support.Waiting.eventually;
import static support.Waiting.never;

import coterie.Instance;
import coterie.JobConfig;
import coterie.Result;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;

/** The checks of active and passive instances. */
final class LifecycleChecks {
  private LifecycleChecks() { }

  static void run() {
    check("a passive instance rests and reports its states", LifecycleChecks::events);
    check("readiness follows a passivation", LifecycleChecks::health);
    check("a bound executor works only while active", LifecycleChecks::executor);
  }

  static List<Runnable> slowChecks() {
    return List.of(
        () -> check("a passivation stops a run", LifecycleChecks::stoppedRun),
        () -> check("a passivation drains a lock", LifecycleChecks::heldLock),
        () -> check("a passive instance restarts passive", LifecycleChecks::restart));
  }

  // This follows Jira's four events.
  private static void events() throws Exception {
    var me = join("standby");
    var events = new CopyOnWriteArrayList<String>();
    var others = new CopyOnWriteArrayList<Instance.State>();
    var runs = new AtomicInteger();
    var local = new AtomicInteger();
    var loads = new AtomicInteger();
    var early = new AtomicInteger();
    var cache = me.caches().getCache("standby", key -> loads.incrementAndGet());
    me.instance().onState(state -> {
      if (state == Instance.State.ACTIVATING) {
        nap(500);
        early.set(runs.get() + local.get());
      }
      events.add(state.name());
    });
    use(a().instance().onState(others::add));
    me.scheduler().registerJobRunner("standby", counting(runs));
    schedule("standby", job("standby").every(ofMillis(100)));
    me.scheduler().scheduleLocal("local", everyTenthOfASecond(), counting(local));
    need(me.instance().active(), "not active by default");
    eventually(() -> List.of(runs.get(), local.get()), counts -> !counts.contains(0));
    me.instance().passivate();
    cache.get("k");
    runs.set(0);
    local.set(0);
    a().journal("standby").append("", "");
    Thread.sleep(1000);
    need(drain(me, "standby").size() == 1 && fails(() -> tryOnce(me, "any")).equals("passive")
        && runs.get() + local.get() == 0, "a passive instance works, or reads no journal");
    long began = now();
    me.instance().activate();
    eventually(ofMillis(1000 - (now() - began)), runs::get, count -> count > 0);
    need(local.get() <= (now() - began) / 100 + 2 && cache.get("k") == 2,
        "a burst, or an old cache entry");
    need(events.equals(List.of("PASSIVATING", "PASSIVE", "ACTIVATING", "ACTIVE"))
        && others.isEmpty(), "events " + events + others);
    also(early.get() == 0, early + " job runs start before the ACTIVATING listener returns");
  }

  private static void restart() throws Exception {
    try (var before = join("restarts")) {
      before.instance().passivate();
      need(!before.instance().active(), "active while passive");
    }
    var ran = new AtomicInteger();
    for (int i = 0; i < 5; i++) {
      try (var me = guest("restarts").start()) {
        Callable<Boolean> serves = () -> me.instance().ready() || me.instance().acceptingRequests();
        also(!serves.call(), "a restarted passive instance serves");
        me.scheduler()
            .scheduleLocal("at start", JobConfig.local().at(Instant.now()), counting(ran));
        never(ofMillis(200), serves);
        me.instance().register();
        never(ofMillis(200), serves);
      }
    }
    also(ran.get() == 0, "a local job ran in " + ran + " of 5 starts of a passive instance");
  }

  // This follows the guides' health check for a load balancer.
  private static void health() throws Exception {
    var me = host(2).instance();
    var accepted = new CopyOnWriteArrayList<Boolean>();
    use(me.onState(state -> accepted.add(me.ready() || me.acceptingRequests())));
    use(me::activate);
    eventually(me::ready);
    need(me.acceptingRequests(), "an active instance accepts no requests");
    long began = now();
    b().admin().passivateInstance("default", "n2");
    eventually(ofSeconds(1), me::ready, ready -> !ready);
    need(me.acceptingRequests() && accepted.isEmpty(), "the load balancer gets no time");
    eventually(ofSeconds(4), me::acceptingRequests, accepts -> !accepts);
    need(now() - began >= 2000,
        "requests are accepted for " + (now() - began) + " ms of a drain delay of 2 s");
    eventually(() -> accepted, all -> all.size() == 2);
    b().admin().activateInstance("default", "n2");
    eventually(ofSeconds(1), me::ready, ready -> ready);
    eventually(() -> accepted, List.of(false, false, false, true)::equals);
  }

  private static void stoppedRun() throws Exception {
    var me = join("drains");
    var stopped = new CountDownLatch(2);
    me.scheduler().registerJobRunner("drains", run -> {
      stopped.countDown();
      fails(() -> run.stop().await(ofSeconds(20)));
      stopped.countDown();
      return Result.requeue();
    });
    schedule("drains", job("drains").at(Instant.now()));
    eventually(stopped::getCount, count -> count == 1);
    me.instance().passivate();
    need(stopped.getCount() == 0, "the run was not stopped");
    eventually(() -> outcomes("drains"), List.of("lost")::equals);
  }

  private static void heldLock() throws Exception {
    var me = join("imports");
    Lock lock = me.lockService().getLockForName("import");
    lock.lock();
    try {
      long began = now();
      b().admin().passivateInstance("default", "imports");
      try (var next = b().lock("import")) {
        need(now() - began > 9900,
            "a held Lock moves after " + (now() - began) + " ms, although drain is 10 s");
      }
    } finally {
      lock.unlock();
    }
  }

  private static void executor() throws Exception {
    var me = join("executes").instance();
    var executor = me.boundExecutor();
    var outcomes = new CopyOnWriteArrayList<String>();
    var mayEnd = new CountDownLatch(1);
    use(mayEnd::countDown);
    me.onState(state -> outcomes.add(fails(() -> executor.submit(() -> 1).get())));
    var running = executor.submit(() -> mayEnd.await(20, TimeUnit.SECONDS));
    var passivation = beside(me::passivate);
    eventually(() -> outcomes, all -> all.size() == 1);
    never(ofMillis(300), passivation::isDone);
    mayEnd.countDown();
    passivation.get(3, TimeUnit.SECONDS);
    me.activate();
    var rejected = "RejectedExecutionException";
    need(running.get() && outcomes.equals(List.of(rejected, rejected, rejected, "")),
        "in the four states, tasks end as follows: " + outcomes);
  }
}
