package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import coterie.internal.Json;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.logging.Logger;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** The management of jobs, their parameters, and local jobs. */
final class JobsTest extends Fixture {
  @Test
  void jobIsScheduledPausedRunCancelledAndRemoved() throws Exception {
    var jobs = a.scheduler();
    var parameters = Map.of("n", 1L, "list", List.of("x", "y"), "half", 0.5);
    var config = JobConfig.forJobRunnerKey("r").cron("0 0 0 1 1 ? 2199").zone("UTC")
        .onOverlap(JobConfig.Overlap.ALLOW).withParameters(parameters);
    assertTrue(jobs.scheduleJob(ODD, config) && !jobs.scheduleJob(ODD, config));
    assertTrue(!jobs.scheduleJobIfAbsent(ODD, config.rerunIfLost()));
    assertTrue(jobs.scheduleJob(ODD, config) && !jobs.putJob(ODD, config));
    fails("bad_cron", () -> jobs.putJob("bad", JobConfig.forJobRunnerKey("r").cron("x")));
    jobs.pause(ODD);
    assertTrue(jobs.getJobDetails(ODD).get().paused());
    jobs.resume(ODD);
    var runs = new LinkedBlockingQueue<Scheduler.Run>();
    Handler<Scheduler.Run> runner = run -> {
      runs.add(run);
      return run.stop().await(LONG) ? Result.done("stopped") : Result.reject("no stop");
    };
    var running = b.scheduler().registerJobRunner("r", runner);
    fails("exists", () -> b.scheduler().registerJobRunner("r", runner));
    try (var other = at("b"); var first = withoutSessions("b"); var second = withoutSessions("b")) {
      other.scheduler().registerJobRunner("r", runner);
      first.scheduler().registerJobRunner("bound", runner);
      fails("exists", () -> second.scheduler().registerJobRunner("bound", runner));
    }
    eventually(() -> jobs.getJobsByJobRunnerKey("r").allMatch(Scheduler.Job::runnable));
    jobs.runNow(ODD);
    assertEquals(parameters, next(runs).parameters());
    assertTrue(jobs.getJobsByJobRunnerKey("r").findAny().orElseThrow().owner().isPresent());
    assertEquals(1, jobs.cancelRuns(ODD));
    eventually(() -> jobs.history(ODD, 1).get(0), run -> run.message().endsWith("stopped"));
    b.scheduler().unregisterJobRunner("r");
    assertTrue(running.ended().isSet());
    jobs.unscheduleJob(ODD);
    assertTrue(jobs.getJobDetails(ODD).isEmpty() && jobs.jobs().noneMatch(j -> j.id().equals(ODD)));
  }

  @Test
  void definitionCanBeReadAndScheduledAgain() {
    var jobs = a.scheduler();
    var parameters = Map.of("whole", 1.0, "big", Long.MAX_VALUE, "map", Map.of("k", List.of(1L)));
    jobs.scheduleJob("read", JobConfig.forJobRunnerKey("read").cron("0 3 1 1 *").zone("Asia/Tokyo")
        .begin(Instant.parse("2100-01-01T00:00:00.001Z")).except("12-24").withParameters(parameters)
        .retries(3, Duration.ofSeconds(7)).tags(Map.of("disk", "big")));
    var definition = jobs.getJobDetails("read").get().definition().get();
    assertEquals(7_000L, definition.toMap().get("retry_pause_ms"));
    assertTrue(!jobs.scheduleJob("read", definition));
    assertTrue(jobs.scheduleJob("read", definition.withParameter("more", true)));
    assertEquals(parameters.get("map"), jobs.getJobDetails("read").get().parameters().get("map"));
    jobs.unscheduleJob("read");
  }

  @Test
  void immediateJobRunsAgainOnlyIfItIsReplaced() throws Exception {
    var jobs = a.scheduler();
    var runs = new LinkedBlockingQueue<Object>();
    var config = JobConfig.forJobRunnerKey("migrate").immediately();
    try (var runner = jobs.registerJobRunner("migrate",
        run -> Result.done("" + runs.add(run.parameters().get("v"))))) {
      jobs.scheduleJob("migrate", config.withParameter("v", 1));
      assertEquals(1L, next(runs));
      eventually(() -> jobs.history("migrate", 1).get(0).outcome().isPresent());
      assertTrue(jobs.scheduleJob("migrate", config.withParameter("v", 2)));
      assertTrue(jobs.getJobDetails("migrate").get().next().isEmpty());
      assertEquals(1, jobs.history("migrate", 9).size());
      jobs.putJob("migrate", config.withParameter("v", 3));
      assertEquals(3L, next(runs));
    }
    jobs.unscheduleJob("migrate");
  }

