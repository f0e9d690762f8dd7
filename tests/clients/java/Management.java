package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.at;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.lang.ref.WeakReference;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.IntStream;

/** Journal cursors, cache variants and the operator's calls. */
final class Management {
  private Management() { }

  static void run() {
    try (var a = at("a"); var b = at("b")) {
      services(a);
      caches(a, b);
      admin(a);
    }
  }

  static void pollJournal(Coterie client, String name) {
    var journals = client.journals();
    var ids = IntStream.range(0, 4).mapToObj(i -> journals.enqueue(name, "t", "m")).toList();
    same(journals.countEntries(name), 4L);
    fails(ArithmeticException.class, () -> journals.processEntries(name, "default", 3, LONG, e -> {
      throw new ArithmeticException();
    }));
    same(journals.processEntries(name, "default", 3, LONG, all -> Result.failure(ids.get(0))), 0);
    same(journals.processEntries(name, "default", 3, LONG, all -> Result.failure(ids.get(2))), 2);
    same(journals.peek(name, 9).stream().map(Journal.Entry::id).toList(), ids.subList(2, 4));
    same(journals.countEntries(name), 2L);
    journals.reset(name);
    same(journals.countEntries(name), 0L);
    same(journals.processEntries(name, "default", 3, Duration.ZERO, all -> Result.done()), 0);
  }

  private static void services(Coterie a) {
    test("a node's cursor is peeked at, counted, reset, listed and removed", () -> {
      pollJournal(a, "polled");
      var journal = a.journal("polled");
      same(journal.consumers().get(0).name(), "default");
      journal.removeConsumer("default");
      same(journal.consumers(), List.of());
      fails("limit", () -> journal.append("t", "x".repeat(3000)));
      journal.setMaxMessageLength(3000);
      journal.append("t", "x".repeat(3000));
      journal.setRetention(Duration.ofHours(1));
    });
    test("stale reads return the node's copy", () -> {
      a.values().put("stale", "v");
      same(a.values().stale().get("stale").orElseThrow().text(), "v");
      same(a.values().stale(LONG).keys("stale").toList(), List.of("stale"));
    });
    test("a job skips excluded dates, and has no output before it runs", () -> {
      var jobs = a.scheduler();
      jobs.putJob("off", JobConfig.forJobRunnerKey("off").cron("0 0 0 * 1 ? 2199").except("01-01"));
      same(jobs.getJobDetails("off").get().next().get(), Instant.parse("2199-01-02T00:00:00Z"));
      holds(jobs.output("off").isEmpty() && jobs.output("off", 1).isEmpty());
    });
    test("a listener that throws an Error stays subscribed", () -> {
      var heard = new LinkedBlockingQueue<String>();
      a.messaging().watch("errors").listen(message -> {
        heard.add(message.text());
        throw new LinkageError("expected by the test");
      });
      for (var text : List.of("1", "2")) {
        a.messaging().publish("errors", text);
        same(next(heard), text);
      }
    });
  }

  private static void caches(Coterie a, Coterie b) {
    test("typed keys and cached references are invalidated from another node", () -> {
      var version = new AtomicInteger();
      Function<Coterie, KeyedCache<Long, Long>> typed = client -> client.caches()
          .getCache("typed", String::valueOf, id -> id + version.get(), new CacheSettings());
      var cache = typed.apply(a);
      var reference = a.caches().getCachedReference("reference", version::get);
      same(List.of(cache.get(7L), reference.get()), List.of(7L, 0));
      version.set(1);
      typed.apply(b).remove(7L);
      b.caches().getCachedReference("reference", version::get).reset();
      eventually(() -> cache.get(7L) == 8 && reference.get() == 1);
      fails(IllegalArgumentException.class, () -> a.caches().getCache("typed", key -> key));
    });
    test("an expired value is freed although its cache is not used again", () -> {
      var cache = a.caches().getCache("expiring", key -> new Object(),
          new CacheSettings().expireAfterWrite(Duration.ofMillis(100)));
      var value = new WeakReference<>(cache.get("k"));
      eventually(() -> {
        System.gc();
        return value.get() == null;
      });
    });
    test("callers of an unverified cache share a load, but none that began before them", () -> {
      try (var node = new Mock(); var client = node.connect()) {
        var loads = new AtomicInteger();
        var mayEnd = new Semaphore(0);
        var made = beside(() -> client.caches().getCache("c", key -> {
          int number = loads.incrementAndGet();
          mayEnd.acquireUninterruptibly();
          return number;
        }));
        node.next().stream("'type':'verified','is':false");
        var cache = done(made);
        var first = beside(() -> cache.get("k"));
        eventually(() -> loads.get() == 1);
        var results = new LinkedBlockingQueue<Integer>();
        var second = new Thread(() -> results.add(cache.get("k")));
        second.start();
        eventually(() -> second.getState() == Thread.State.WAITING);
        int concurrentLoads = loads.get();
        mayEnd.release(2);
        same(List.of(concurrentLoads, done(first), next(results)), List.of(1, 1, 2));
      }
    });
  }

  private static void admin(Coterie a) {
    test("an operator manages tokens, tags and the cluster", () -> {
      var admin = a.admin();
      var token = new Admin.Token("managed", "read", List.of("shop/"),
          Optional.of(Instant.parse("2199-01-01T00:00:00Z")));
      holds(admin.createToken(token).startsWith("cot_managed_") && admin.tokens().contains(token));
      admin.revokeToken("managed");
      holds(!admin.tokens().contains(token));
      admin.changeNodeTags(Map.of("rack", "7"), List.of());
      eventually(() -> a.members().stream().anyMatch(one -> "7".equals(one.tags().get("rack"))));
      admin.changeNodeTags(Map.of(), List.of("rack"));
      eventually(() -> a.members().stream().noneMatch(one -> one.tags().containsKey("rack")));
      admin.holdFeatureLevel(false);
      fails("not_found", () -> admin.removeMember("nobody"));
      fails("not_found", () -> admin.transferLeadership("nobody"));
      var events = admin.events(0);
      same(admin.events(events.get(events.size() - 2).index()).get(0),
          events.get(events.size() - 1));
    });
  }
}
