package coterie;

import coterie.internal.Json;
import coterie.internal.Log;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Threads;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/** Supplies a worker with the runs of a job that only this client knows. It runs on the loop. */
final class LocalJob implements Worker.Supply, WorkItem.Origin {
  private static final Set<String> SCHEDULE_FIELDS = Set.of("cron", "zone", "dst_gap",
      "dst_overlap", "every_ms", "at", "begin", "end", "except");
  private static final int PAGE = 100;
  /** The times that a node computes are fetched this far ahead, to outlast an outage. */
  private static final Duration HORIZON = Duration.ofDays(1);
  private static final int MAX_TIMES = 3600;
  private static final Duration MIN_INTERVAL = Duration.ofMillis(100);
  /** The rules of a time zone can change. */
  private static final Duration REFRESH = Duration.ofMinutes(30);
  /** The wall clock can jump, so it is read at least this often. */
  private static final Duration TICK = Duration.ofSeconds(1);

  private final Worker worker;
  private final Transport transport;
  private final Lifecycle lifecycle;
  private final LocalHistory history;
  private final Definition job;
  private final Loop.Timer timer;
  private final Deque<Instant> times = new ArrayDeque<>();
  private Instant lastDue = Instant.MIN;
  private long fetchedAt;
  private boolean fetching;
  private boolean hasTimes;
  private boolean hasLastTime;
  private boolean isComputedLocally;
  private boolean hasRunOut;
  private boolean running;
  private boolean stopped;

  /** A job's id, its schedule fields as given and as completed, and its parameters. */
  record Definition(String id, Map<String, Object> given, Map<String, Object> schedule,
      Map<String, Object> parameters) {
    /** `previous` is the last definition with this id, or null. */
    static Definition of(String id, JobConfig config, Definition previous) {
      var schedule = new HashMap<>(config.members());
      var parameters = Json.parse(Request.utf8(Json.write(schedule))).object("params").asMap();
      schedule.remove("params");
      for (var field : schedule.keySet()) {
        if (!SCHEDULE_FIELDS.contains(field)) {
          throw new IllegalArgumentException("a local job does not support the option " + field
              + ": start with JobConfig.local(), and set only a schedule and parameters");
        }
      }
      var given = Map.copyOf(schedule);
      // A fixed start keeps the interval's phase from one request or definition to the next.
      if (previous != null && previous.given.equals(given)) {
        schedule.putAll(previous.schedule);
      } else if (schedule.get("every_ms") instanceof Duration interval) {
        schedule.putIfAbsent("begin", now().plusMillis(interval.toMillis()));
      }
      return new Definition(id, given, schedule, parameters);
    }

    /**
     * Returns a page of the times after `from`, if the schedule is a valid interval or single time.
     * Other schedules need a node, which has the calendar and explains what is invalid.
     */
    Optional<List<Instant>> timesAfter(Instant from) {
      if (schedule.size() == 1 && schedule.get("at") instanceof Instant at) {
        return Optional.of(Stream.of(toMillis(at)).filter(from::isBefore).toList());
      }
      if (Set.of("every_ms", "begin", "end").containsAll(schedule.keySet())
          && schedule.get("every_ms") instanceof Duration every
          && every.compareTo(MIN_INTERVAL) >= 0 && schedule.get("begin") instanceof Instant begin
          && schedule.getOrDefault("end", Instant.MAX) instanceof Instant end
          && begin.isBefore(end)) {
        long step = every.toMillis();
        long first = Math.floorDiv(from.toEpochMilli() - begin.toEpochMilli(), step) + 1;
        return Optional.of(LongStream.iterate(Math.max(0, first), n -> n + 1).limit(PAGE)
            .mapToObj(n -> toMillis(begin).plusMillis(n * step)).takeWhile(end::isAfter).toList());
      }
      return Optional.empty();
    }
  }

  LocalJob(Worker worker, Lifecycle lifecycle, Definition job, LocalHistory history) {
    this.worker = worker;
    this.lifecycle = lifecycle;
    this.history = history;
    this.job = job;
    transport = worker.client().transport();
    timer = transport.loop().timer(this::tick);
  }

  @Override
  public void recover() {
    running = worker.freeSlots() == 0;
    if (hasTimes) {
      lifecycle.whenKnown(this::tick);
    }
  }

  @Override
  public void start() {
    // A single run that is already due starts at once.
    fetch(job.schedule().get("at") instanceof Instant at ? at.minusSeconds(1) : now(), true);
  }

  @Override
  public void stop() {
    stopped = true;
  }

