package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;

import coterie.internal.Json;
import coterie.internal.transport.HttpRules;
import coterie.internal.transport.ParserFuzz;
import coterie.internal.transport.Request;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;

/** What a real node does only now and then, for clients without sessions. */
final class Mocks {
  private static final String HELD = "'type':'held','name':'x','fence':'9007199254740993',";
  private static final String ENTRY = "{'id':7,'created':'2026-01-01T00:00:00Z','message':'m'}";

  interface WithMock {
    void run(Mock node, Coterie client) throws Exception;
  }

  private Mocks() { }

  static void run() {
    test("JSON comes back as it was written, and what is none is refused", () -> {
      var all = Map.of("a\"\\\n", List.of(Long.MIN_VALUE, 0.5, true, "\u00e4\ud83d\ude00\u0001"));
      same(Json.parse(Request.utf8(Json.write(all))).asMap(), all);
      for (var bad : List.of("", "[]", "{", "{\"a\":}", "{}x", "{\"a\":" + "[".repeat(9999))) {
        fails(IllegalArgumentException.class, () -> Json.parse(Request.utf8(bad)));
      }
    });
    test("responses parse the same however they are split or damaged", ParserFuzz::run);
    test("frames parse the same however they are split or damaged", ParserFuzz::frames);
    test("requests and responses follow RFC 9110 and RFC 9112", HttpRules::run);
    repeating();
    reconnecting();
    holding();
    watching();
    working();
    caching();
  }

  static void mocked(String what, WithMock body) {
    test(what, () -> {
      var node = new Mock();
      try (var client = node.connect(); node) {
        body.run(node, client);
      }
    });
  }

  private static void repeating() {
    mocked("a put whose answer is cut is indeterminate, and not repeated", (node, client) -> {
      var put = beside(() -> fails("indeterminate", () -> client.values().put("k", "v")));
      node.next().cut();
      done(put);
      holds(node.asked.isEmpty());
    });
    mocked("what is safe is repeated; a limit only with Retry-After", (node, client) -> {
      var put = beside(() -> fails("limit", () -> client.values().put("k", "v")));
      node.next().refuse(503, "no_quorum", "safe", "");
      node.next().refuse(429, "limit", "safe", "Retry-After: 1\r\n");
      node.next().refuse(429, "limit", "safe", "");
      done(put);
    });
    mocked("an invalidation is retried after a lost answer", (node, client) -> {
      var call = beside(() -> {
        client.caches().invalidate("c", "k");
        return true;
      });
      node.next().cut();
      node.next().answer("{}");
      holds(done(call));
    });
    mocked("a stream whose request is too large is not opened again", (node, client) -> {
      var watch = beside(() -> client.values().watch("").listen(event -> { }));
      node.next().stream("'type':'reset'").cut();
      node.next().refuse(429, "limit", "safe", "");
      node.next().refuse(431, "limit", "no", "");
      holds(done(watch).ended().await(LONG));
      same(done(watch).failure().get().code(), "limit");
    });
    mocked("tryLock does not retry beyond its time", (node, client) -> {
      var lock = beside(() -> fails("no_quorum", () -> client.tryLock("x")));
      node.next().refuse(503, "no_quorum", "safe", "Retry-After: 3\r\n");
      done(lock);
      holds(node.asked.isEmpty());
    });
    mocked("an append is repeated with its key, and a later refusal is not sure", (node, c) -> {
      var append = beside(() -> fails("indeterminate", () -> c.journal("j").append("t", "m")));
      var first = node.next();
      first.cut();
      var second = node.next();
      same(second.key(), first.key());
      second.refuse(409, "lock_lost", "no", "");
      done(append);
    });
  }

  private static void reconnecting() {
    mocked("a wait that ends with a temporary limit is retried", (node, client) -> {
      var lock = beside(() -> fails("held", () -> client.lock("x")));
      node.next().stream("'type':'end','error':{'code':'limit','repeat':'safe','retry_after':1}")
          .cut();
      node.next().refuse(409, "held", "no", "");
      done(lock);
    });
    mocked("a connection that the node has closed is not used", (node, client) -> {
      for (long i = 1; i < 20; i++) {
        var put = beside(() -> client.values().put("k", "v"));
        var asked = node.next();
        asked.answer("{'revision':" + i + "}");
        same(done(put), i);
        asked.channel().shutdownInput();
        asked.cut();
      }
    });
    mocked("closing ends calls that wait", (node, client) -> {
      var put = beside(() -> fails("indeterminate", () -> client.values().put("k", "v")));
      var lock = beside(() -> fails("client_closed", () -> client.lock("x")));
      node.next();
      node.next();
      client.close();
      done(put);
      done(lock);
      fails("client_closed", client::status);
    });
    test("what has never left goes to the next node, until the timeout", () -> {
      var nobody = Kit.FOLDER.resolve("nobody").toString();
      try (var node = new Mock(); var client = Coterie.builder().sessions(false)
          .addresses(nobody, node.path.toString()).connect()) {
        var put = beside(() -> client.values().put("k", "v"));
        node.next().answer("{'revision':1}");
        same(done(put), 1L);
      }
      var hasty = Coterie.builder().addresses(nobody).timeout(Duration.ofMillis(99));
      try (var alone = hasty.sessions(false).connect()) {
        fails("unreachable", () -> alone.values().put("k", "v"));
      }
    });
  }

