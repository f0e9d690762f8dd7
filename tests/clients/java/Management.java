package coterie;

import static coterie.Kit.FOLDER;
import static coterie.Kit.LONG;
import static coterie.Kit.at;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.order;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.lang.ref.WeakReference;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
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
      directories(a);
      admin(a);
      leases(b);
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

  private static void leases(Coterie b) {
    test("no old value is served after invalidateAndWait, even beside a frozen node", () -> {
      try (var a = at("a")) {
        var loads = new AtomicInteger();
        var cache = a.caches().getCache("leased", key -> loads.incrementAndGet());
        for (int round = 0; round <= 20; round++) {
          eventually(() -> cache.get("k").equals(cache.get("k")));
          if (round == 20) {
            order("freeze a");
          }
          int before = cache.get("k");
          b.caches().invalidateAndWait("leased", "k");
          holds(cache.get("k") > before);
        }
      } finally {
        order("thaw a");
        Failures.awaitA();
      }
    });
    test("a cache acknowledges its lease, is cleared by a new one, and releases it", () -> {
      try (var mock = new SessionMock(); var client = mock.builder().connect()) {
        var loads = new AtomicInteger();
        var made = beside(() -> client.caches().getCache("c", key -> loads.incrementAndGet(),
            new CacheSettings().maxStaleness(Duration.ofSeconds(1))));
        var poll = mock.expect("POST", "leases/caches");
        same(poll.first().json().number("max_staleness_ms"), 1000L);
        grant(poll, "1", 1, "'valid_ms':600000");
        var cache = done(made);
        same(List.of(cache.get("k"), cache.get("other"), cache.get("k")), List.of(1, 2, 1));
        grant(poll, "1", 2, "'valid_ms':0,'invalidated':[{'key':'k'}]");
        same(List.of(cache.get("k"), cache.get("other")), List.of(3, 2));
        grant(poll, "2", 1, "'valid_ms':600000");
        same(cache.get("other"), 4);
        client.close();
        eventually(() -> poll.attempts.stream().anyMatch(one -> one.json().flag("release")));
        same(cache.get("other"), 5);
      }
    });
  }

  /** Responds to polls with this lease and position until the client acknowledges them. */
  private static void grant(SessionMock.Call poll, String lease, long position, String fields)
      throws Exception {
    var answered = new HashSet<Mock.Asked>();
    eventually(() -> {
      var last = poll.attempts.get(poll.attempts.size() - 1);
      if (last.json().list("leases").contains(Map.of("lease", lease, "position", position))) {
        return true;
      }
      if (answered.add(last)) {
        var json = "{'lease':'" + lease + "','position':" + position + "," + fields + "}";
        SessionMock.send(attempt -> attempt.answer(json), last);
      }
      return false;
    });
  }

  private static void directories(Coterie a) {
    test("folders are created in the node's directories, unless they are not mounted", () -> {
      same(a.dataDirectory("logs").toRealPath(), FOLDER.resolve("a/logs").toRealPath());
      same(a.dataDirectory("logs").getParent(), a.dataDirectory(""));
      fails(IllegalArgumentException.class, () -> a.dataDirectory("export"));
      fails("no_shared_home", () -> a.sharedDirectory("export"));
      try (var mock = new SessionMock(); var client = mock.builder().connect()) {
        var shared = Files.createDirectory(FOLDER.resolve("shared"));
        var refused = beside(() -> fails("unavailable", () -> client.sharedDirectory("export")));
        mock.expect("GET", "directories").reply(one -> one.answer("{'shared':'" + shared + "'}"));
        done(refused);
        holds(!Files.exists(shared.resolve("export")));
        Files.createFile(shared.resolve(".coterie-home"));
        same(client.sharedDirectory("export"), shared.resolve("export"));
        holds(Files.isDirectory(shared.resolve("export")));
        fails("unavailable", () -> client.dataDirectory("logs"));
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
      var changes = new LinkedBlockingQueue<MemberEvent>();
      try (var watch = a.watchMembers().listen(changes::add)) {
        same(next(changes).members().get(0).typedState(), Member.State.ALIVE);
        admin.changeNodeTags(Map.of("rack", "7"), List.of());
        eventually(() -> next(changes).kind() == MemberEvent.Kind.TAGS_CHANGED);
      }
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
