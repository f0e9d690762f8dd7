package coterie;

import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Threads;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Supplies a worker with the runs of a job that only this client knows. It runs on the loop. */
final class LocalJob implements Worker.Supply, WorkItem.Origin {
  private static final Set<String> SCHEDULE_FIELDS = Set.of("cron", "zone", "dst_gap",
      "dst_overlap", "every_ms", "at", "begin", "end", "except");
  private static final int PAGE = 100;
  /** The rules of a time zone can change. */
  private static final Duration REFRESH = Duration.ofMinutes(30);
  /** The wall clock can jump, so it is read at least this often. */
  private static final Duration TICK = Duration.ofSeconds(1);

  private final Worker worker;
  private final Transport transport;
  private final Instance instance;
  private final Definition job;
  private final Loop.Timer timer;
  private final Deque<Instant> times = new ArrayDeque<>();
  private Instant lastDue = Instant.MIN;
  private long fetchedAt;
  private boolean fetching;
  private boolean hasTimes;
  private boolean hasLastTime;
  private boolean running;
  private boolean stopped;

  /** A job's id, its schedule fields and its parameters. */
  record Definition(String id, Map<String, Object> schedule, Map<String, Object> parameters) {
    static Definition of(String id, JobConfig config) {
      var schedule = new HashMap<>(config.members());
      var parameters = Json.parse(Request.utf8(Json.write(schedule))).object("params").asMap();
      schedule.remove("params");
      for (var field : schedule.keySet()) {
        if (!SCHEDULE_FIELDS.contains(field)) {
          throw new IllegalArgumentException("a local job does not support the option " + field
              + ": start with JobConfig.local(), and set only a schedule and parameters");
        }
      }
      // A fixed start keeps the interval's phase from one request to the next.
      if (schedule.get("every_ms") instanceof Duration interval) {
        schedule.putIfAbsent("begin", now().plusMillis(interval.toMillis()));
      }
      return new Definition(id, schedule, parameters);
    }
  }

  LocalJob(Worker worker, Instance instance, Definition job) {
    this.worker = worker;
    this.instance = instance;
    this.job = job;
    transport = worker.client().transport();
    timer = transport.loop().timer(this::tick);
  }

  @Override
  public void recover() {
    running = worker.freeSlots() == 0;
    if (hasTimes) {
      instance.whenStateIsKnown(this::tick);
    }
  }

  @Override
  public void start() {
    // A single run that is already due starts at once.
    fetch(job.schedule().get("at") instanceof Instant at ? at.minusSeconds(1) : now());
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
    transport.loop().post(then);
  }

  private static Instant now() {
    return Instant.ofEpochMilli(System.currentTimeMillis());
  }

  private void tick() {
    if (stopped) {
      return;
    }
    var now = now();
    boolean isDue = false;
    while (!times.isEmpty() && !times.peek().isAfter(now)) {
      lastDue = times.remove();
      isDue = true;
    }
    if (isDue && !running && instance.active()) {
      running = true;
      var run = Map.of("job", job.id(), "scheduled", lastDue, "attempt", 1,
          "params", job.parameters());
      var lease = new Lease(transport, () -> { });
      worker.offer(new WorkItem(Json.of(Map.of("run", run)), 0, lease, this));
      worker.advance();
    }
    if (hasLastTime && times.isEmpty() && !running) {
      worker.beginToEnd();
    } else if (!fetching && (!hasLastTime && times.size() < PAGE / 2
        || System.nanoTime() - fetchedAt > REFRESH.toNanos())) {
      fetch(now.isAfter(lastDue) ? now : lastDue);
    }
    timer.setIn(Math.min(TICK.toNanos(),
        Threads.nanos(times.isEmpty() ? TICK : Duration.between(now, times.peek()))));
  }

  private void fetch(Instant from) {
    fetching = true;
    var query = new HashMap<>(job.schedule());
    query.putAll(Map.of("from", from, "count", PAGE));
    transport.fetch(new Request("POST", "schedule").json(query).repeatable(), (body, error) -> {
      if (error == null) {
        onTimes(body.texts("times"));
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

  private void onTimes(List<String> page) {
    fetching = false;
    hasTimes = true;
    fetchedAt = System.nanoTime();
    hasLastTime = page.size() < PAGE;
    times.clear();
    page.stream().map(Instant::parse).filter(lastDue::isBefore).forEach(times::add);
    worker.onReady();
    instance.whenStateIsKnown(this::tick);
  }
}