  private static void holding() {
    mocked("a hold is lost without a line, for good, and its stream stays open", (node, client) -> {
      var lock = beside(() -> client.lock("x"));
      var stream = node.next();
      holds(stream.head().contains("beats=true"));
      // Under load a grant comes too late, and is asked for again.
      stream.stream(HELD + "'valid_ms':300,'at_ms':0");
      for (int valid = 600; !lock.isDone(); Thread.sleep(5)) {
        if (!node.asked.isEmpty()) {
          stream = node.next().stream(HELD + "'at_ms':0,'valid_ms':" + valid);
          valid *= 2;
        }
      }
      var held = done(lock);
      same(held.fence(), 9007199254740993L);
      holds(held.lost().await(LONG));
      stream.say("'type':'beat','valid_ms':999999,'at_ms':1", "'type':'ending','left_ms':1");
      holds(held.ending().await(LONG) && !held.isValid());
      fails("lock_lost", held::close);
      held.close();
    });
    mocked("a line counts from when it was written, not from when it came", (node, client) -> {
      var lock = beside(() -> client.tryLock("x"));
      var stream = node.next();
      long asked = System.nanoTime();
      eventually(() -> System.nanoTime() - asked > 200_000_000);
      stream.stream(HELD + "'valid_ms':150,'at_ms':0");
      node.next().stream("'type':'end','error':{'code':'held','repeat':'no'}").cut();
      holds(done(lock).isEmpty());
    });
  }

  private static void watching() {
    mocked("a watch of members starts again with a snapshot, and needs 0.5.0", (node, client) -> {
      var seen = new LinkedBlockingQueue<MemberEvent>();
      var watch = beside(() -> client.watchMembers().listen(seen::add));
      var empty = "'type':'members','items':[]";
      node.next().stream(empty, "'type':'member','change':'new','member':{'role':'voter','lag':3,"
          + "'broken_links':[{'to':'b','tcp':true,'one_way':true,'text':'t'}]}").cut();
      node.next().stream(empty).cut();
      node.next().refuse(400, "bad_argument", "no", "", "unknown parameter or field watch");
      var snapshot = next(seen);
      var change = next(seen);
      same(change.kind(), MemberEvent.Kind.UPDATED);
      same(change.member().typedRole(), Member.Role.VOTER);
      same(change.member().lag().getAsLong(), 3L);
      same(change.member().brokenLinks().get(0),
          new Member.BrokenLink("b", true, false, true, "t"));
      same(next(seen), snapshot);
      eventually(() -> done(watch).failure().isPresent());
      holds(done(watch).failure().get().getMessage().contains("upgrade all nodes to 0.5.0"));
    });
    mocked("half a revision is held back, and the watch goes on from before it", (node, client) -> {
      var seen = new LinkedBlockingQueue<String>();
      beside(() -> client.values().watch("").listen(e -> seen.add(e.kind() + e.key())));
      var half = "'type':'put','key':'a','revision':6,'value':'1'";
      node.next().stream("'type':'reset'").cut();
      var again = node.next();
      holds(!again.head().contains("after="));
      again.stream("'type':'reset'", "'type':'listed','after':5", "'type':'new'", half).cut();
      var third = node.next();
      holds(third.head().contains("after=5"));
      third.stream(half, "'type':'removed','key':'b','revision':6,'after':6");
      for (var wanted : List.of("RESET", "RESET", "LISTED", "PUTa", "REMOVEDb")) {
        same(next(seen), wanted);
      }
    });
    mocked("a journal shows its gap, and a line without end is given up", (node, client) -> {
      var seen = new LinkedBlockingQueue<Journal.Event>();
      beside(() -> client.journal("j").follow(1).listen(seen::add));
      var stream = node.next().stream("'type':'gap','first':2,'last':6",
          "'type':'entry','after':7,'entry':" + ENTRY);
      same(next(seen), new Journal.Gap(2, 6));
      same(((Journal.Entry) next(seen)).id(), 7L);
      var chunk = "100000\r\n" + "x".repeat(1 << 20) + "\r\n";
      fails(IOException.class, () -> {
        for (int i = 0; i < 100; i++) {
          stream.raw(chunk);
        }
      });
      holds(node.next().head().contains("after=7"));
    });
  }

