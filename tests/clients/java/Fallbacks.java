package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.checkFallbacks;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;
import static coterie.Protocol.scripted;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Every fallback for an older cluster ends after its upgrade, against a scripted node. */
final class Fallbacks {
  private static final String READY = "'type':'ready','ticket':'w.0'";
  private static final String END = "'type':'end','error':null";

  private Fallbacks() { }

  static void run() {
    workers();
    cursors();
    locks();
    others();
  }

  /** Starts a test that outlasts the 30 s between two checks, and returns its end. */
  static Kit.Body beginUpgrade() {
    var upgraded = beside(() -> {
      try (var mock = new SessionMock(); var c = mock.builder().drain(Duration.ZERO).connect()) {
        mock.supported = false;
        var worker = beside(() -> c.queue("q").work(1, work -> Result.done()));
        var stream = mock.expect("POST", "work/queues").first().stream("'type':'beat'");
        done(worker);
        mock.supported = true;
        eventually(() -> {
          SessionMock.send(a -> a.say("'type':'beat'"), stream);
          return !mock.calls.isEmpty();
        });
        return mock.expect("PUT", "session/queues/?name=q&concurrency=1");
      }
    });
    return () -> test("a connected worker moves to a session by itself", () -> done(upgraded));
  }

  private static void upgrade(SessionMock mock, Coterie client) throws Exception {
    mock.supported = true;
    checkFallbacks(client);
  }

  /** Returns the next two requests, with those to the route `results` first. */
  private static List<SessionMock.Call> resultAndOther(SessionMock mock) throws Exception {
    var one = next(mock.calls);
    var two = next(mock.calls);
    return one.first().head().contains("/results") ? List.of(one, two) : List.of(two, one);
  }

  private static String entries(int... ids) {
    return IntStream.of(ids).mapToObj(id -> "{'id':" + id + ",'created':'2026-01-01T00:00:00Z'}")
        .collect(Collectors.joining(",", "[", "]"));
  }

  private static void workers() {
    scripted("a runner finishes its run on the stream while it moves to a session", (mock, c) -> {
      mock.supported = false;
      var stops = new LinkedBlockingQueue<Signal>();
      var mayEnd = new Semaphore(0);
      beside(() -> c.scheduler().registerJobRunner("r", run -> {
        stops.add(run.stop());
        mayEnd.acquire();
        return Result.done();
      }));
      mock.expect("POST", "work/jobs").first().stream(READY, "'type':'work','ticket':'w.1','run':"
          + "{'job':'j','scheduled':'2026-01-01T00:00:00Z'}");
      var stop = next(stops);
      checkFallbacks(c);
      eventually(() -> mock.opens.get() >= 2);
      mock.supported = true;
      eventually(() -> {
        checkFallbacks(c);
        return !mock.calls.isEmpty();
      });
      var calls = resultAndOther(mock);
      holds(calls.get(1).first().head().startsWith("PUT /v1/session/runners"));
      var results = calls.get(0);
      results.reply(a -> a.answer("{}"));
      holds(!stop.isSet());
      mayEnd.release();
      eventually(() -> results.attempts.stream().map(Mock.Asked::json)
          .anyMatch(j -> j.text("ticket").equals("w.1") && j.text("what").equals("done")));
    });
  }

