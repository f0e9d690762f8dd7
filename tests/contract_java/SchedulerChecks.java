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
import static contract.Cluster.outcomes;
import static contract.Cluster.schedule;
import static contract.Tools.compiles;
import static contract.Tools.counting;
import static contract.Tools.everyTenthOfASecond;
import static contract.Tools.fails;
import static contract.Tools.job;
import static contract.Tools.together;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static support.Waiting.eventually;

import coterie.Coterie;
import coterie.Handler;
import coterie.JobConfig;
import coterie.Result;
import coterie.Scheduler;
import java.io.IOException;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The checks of jobs. */
final class SchedulerChecks {
  private static final int JOBS =
      Integer.parseInt(System.getenv().getOrDefault("JOBS", "10000")) / 50 * 50;

  private SchedulerChecks() { }

  static void run() {
    check("a job is scheduled once, before or after its runner", SchedulerChecks::guide);
    check("one runner serves many jobs", SchedulerChecks::manyJobs);
    check("each scheduled time runs on one instance", SchedulerChecks::placement);
    check("a job's parameters arrive unchanged", SchedulerChecks::parameters);
    check("job parameters have simple types", SchedulerChecks::parameterTypes);
    check("a job's history has outcomes and messages", SchedulerChecks::history);
    check("a job follows its overlap policy", SchedulerChecks::overlap);
    check("replacing a job skips and repeats no run", SchedulerChecks::replacement);
    check("a local job belongs to one client", SchedulerChecks::localJobs);
  }

  /** The job has no runner while the other checks run. */
  static void scheduleOrphan() {
    a().scheduler().scheduleJob("orphan", job("late").at(Instant.now()));
  }

  static void checkOrphan() {
    check("a job waits for its missing runner", () -> {
      eventually(ofSeconds(3), () -> outcomes("orphan"), all -> all.isEmpty());
      use(c().scheduler().registerJobRunner("late", run -> Result.done()));
      eventually(ofSeconds(3), () -> outcomes("orphan"), all -> all.contains("success"));
    });
  }

  /** Schedules a job for now through one client, and returns the run that the other receives. */
  static Scheduler.Run runOnce(Coterie from, Coterie to, String key, JobConfig config)
      throws Exception {
    var received = new CompletableFuture<Scheduler.Run>();
    try (var runner = to.scheduler()
        .registerJobRunner(key, run -> Result.done("" + received.complete(run)))) {
      from.scheduler().scheduleJobWithGeneratedId(config.at(Instant.now()));
      return received.get(9, TimeUnit.SECONDS);
    }
  }

  private static Scheduler.Run runOnce(JobConfig config) throws Exception {
    return runOnce(a(), b(), "single", config);
  }

  // This follows Crowd's MyScheduledJobRunner.
  private static void guide() throws Exception {
    var jobs = a().scheduler();
    var ran = new CountDownLatch(2);
    Handler<Scheduler.Run> runner = run -> {
      ran.countDown();
      return Result.done("Great success!");
    };
    use(jobs.registerJobRunner("plugin.runner", runner));
    need(jobs.getJobDetails("plugin:job").isEmpty() && jobs.scheduleJob("plugin:job",
        job("plugin.runner").cron("0 0 0/4 * * ?").zone("Asia/Kolkata")), "not scheduled");
    var next = b().scheduler().getJobDetails("plugin:job").get().next().get()
        .atZone(ZoneId.of("Asia/Kolkata"));
    need(next.getHour() % 4 == 0 && next.getMinute() == 0, "next run at " + next);
    need(!b().scheduler().scheduleJobIfAbsent("plugin:job", job("x").every(ofSeconds(9)))
        && jobs.getJobDetails("plugin:job").get().runner().equals("plugin.runner"), "overwritten");
    jobs.runNow("plugin:job");
    var id = jobs.scheduleJobWithGeneratedId(job("second").at(Instant.now().plusMillis(500)));
    use(b().scheduler().registerJobRunner("second", runner));
    need(ran.await(5, TimeUnit.SECONDS) && c().scheduler().getJobDetails(id).isPresent(),
        "did not run");
    need(!fails(() -> jobs.scheduleJob("nowhere", JobConfig.local().every(ofSeconds(1)))).isEmpty(),
        "a job without a runner was accepted");
  }

