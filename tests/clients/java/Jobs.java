package coterie;

import static coterie.Kit.FOLDER;
import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.eventually;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;

import coterie.internal.Json;
import java.io.IOException;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import java.util.stream.LongStream;

/** Job parameters, and local jobs without a node. */
final class Jobs {
  private Jobs() { }

  static void run() {
    parameters();
    localJobs();
  }

  private static void parameters() {
    test("job parameters are converted as documented", () -> {
      var runs = new LinkedBlockingQueue<Map<String, Object>>();
      var config = JobConfig.local().at(Instant.now()).withParameters(Map.of(
          "price", new BigDecimal("19.990"), "id", new BigDecimal(Long.MAX_VALUE),
          "wait", Duration.ofSeconds(2, 1), "when", Instant.EPOCH))
          .withParameter("n", 1).withParameter("flags", new boolean[] {true});
      try (var client = offline()) {
        client.scheduler()
            .scheduleLocal("once", config, run -> Result.done("" + runs.add(run.parameters())));
        same(next(runs), Map.of("price", 19.99, "id", Long.MAX_VALUE, "wait", 2000L,
            "when", "1970-01-01T00:00:00Z", "n", 1L, "flags", List.of(true)));
      }
    });
  }

  private static void localJobs() {
    test("an interval needs no node, ends in time and has a history", () -> {
      var begin = Instant.now().plusMillis(200).truncatedTo(ChronoUnit.MILLIS);
      var config = JobConfig.local().every(Duration.ofMillis(100)).begin(begin);
      var calls = new AtomicInteger();
      try (var client = offline()) {
        var jobs = client.scheduler();
        try (var job = jobs.scheduleLocal("sweep", config, run -> calls.incrementAndGet() == 1
            ? null : Result.done("\u00e4".repeat(200)))) {
          eventually(() -> calls.get() > 2);
        }
        var runs = jobs.localHistory("sweep", 100).stream()
            .filter(run -> run.started().isPresent()).toList();
        same(runs.get(runs.size() - 1).outcome(), Optional.of("failed"));
        same(runs.get(0).message(), "\u00e4".repeat(127));
        var ending = jobs.scheduleLocal("ends", config.end(begin.plusSeconds(1)), run -> null);
        holds(ending.ended().await(LONG) && ending.failure().isEmpty());
        same(jobs.localHistory("unknown", 1), List.of());
      }
      var times = LocalJob.Definition.of("ends", config).timesAfter(begin).orElseThrow();
      same(times.stream().map(time -> time.toEpochMilli() - begin.toEpochMilli()).toList(),
          LongStream.rangeClosed(1, 9).mapToObj(n -> 100 * n).toList());
    });
    test("a cron job reports when its times run out", () -> {
      var errors = new LinkedBlockingQueue<CoterieException>();
      try (var mock = new SessionMock(); var c = mock.builder().onError(errors::add).connect()) {
        var config = JobConfig.local().cron("* * * * * ?");
        beside(() -> c.scheduler().scheduleLocal("j", config, run -> Result.done()));
        var pages = new AtomicInteger();
        mock.expect("POST", "schedule").reply(asked -> {
          if (pages.incrementAndGet() == 1) {
            answerTimes(asked, Duration.ofMillis(1));
          }
        });
        eventually(() -> next(errors).getMessage().contains("job j has run out of times"));
      }
    });
    Protocol.scripted("the times of a cron job are fetched a day ahead", (mock, c) -> {
      var config = JobConfig.local().cron("0 * * * * ?");
      var dayAhead = Instant.now().plus(Duration.ofDays(1));
      var latest = new AtomicReference<>(Instant.MIN);
      beside(() -> c.scheduler().scheduleLocal("j", config, run -> Result.done()));
      mock.expect("POST", "schedule")
          .reply(asked -> latest.set(answerTimes(asked, Duration.ofMinutes(1))));
      eventually(() -> latest.get().isAfter(dayAhead));
    });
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