  private static void working() {
    test("closing waits for a run that outlasts the drain, and reports it as lost", () -> {
      try (var node = new Mock(); var client = Coterie.builder().addresses(node.path.toString())
          .sessions(false).drain(Duration.ofMillis(50)).connect()) {
        var began = new LinkedBlockingQueue<Signal>();
        var mayEnd = new Semaphore(0);
        var started = beside(() -> client.scheduler().registerJobRunner("r", run -> {
          began.add(run.stop());
          mayEnd.acquireUninterruptibly();
          return Result.back();
        }));
        var stream = node.next().stream("'type':'ready','ticket':'w.0'", "'type':'work','ticket':"
            + "'w.1','run':{'job':'j','scheduled':'2026-01-01T00:00:00Z','attempt':1,'fence':'1',"
            + "'params':{}}");
        var stop = next(began);
        var runner = done(started);
        var closed = beside(() -> {
          runner.close();
          return true;
        });
        node.next().answer("{}");
        boolean waits = stop.await(LONG) && !runner.ended().await(Duration.ofMillis(300));
        mayEnd.release();
        holds(waits);
        var result = node.next();
        holds(result.body().contains("lost"));
        result.answer("{}");
        stream.say("'type':'end','error':null").cut();
        holds(done(closed));
      }
    });
    mocked("a gap ends processing unless it is dealt with", (node, client) -> {
      var calls = new AtomicInteger();
      var worker = beside(() -> client.journal("j").process("c", 9, entries -> {
        calls.incrementAndGet();
        return Result.done();
      }));
      var stream = node.next().stream("'type':'ready','ticket':'w.0'",
          "'type':'gap','first':2,'last':6", "'type':'work','ticket':'w.1','entries':[]");
      node.next().answer("{}");
      var result = node.next();
      holds(result.body().contains("back"));
      result.answer("{}");
      stream.say("'type':'end','error':null").cut();
      holds(done(worker).ended().await(LONG));
      same(done(worker).failure().get().code(), "retention_gap");
      same(calls.get(), 0);
    });
    mocked("a handler can close its own client", (node, client) -> {
      var closed = new CountDownLatch(1);
      beside(() -> client.journal("j").process("c", 9, entries -> {
        client.close();
        closed.countDown();
        return Result.done();
      }));
      node.next().stream("'type':'ready','ticket':'w.0'",
          "'type':'work','ticket':'w.1','entries':[]");
      eventually(() -> closed.getCount() == 0);
    });
    mocked("processEntries throws a gap", (node, client) -> {
      var call = beside(() -> fails(GapException.class,
          () -> client.journals().processEntries("j", "c", 9, LONG, entries -> Result.done())));
      node.next().stream("'type':'ready','ticket':'w.0'", "'type':'gap','first':2,'last':6");
      same(done(call).gap(), new Journal.Gap(2, 6));
    });
  }

  private static void caching() {
    mocked("a cache keeps nothing across an invalidation, or unverified", (node, client) -> {
      var loads = new AtomicInteger();
      var began = new CountDownLatch(1);
      var mayEnd = new Semaphore(0);
      var made = beside(() -> client.caches().<Integer>getCache("c", key -> {
        int number = loads.incrementAndGet();
        if (number == 1) {
          began.countDown();
          mayEnd.acquireUninterruptibly();
        }
        return number;
      }));
      var stream = node.next().stream("'type':'reset'");
      var cache = done(made);
      var slow = beside(() -> cache.get("k"));
      began.await();
      int mark = cache.get("mark");
      stream.say("'type':'invalidated','key':'k'", "'type':'invalidated','key':'mark'");
      eventually(() -> cache.get("mark") != mark);
      mayEnd.release();
      same(done(slow), 1);
      int fresh = cache.get("k");
      holds(fresh != 1 && cache.get("k") == fresh);
      Callable<Boolean> keeps = () -> cache.get("k").equals(cache.get("k"));
      stream.say("'type':'verified','is':false", "'type':'reset'");
      eventually(() -> !keeps.call() && !keeps.call() && !keeps.call() && !keeps.call());
      stream.say("'type':'verified','is':true");
      eventually(keeps);
      stream.cut();
      var again = node.next();
      holds(!keeps.call());
      again.stream("'type':'reset'");
      eventually(keeps);
    });
  }
}