  @Test
  void nodesWarningIsLoggedOnceForEachDefinition() throws Exception {
    var logged = new CopyOnWriteArrayList<String>();
    var logger = Logger.getLogger("coterie");
    logger.setFilter(line -> !logged.add(line.getLevel() + " " + line.getMessage()));
    try {
      var jobs = a.scheduler();
      var config = JobConfig.forJobRunnerKey("weekly").cron("0 0 9 ? * 2");
      jobs.putJob("named", JobConfig.forJobRunnerKey("weekly").cron("0 0 9 ? * MON"));
      jobs.putJob("put", config);
      jobs.scheduleJob("scheduled", config);
      var generated = jobs.scheduleJobWithGeneratedId(config);
      List.of("named", "put", "scheduled", generated).forEach(jobs::unscheduleJob);
      // This schedule needs many pages of times for one day.
      var local = JobConfig.local().cron("* * * ? * 1-7");
      var runs = new Semaphore(0);
      try (var job = jobs.scheduleLocal("local", local, run -> {
        runs.release();
        return Result.done();
      })) {
        runs.acquire(3);
      }
      assertEquals(List.of("put", "scheduled", generated, "local"), logged.stream()
          .filter(line -> line.contains("job "))
          .map(line -> line.replaceFirst("^WARNING the .*?job (\\S+): .+", "$1")).toList());
    } finally {
      logger.setFilter(null);
    }
  }

  @Test
  void jobSkipsExcludedDatesAndHasNoOutputBeforeItRuns() {
    var jobs = a.scheduler();
    jobs.putJob("off", JobConfig.forJobRunnerKey("off").cron("0 0 0 * 1 ? 2199").except("01-01"));
    assertEquals(Instant.parse("2199-01-02T00:00:00Z"),
        jobs.getJobDetails("off").get().next().get());
    assertTrue(jobs.output("off").isEmpty() && jobs.output("off", 1).isEmpty());
  }

  @Test
  void closeWaitsForARunThatOutlastsTheDrainAndReportsItAsLost() throws Exception {
    try (var client = mock.builder().sessions(false).drain(Duration.ofMillis(50)).connect()) {
      var began = new LinkedBlockingQueue<Signal>();
      var mayEnd = new Semaphore(0);
      var started = beside(() -> client.scheduler().registerJobRunner("r", run -> {
        began.add(run.stop());
        mayEnd.acquireUninterruptibly();
        return Result.requeue();
      }));
      var stream = mock.next().stream("'type':'ready','ticket':'w.0'", "'type':'work','ticket':"
          + "'w.1','run':{'job':'j','scheduled':'2026-01-01T00:00:00Z','attempt':1,'fence':'1',"
          + "'params':{}}");
      var stop = next(began);
      var runner = done(started);
      var closed = beside(() -> {
        runner.close();
        return true;
      });
      mock.next().answer("{}");
      boolean waits = stop.await(LONG) && !runner.ended().await(Duration.ofMillis(300));
      mayEnd.release();
      assertTrue(waits);
      var result = mock.next();
      assertTrue(result.body().contains("lost"));
      result.answer("{}");
      stream.say("'type':'end','error':null").cut();
      assertTrue(done(closed));
    }
  }

  @Test
  void parametersAreConvertedAsDocumented() throws Exception {
    var runs = new LinkedBlockingQueue<Map<String, Object>>();
    var config = JobConfig.local().at(Instant.now()).withParameters(Map.of(
        "price", new BigDecimal("19.990"), "id", new BigDecimal(Long.MAX_VALUE),
        "wait", Duration.ofSeconds(2, 1), "when", Instant.EPOCH))
        .withParameter("n", 1).withParameter("flags", new boolean[] {true});
    try (var client = offline()) {
      client.scheduler()
          .scheduleLocal("once", config, run -> Result.done("" + runs.add(run.parameters())));
      assertEquals(Map.of("price", 19.99, "id", Long.MAX_VALUE, "wait", 2000L,
          "when", "1970-01-01T00:00:00Z", "n", 1L, "flags", List.of(true)), next(runs));
    }
  }