  @Override
  public boolean isStopped() {
    return stopped;
  }

  @Override
  public void close() {
    timer.cancel();
  }

  @Override
  public boolean followsInstance() {
    return true;
  }

  @Override
  public void report(WorkItem item, Result result, Runnable then) {
    running = false;
    history.addFinished(job.id(), item.line().object("run").time("scheduled").orElseThrow(),
        item.elapsed(), result);
    transport.loop().post(then);
  }

  private static Instant now() {
    return Instant.ofEpochMilli(System.currentTimeMillis());
  }

  private static Instant toMillis(Instant time) {
    return time.truncatedTo(ChronoUnit.MILLIS);
  }

  private void tick() {
    if (stopped) {
      return;
    }
    // A run that a state listener has scheduled must wait for the activation, not be skipped.
    if (worker.client().state() == Instance.State.ACTIVATING) {
      timer.setIn(MIN_INTERVAL.toNanos());
      return;
    }
    // A single run waits, because no later time would replace it.
    if (job.schedule().containsKey("at") && !times.isEmpty()
        && (running || !lifecycle.startsWork())) {
      timer.setIn(TICK.toNanos());
      return;
    }
    var now = now();
    boolean isDue = false;
    while (!times.isEmpty() && !times.peek().isAfter(now)) {
      lastDue = times.remove();
      isDue = true;
    }
    if (isDue && running) {
      history.addSkipped(job.id(), lastDue);
    } else if (isDue && lifecycle.startsWork()) {
      running = true;
      var run = Map.of("job", job.id(), "scheduled", lastDue, "attempt", 1,
          "params", job.parameters());
      var lease = new Lease(transport, () -> { });
      worker.offer(new WorkItem(Json.of(Map.of("run", run)), 0, lease, this));
      worker.advance();
    }
    if (hasLastTime && times.isEmpty() && !running) {
      worker.beginToEnd();
    } else {
      refill(now);
    }
    timer.setIn(Math.min(TICK.toNanos(),
        Threads.nanos(times.isEmpty() ? TICK : Duration.between(now, times.peek()))));
  }

  private void refill(Instant now) {
    if (fetching) {
      if (times.isEmpty() && !hasLastTime && !hasRunOut) {
        hasRunOut = true;
        transport.loop().reporter().report("the local job " + job.id() + " has run out of times",
            new Problem("unavailable", "it continues when a node can compute its schedule"));
      }
    } else if (times.isEmpty() && !hasLastTime
        || System.nanoTime() - fetchedAt > REFRESH.toNanos()) {
      fetch(now.isAfter(lastDue) ? now : lastDue, true);
    } else if (!hasLastTime && (times.size() < PAGE / 2 || !isComputedLocally
        && times.size() + PAGE <= MAX_TIMES && times.getLast().isBefore(now.plus(HORIZON)))) {
      fetch(times.getLast(), false);
    }
  }

  /** Obtains the times after `from`, which replace the known times or follow them. */
  private void fetch(Instant from, boolean replaces) {
    fetching = true;
    var computed = job.timesAfter(from);
    isComputedLocally = computed.isPresent();
    if (isComputedLocally) {
      transport.loop().post(() -> onTimes(computed.get(), replaces));
      return;
    }
    var query = new HashMap<>(job.schedule());
    query.putAll(Map.of("from", from, "count", PAGE));
    var request = new Request("POST", "schedule");
    transport.fetch(request.json(query).repeatable(), (body, error) -> {
      if (error == null) {
        if (!hasTimes) {
          transport.threads().execute(() -> Log.nodeWarning("the local job " + job.id(), body));
        }
        onTimes(body.texts("times").stream().map(Instant::parse).toList(), replaces);
      } else if (!worker.isReady() || !hasTimes && error.document().text("repeat").equals("no")) {
        worker.onFailed(error);
      } else if (!stopped) {
        transport.loop().reporter()
            .reportRecurring("cannot compute the next times of a local job", error);
        transport.loop().timer(hasTimes ? () -> fetching = false : this::start)
            .setIn(hasTimes ? 5 * TICK.toNanos() : TICK.toNanos());
      }
    });
  }

  private void onTimes(List<Instant> page, boolean replaces) {
    fetching = false;
    hasTimes = true;
    hasRunOut = false;
    hasLastTime = page.size() < PAGE;
    if (replaces) {
      fetchedAt = System.nanoTime();
      times.clear();
    }
    page.stream().filter(lastDue::isBefore).forEach(times::add);
    worker.onReady();
    lifecycle.whenKnown(this::tick);
  }
}