  private static void cursors() {
    scripted("a consumer changes its cursor without losing or repeating an entry", (mock, c) -> {
      mock.supported = false;
      var batches = new LinkedBlockingQueue<List<Long>>();
      var mayEnd = new Semaphore(0);
      beside(() -> c.journal("j").process("c", 2, entries -> {
        batches.add(entries.stream().map(Journal.Entry::id).toList());
        mayEnd.acquire();
        return Result.done();
      }));
      var stream = mock.expect("POST", "work/journals").first()
          .stream(READY, "'type':'work','ticket':'w.1','entries':" + entries(3, 5));
      same(next(batches), List.of(3L, 5L));
      upgrade(mock, c);
      var results = mock.expect("POST", "results");
      results.reply(a -> a.answer("{}"));
      mayEnd.release();
      eventually(() -> results.attempts.stream().anyMatch(a -> a.body().contains("w.1")));
      holds(mock.calls.isEmpty());
      stream.say(END).cut();
      mock.expect("POST", "session/cursors").commit(3, "{'position':0,'trimmed':2}");
      mock.expect("GET", "journals/?name=j&after=2")
          .reply(a -> a.answer("{'items':" + entries(3, 5) + "}"));
      mock.expect("GET", "journals/?name=j&after=5")
          .reply(a -> a.answer("{'items':" + entries(8) + "}"));
      same(next(batches), List.of(8L));
    });
    test("an entry that another client took from the node's cursor is not skipped", () -> {
      var progress = new NodeProgress();
      var failed = new Journal.Entry(7, null, "", "");
      for (long id : List.of(3L, 4L, 9L)) {
        progress.add(List.of(new Journal.Entry(id, null, "", ""), failed), 1);
      }
      same(progress.endOfBatch(3).getAsLong(), 4L);
      holds(progress.endOfBatch(2).isEmpty() && progress.endOfBatch(7).isEmpty());
    });
    scripted("a client that has had a session never uses its node's cursor", (mock, c) -> {
      c.instance().register();
      var count = beside(() -> c.journal("j").count("c"));
      var read = mock.expect("GET", "session/cursors");
      mock.supported = false;
      read.reply(a -> a.refuse(410, "session_ended", "no", ""));
      eventually(() -> mock.opens.get() >= 3);
      mock.supported = true;
      mock.expect("GET", "session/cursors").reply(a -> a.answer("{'position':4}"));
      mock.expect("GET", "journals").reply(a -> a.answer("{'items':[]}"));
      same(done(count), 0L);
    });
  }

  private static void locks() {
    scripted("a waiter for a lock continues in a session", (mock, c) -> {
      mock.supported = false;
      var lock = beside(() -> c.lock("x"));
      var stream = mock.expect("POST", "locks").first().stream("'type':'waiting'");
      upgrade(mock, c);
      mock.expect("POST", "session/locks").commit(5, "{'fence':'7'}");
      same(done(lock).fence(), 7L);
      eventually(() -> !stream.channel().isOpen());
    });
    scripted("passivation also drains a lock from before the upgrade", (mock, c) -> {
      mock.supported = false;
      var lock = beside(() -> c.lock("x"));
      var stream = mock.expect("POST", "locks").first()
          .stream("'type':'held','name':'x','fence':'1','valid_ms':999999,'at_ms':0");
      var held = done(lock);
      mock.setState(2, "'active':false");
      upgrade(mock, c);
      holds(held.ending().await(LONG) && held.lost().await(LONG));
      eventually(() -> !stream.channel().isOpen());
      fails("lock_lost", held::close);
    });
  }

  private static void others() {
    scripted("an instance registers, and a cache changes to leases", (mock, c) -> {
      mock.supported = false;
      var states = new LinkedBlockingQueue<Instance.State>();
      c.instance().onState(states::add);
      fails("unavailable", c.instance()::register);
      var cache = beside(() -> c.caches().getCache("c", key -> key));
      var leases = mock.expect("POST", "leases/caches");
      leases.reply(a -> a.refuse(404, "not_found", "no", ""));
      var stream = mock.expect("GET", "caches").first().stream("'type':'reset'");
      done(cache);
      leases.reply(a -> a.answer("{'lease':'1','valid_ms':2000}"));
      mock.setState(2, "'active':false");
      upgrade(mock, c);
      same(next(states), Instance.State.PASSIVATING);
      eventually(() -> !stream.channel().isOpen());
    });
    scripted("a node that refused the client's id is asked again", (mock, c) -> {
      beside(() -> {
        c.messaging().publish("before", "text");
        checkFallbacks(c);
        c.messaging().publish("after", "text");
        return true;
      });
      mock.expect("POST", "messages/?name=before&client=")
          .reply(a -> a.refuse(400, "bad_argument", "no", "", "client is not known"));
      mock.expect("POST", "messages/?name=before&timeout_ms=").reply(a -> a.answer("{}"));
      mock.expect("POST", "messages/?name=after&client=");
    });
  }
}