  private static void manyJobs() throws Exception {
    var jobs = a().scheduler();
    var done = ConcurrentHashMap.newKeySet();
    use(jobs.registerJobRunner("many", run -> Result.done("" + done.add(run.job()))));
    need(fails(() -> jobs.registerJobRunner("many", run -> null)).equals("exists"),
        "a second registration is accepted");
    use(jobs.registerJobRunner("k".repeat(255), run -> null));
    need(!fails(() -> jobs.registerJobRunner("k".repeat(256), run -> null)).isEmpty(),
        "256 bytes are accepted");
    together(50, thread -> {
      for (int i = 0; i < JOBS / 50; i++) {
        b().scheduler()
            .scheduleJob("m" + thread + "." + i, job("many").at(Instant.now()).keep(ofSeconds(1)));
      }
    });
    eventually(done::size, count -> count == JOBS);
  }

  private static void placement() throws Exception {
    var runs = new ConcurrentHashMap<String, List<Coterie>>();
    for (var one : ALL) {
      use(one.scheduler().registerJobRunner("tick", run -> {
        runs.merge(run.job() + run.scheduled(), List.of(one),
            (old, added) -> Stream.concat(old.stream(), added.stream()).toList());
        return Result.done();
      }));
    }
    for (int i = 0; i < 20; i++) {
      schedule("tick" + i, job("tick").every(ofMillis(100)).onOverlap(JobConfig.Overlap.ALLOW));
    }
    eventually(runs::size, count -> count >= 1000);
    need(runs.values().stream().allMatch(by -> by.size() == 1)
        && runs.values().stream().flatMap(List::stream).distinct().count() == 3,
        "a run twice, or not on all instances");
    a().scheduler().unregisterJobRunner("tick");
    runs.clear();
    Thread.sleep(700);
    need(!runs.isEmpty() && runs.values().stream().noneMatch(by -> by.contains(a())),
        "runs after unregistering, or none elsewhere");
  }

  // This follows Jira's SUBSCRIPTION_ID.
  private static void parameters() throws Exception {
    var given = Map.<String, Object>of("SUBSCRIPTION_ID", Long.MAX_VALUE, "whole", 3.0, "part", 0.1,
        "on", true, "text", "\"\\\n\u00e4\ud83d\ude00", "list", List.of(1L, 2L), "none", List.of(),
        "map", Map.of("ids", List.of(Long.MAX_VALUE), "rows", List.of(Map.of("whole", 3.0))));
    var run = runOnce(job("single").withParameters(given));
    need(run.attempt() == 1 && run.fence() > 0 && !run.stop().isSet(), "attempt or fence is wrong");
    need(run.parameters().equals(given), given + " arrives as " + run.parameters());
  }

  private static void parameterTypes() throws Exception {
    var large = job("x").every(ofMinutes(9)).withParameter("p", "x".repeat(70_000));
    need(fails(() -> a().scheduler().scheduleJob("big", large)).equals("limit"),
        "over 64 KiB is accepted");
    var config = job("single").withParameter("n", 7).withParameter("d", 0.5)
        .withParameter("b", true).withParameter("list", new String[] {"x"});
    var received = runOnce(config).parameters();
    need(received.equals(Map.of("n", 7L, "d", 0.5, "b", true, "list", List.of("x"))),
        "typed parameters arrive as " + received);
    var call = "JobConfig.local().withParameter(\"p\", %s)";
    need(compiles(call.formatted("1")), "a number does not compile");
    for (var value : List.of("Duration.ZERO", "Instant.EPOCH", "java.math.BigDecimal.ONE")) {
      need(!compiles(call.formatted(value)), value + " compiles");
    }
    need(fails(() -> job("single").withParameters(Map.of("p", new Object())))
        .equals("IllegalArgumentException"), "any object is accepted in a map");
    for (var value : List.of(new BigDecimal("0.12345678901234567890"), Duration.ofNanos(1))) {
      var code = fails(() -> runOnce(job("single").withParameters(Map.of("p", value))));
      limitation(!code.isEmpty(), "withParameters rounds a BigDecimal or a Duration, as it has"
          + " documented since its release; only withParameter is exact");
    }
  }