  @Test
  void numberThatWouldBeRoundedIsRefused() {
    for (var number : List.of(new BigDecimal("1.234567890123456789"), new BigDecimal("1E-400"),
        new BigDecimal("9007199254740993.0"), new BigInteger("12345678901234567891"))) {
      for (var value : List.of(number, List.of(number), Map.of("nested", number))) {
        var error = assertThrows(IllegalArgumentException.class,
            () -> JobConfig.local().withParameters(Map.of("n", value)));
        assertTrue(error.getMessage().contains(number + ", which would be read back as"));
      }
    }
    var exact = List.of(BigInteger.valueOf(Long.MIN_VALUE), BigInteger.TEN.pow(20), 0.1f, 2e23f,
        new BigDecimal("0.10"), Double.MIN_VALUE, -0.0);
    assertEquals(List.of(Long.MIN_VALUE, 1e20, 0.1, 2e23, 0.1, Double.MIN_VALUE, -0.0),
        JobParameters.checked("n", exact));
    assertEquals(List.of(19.99, 0x1p64),
        JobParameters.checked("n", List.of(new BigDecimal(19.99), BigInteger.TWO.pow(64))));
  }

  @Test
  void nestedParametersArriveUnchanged() throws Exception {
    var filter = Map.of("ids", List.of(Long.MAX_VALUE, 3.0), ODD, Map.of("\"\n", true));
    var given = Map.of("filter", filter, "rows", List.of(List.of(1L), Map.of()), "empty", Map.of(),
        "flat", List.of("x"), "text", "{\"a\":1}");
    var config = JobConfig.forJobRunnerKey("nested").at(Instant.now()).withParameters(given);
    var runs = new LinkedBlockingQueue<Map<String, Object>>();
    Handler<Scheduler.Run> runner = run -> Result.done("" + runs.add(run.parameters()));
    b.scheduler().registerJobRunner("nested", runner);
    a.scheduler().scheduleJob("nested", config);
    assertEquals(given, b.scheduler().getJobDetails("nested").get().parameters());
    assertEquals(given, next(runs));
    b.scheduler()
        .scheduleLocal("nested", JobConfig.local().at(Instant.now()).withParameters(given), runner);
    assertEquals(given, next(runs));
    a.scheduler().unscheduleJob("nested");
  }

  @Test
  void onlyNestedParametersAreStoredAsJson() {
    var descending = new TreeMap<>(Map.of("a", 1, "b", 2)).descendingMap();
    var config = JobConfig.local().withParameters(Map.of("map", descending, "flat", List.of(1)))
        .withParameter("n", 0.5);
    assertEquals(Map.of("map", "{\"a\":1,\"b\":2}", "coterie.json", List.of("map"), "flat",
        List.of(1L), "n", 0.5), config.members().get("params"));
    assertEquals(Map.of("n", 1L), config.withParameters(Map.of("n", 1)).members().get("params"));
    var foreign = Map.of("coterie.json", List.of("text"), "text", "{");
    assertEquals(foreign, JobParameters.decode(Json.of(foreign)));
  }

  @Test
  void parametersThatCannotBeStoredAreRefused() {
    var cycle = new ArrayList<Object>();
    cycle.add(cycle);
    for (var value : Arrays.asList(Double.NaN, null, Set.of(1), new int[0], cycle)) {
      var nested = Map.of("p", Collections.singletonList(Collections.singletonMap("q", value)));
      var error = assertThrows(IllegalArgumentException.class,
          () -> JobConfig.local().withParameters(nested));
      assertTrue(error.getMessage().startsWith("the job parameter 'p[0].q"), error::getMessage);
    }
    assertThrows(IllegalArgumentException.class,
        () -> JobConfig.local().withParameter("coterie.json", new String[] {"p"}));
  }

  @Test
  void intervalNeedsNoNodeEndsInTimeAndHasAHistory() throws Exception {
    var begin = Instant.now().plusMillis(200).truncatedTo(ChronoUnit.MILLIS);
    var config = JobConfig.local().every(Duration.ofMillis(100)).begin(begin);
    var calls = new AtomicInteger();
    try (var client = offline()) {
      var jobs = client.scheduler();
      try (var job = jobs.scheduleLocal("sweep", config, run -> calls.incrementAndGet() == 1
          ? null : Result.done("\u00e4".repeat(200)))) {
        eventually(calls::get, count -> count > 2);
      }
      var runs = jobs.localHistory("sweep", 100).stream()
          .filter(run -> run.started().isPresent()).toList();
      assertEquals(Optional.of("failed"), runs.get(runs.size() - 1).outcome());
      assertEquals("\u00e4".repeat(127), runs.get(0).message());
      var ending = jobs.scheduleLocal("ends", config.end(begin.plusSeconds(1)), run -> null);
      assertTrue(ending.ended().await(LONG) && ending.failure().isEmpty());
      assertEquals(List.of(), jobs.localHistory("unknown", 1));
    }
    var times = LocalJob.Definition.of("ends", config, null).timesAfter(begin).orElseThrow();
    assertEquals(LongStream.rangeClosed(1, 9).mapToObj(n -> 100 * n).toList(),
        times.stream().map(time -> time.toEpochMilli() - begin.toEpochMilli()).toList());
  }