  private static void history() throws Exception {
    use(b().scheduler().registerJobRunner("says", run -> {
      if (run.job().equals("bad")) {
        throw new IOException("disk gone");
      }
      return Result.done("x".repeat(300));
    }));
    for (var id : List.of("good", "bad")) {
      schedule(id, job("says").at(Instant.now()));
    }
    eventually(() -> outcomes("good"), List.of("success")::equals);
    eventually(() -> outcomes("bad"), List.of("failed")::equals);
    var good = c().scheduler().history("good", 1).get(0);
    need(good.message().length() == 255
        && c().scheduler().history("bad", 1).get(0).message().contains("disk gone"),
        "wrong messages");
    need(c().scheduler().jobs().anyMatch(
        one -> one.id().equals("bad") && one.last().isPresent() && one.lastOutcome().isPresent()),
        "not listed");
    also(good.instance().equals(Optional.of("default/n1")), "run by " + good.instance());
  }

  private static void overlap() throws Exception {
    var running = new AtomicInteger();
    var most = new AtomicInteger();
    for (var one : ALL) {
      use(one.scheduler().registerJobRunner("slow", run -> {
        int weight = run.job().equals("skip") ? 1 : 0;
        most.accumulateAndGet(running.addAndGet(weight), Math::max);
        Thread.sleep(500);
        running.addAndGet(-weight);
        return Result.done();
      }));
    }
    schedule("skip", job("slow").every(ofMillis(200)));
    schedule("allow", job("slow").every(ofMillis(200)).onOverlap(JobConfig.Overlap.ALLOW));
    Thread.sleep(2000);
    need(most.get() == 1 && outcomes("skip").contains("skipped")
        && !outcomes("allow").contains("skipped") && outcomes("allow").size() > 6,
        "overlap policy ignored");
  }

  private static void replacement() throws Exception {
    var times = new CopyOnWriteArrayList<Instant>();
    var made = new AtomicInteger();
    Supplier<JobConfig> config = () -> job("second").cron("* * * * * ?");
    use(c().scheduler()
        .registerJobRunner("second", run -> Result.done("" + times.add(run.scheduled()))));
    together(3,
        i -> made.addAndGet(ALL.get(i).scheduler().scheduleJob("once", config.get()) ? 1 : 0));
    use(() -> a().scheduler().unscheduleJob("once"));
    need(made.get() == 1 && !a().scheduler().putJob("once", config.get()),
        "created " + made + " times");
    for (int i = 0; i < 40; i++) {
      ALL.get(i % 3).scheduler().putJob("once", config.get().withParameter("v", i));
      Thread.sleep(100);
    }
    need(times.size() > 2 && IntStream.range(1, times.size())
        .allMatch(i -> times.get(i).equals(times.get(i - 1).plusSeconds(1))), "times " + times);
    schedule("hourly", job("second").every(ofMinutes(60)));
    var next = a().scheduler().getJobDetails("hourly").get().next();
    b().scheduler().putJob("hourly", job("second").every(ofMinutes(60)).withParameter("v", 2));
    need(a().scheduler().getJobDetails("hourly").get().next().equals(next),
        "a new parameter restarts the interval");
  }

  private static void localJobs() throws Exception {
    var first = new AtomicInteger();
    var second = new AtomicInteger();
    try (var client = neighbour()) {
      client.scheduler().scheduleLocal("sweep", everyTenthOfASecond(), counting(first));
      use(b().scheduler().scheduleLocal("sweep", everyTenthOfASecond(), counting(second)));
      eventually(() -> Math.min(first.get(), second.get()), count -> count > 2);
      for (var one : List.of(client, b())) {
        var own = Optional.of("default/" + one.instance().name());
        var runs = one.scheduler().localHistory("sweep", 100);
        also(runs.stream().allMatch(run -> run.instance().equals(own))
            && runs.stream().filter(run -> run.message().equals("1")).count() == 1,
            "the history of " + own + " is " + runs);
      }
    }
    int before = first.get();
    neighbour().instance().register();
    Thread.sleep(400);
    need(first.get() == before && c().scheduler().getJobDetails("sweep").isEmpty(),
        "survived its client");
  }
}