  @Test
  void localJobKeepsItsIntervalAcrossPages() throws Exception {
    var times = new LinkedBlockingQueue<Long>();
    var config = JobConfig.local().every(Duration.ofMillis(100));
    a.scheduler().scheduleLocal("tick", config, run -> {
      times.add(run.scheduled().toEpochMilli());
      return Result.done();
    });
    fails("exists", () -> a.scheduler().scheduleLocal("tick", config, r -> Result.done()));
    long first = next(times);
    for (long last = first; last - first <= 10_000;) {
      long time = next(times);
      assertTrue(time > last && (time - first) % 100 == 0);
      last = time;
    }
  }

  @Test
  void rescheduledLocalJobKeepsItsTimesUnlessItsScheduleChanges() throws Exception {
    try (var client = offline()) {
      var jobs = client.scheduler();
      var times = new ArrayList<Long>();
      jobs.scheduleLocal("j", JobConfig.local().every(Duration.ofDays(1)), run -> null).close();
      for (int release = 0; release < 4; release++) {
        var runs = new LinkedBlockingQueue<Instant>();
        var config = JobConfig.local().every(Duration.ofMillis(200)).withParameter("n", release);
        try (var job = jobs.scheduleLocal("j", config,
            run -> Result.done("" + runs.add(run.scheduled())))) {
          times.add(next(runs).toEpochMilli());
        }
      }
      assertEquals(1, times.stream().map(time -> time % 200).distinct().count());
    }
  }

  @Test
  void overdueLocalJobRunsOnceAndInvalidOnesAreRefused() throws Exception {
    var runs = new LinkedBlockingQueue<Map<String, Object>>();
    Handler<Scheduler.Run> handler = run -> Result.done("" + runs.add(run.parameters()));
    var jobs = b.scheduler();
    var once = JobConfig.local().at(Instant.now().minus(LONG)).withParameters(Map.of("n", 1));
    assertTrue(jobs.scheduleLocal("once", once, handler).ended().await(LONG));
    assertEquals(List.of(Map.of("n", 1L)), List.copyOf(runs));
    fails("bad_cron", () -> jobs.scheduleLocal("bad", JobConfig.local().cron("x"), handler));
    assertThrows(IllegalArgumentException.class,
        () -> jobs.scheduleLocal("bad", once.rerunIfLost(), handler));
  }

  @Test
  void cronJobReportsWhenItsTimesRunOut() throws Exception {
    var errors = new LinkedBlockingQueue<CoterieException>();
    try (var c = mock.builder().onError(errors::add).connect()) {
      var config = JobConfig.local().cron("* * * * * ?");
      beside(() -> c.scheduler().scheduleLocal("j", config, run -> Result.done()));
      var pages = mock.expect("POST", "schedule");
      pages.reply(asked -> {
        if (asked.body().equals(pages.first().body())) {
          answerTimes(asked, Duration.ofMillis(1));
        }
      });
      eventually(() -> next(errors), e -> e.getMessage().contains("job j has run out of times"));
    }
  }

  @Test
  void cronTimesAreFetchedADayAhead() throws Exception {
    var config = JobConfig.local().cron("0 * * * * ?");
    var dayAhead = Instant.now().plus(Duration.ofDays(1));
    var latest = new AtomicReference<>(Instant.MIN);
    beside(() -> named.scheduler().scheduleLocal("j", config, run -> Result.done()));
    mock.expect("POST", "schedule")
        .reply(asked -> latest.set(answerTimes(asked, Duration.ofMinutes(1))));
    eventually(latest::get, dayAhead::isBefore);
  }

  /** Responds with a full page of times, and returns the last of them. */
  private static Instant answerTimes(Mock.Asked asked, Duration step) throws IOException {
    var from = asked.json().time("from").orElseThrow();
    var times = IntStream.rangeClosed(1, 100).mapToObj(i -> from.plus(step.multipliedBy(i)))
        .toList();
    asked.answer(Json.write(Map.of("times", times)));
    return times.get(99);
  }

  private static Coterie offline() {
    return Coterie.builder().addresses(FOLDER.resolve("absent").toString()).connect();
  }
}
