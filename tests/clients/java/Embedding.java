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
import static coterie.Mocks.mocked;

import coterie.internal.Context;
import coterie.internal.Promise;
import coterie.internal.transport.Request;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Futures, interrupts, contexts, errors on the I/O thread, and starting without a cluster. */
final class Embedding {
  private Embedding() { }

  static void run() {
    futures();
    bulk();
    interrupts();
    contexts();
    errors();
    background();
  }

  private static void futures() {
    test("futures have the outcomes of the blocking calls", () -> {
      try (var c = Kit.at("a")) {
        var values = c.values();
        long revision = done(values.putAsync("async", "1"));
        same(done(values.getAsync("async")).get().revision(), revision);
        holds(!done(values.compareAndPutAsync("async", 0, "2")));
        var conflict = Kit.failsLater("other_revision",
            values.putAsync("async", "2", new WriteOptions().ifRevision(0)));
        same(((OtherRevisionException) conflict).revision(), revision);
        same(done(values.transaction().add("async", 2).commitAsync()).result(), 3L);
        holds(done(values.removeAsync("async")) && !done(values.removeAsync("async")));
        holds(done(values.getAsync("async")).isEmpty());
        var queue = c.queue("async");
        queue.setControls(new QueueControls().resultTtl(LONG));
        long id = done(queue.addAsync("a"));
        same(done(queue.addAllAsync(List.of(new QueueItem("b")))).size(), 1);
        same(done(queue.infoAsync()).get().length(), 2L);
        same(done(queue.entryAsync(id)).get().entry().message(), "a");
        var status = queue.waitAsync(id, LONG);
        queue.work(1, work -> Result.done("result"));
        same(done(status).result().get(), "result");
      }
    });
    mocked("a stage that blocks delays neither the client nor other futures", (node, c) -> {
      var mayEnd = new CompletableFuture<Void>();
      var blocked = c.values().putAsync("k", "v").thenRun(mayEnd::join);
      node.next().answer("{'revision':1}");
      eventually(() -> mayEnd.getNumberOfDependents() > 0);
      c.values().putAsync("k", "v").thenRun(() -> mayEnd.complete(null));
      node.next().answer("{'revision':2}");
      done(blocked);
    });
    mocked("pending futures are bounded, and closing fails them", (node, c) -> {
      var value = new byte[(int) Calls.MAX_ASYNC_BYTES / 64];
      var values = IntStream.range(0, 64).boxed()
          .collect(Collectors.toMap(String::valueOf, i -> value));
      var pending = Kit.together(c, () -> {
        var first = c.values().putManyAsync(values, null);
        Kit.failsLater("limit", c.values().getAsync("k"));
        first.cancel(false);
        return first;
      });
      holds(pending.isCancelled());
      eventually(() -> !c.values().getAsync("k").isDone());
      var read = c.values().getAsync("k");
      c.close();
      Kit.failsLater("client_closed", read);
      Kit.failsLater("client_closed", c.values().getAsync("k"));
    });
  }

  private static void bulk() {
    test("putMany and getMany handle more keys than they keep in flight", () -> {
      try (var c = Kit.at("a"); var held = c.lock("many")) {
        var values = new LinkedHashMap<String, byte[]>();
        IntStream.range(0, Bulk.MAX_CALLS + 100)
            .forEach(i -> values.put("many/" + i, Request.utf8("v" + i)));
        var revisions = c.values().putMany(values, LONG);
        var keys = new ArrayList<>(values.keySet());
        keys.addAll(List.of("many/absent", "many/0"));
        var found = c.values().getMany(keys);
        same(List.copyOf(found.keySet()), List.copyOf(values.keySet()));
        found.forEach((key, value) -> {
          same(value.bytes(), values.get(key));
          same(value.revision(), revisions.get(key));
        });
        same(done(c.values().getManyAsync(List.of())), Map.of());
        fails("bad_name", () -> c.values().putMany(Map.of("\n", new byte[0], "k", new byte[0])));
        fails(IllegalArgumentException.class, () -> c.values().getMany(List.of("\ud800")));
        holds(held.isValid());
      }
    });
  }

  /** Starts the call, interrupts it after `before`, and returns its error code. */
  private static String interrupted(Kit.Body call, Kit.Body before) throws Exception {
    var outcome = new FutureTask<>(() -> {
      var code = fails(CoterieException.class, call).code();
      return Thread.interrupted() ? code : "the interrupt status was cleared";
    });
    var thread = new Thread(outcome);
    thread.start();
    before.run();
    thread.interrupt();
    return done(outcome);
  }

  private static void interrupts() {
    test("an interrupt ends calls if the client is interruptible", () -> {
      try (var mock = new SessionMock();
          var c = mock.builder().interruptible(true).instance("i").connect()) {
        same(interrupted(() -> c.values().get("k"), () -> mock.expect("GET", "values")),
            "interrupted");
        same(interrupted(() -> c.values().put("k", "v"), () -> mock.expect("PUT", "values")),
            "indeterminate");
        same(interrupted(() -> c.queue("q").add("m"),
            () -> same(mock.expect("POST", "queues").sequence(), "2 1 1 automatic")),
            "indeterminate");
        same(interrupted(() -> c.journals().processEntries("j", "c", 1, LONG, all -> Result.done()),
            () -> mock.expect("POST", "session/cursors")), "interrupted");
        Thread.currentThread().interrupt();
        try {
          fails("interrupted", () -> c.values().put("unsent", "v"));
        } finally {
          Thread.interrupted();
        }
      }
    });
    mocked("by default, an interrupted call runs to completion", (node, c) -> {
      var put = beside(() -> {
        Thread.currentThread().interrupt();
        return c.values().put("k", "v") == 1 && Thread.interrupted();
      });
      node.next().answer("{'revision':1}");
      holds(done(put));
    });
  }

  private static void contexts() {
    test("callbacks run with the context class loader of their registration", () -> {
      try (var c = Kit.at("a"); var plugin = new URLClassLoader(new URL[0])) {
        var seen = new ConcurrentHashMap<String, ClassLoader>();
        Consumer<String> note = name -> seen.put(name, Context.current().loader());
        done(beside(() -> {
          Thread.currentThread().setContextClassLoader(plugin);
          c.queue("context").work(1, work -> {
            note.accept("handler");
            return Result.done();
          });
          var watch = c.values().watchKey("context").listen(event -> note.accept("listener"));
          watch.ended().onSet(() -> note.accept("signal"));
          c.instance().onState(state -> note.accept("state"));
          eventually(() -> seen.containsKey("listener"));
          watch.close();
          return Kit.together(c,
              () -> c.values().getAsync("k").thenRun(() -> note.accept("stage")));
        }));
        c.queue("context").add("m");
        eventually(() -> seen.containsKey("handler"));
        c.instance().passivate();
        eventually(() -> seen.size() == 5);
        same(Set.copyOf(seen.values()), Set.of(plugin));
      }
    });
  }

  private static void errors() {
    test("after an Error on the I/O thread, calls fail and the client recovers", () -> {
      var errors = new LinkedBlockingQueue<CoterieException>();
      try (var c = Kit.builder("a").onError(errors::add).connect(); var other = Kit.at("b")) {
        var seen = ConcurrentHashMap.<String>newKeySet();
        c.queue("error").work(1, work -> {
          seen.add(work.message());
          return Result.done();
        });
        c.values().watchKey("error").listen(event -> seen.add(event.text()));
        var loads = new AtomicInteger();
        var cache = c.caches().getCache("error", key -> loads.incrementAndGet());
        var held = c.lock("error");
        cache.get("k");
        Promise<Void> halfway = Kit.client(c).calls().start(promise -> {
          throw new NoClassDefFoundError("test");
        });
        fails("unavailable", () -> Calls.join(halfway));
        holds(next(errors).getMessage().contains("NoClassDefFoundError") && held.lost().isSet());
        c.values().put("error", "value");
        other.queue("error").add("entry");
        eventually(() -> seen.containsAll(List.of("value", "entry")));
        eventually(() -> cache.get("k") > 1 && cache.get("k").equals(cache.get("k")));
        other.lock("error").close();
      }
    });
    test("a handler's Error is recorded as the entry's error", () -> {
      try (var c = Kit.at("a")) {
        long id = c.queue("error.handler").add("m");
        c.queue("error.handler").work(1, work -> {
          throw new StackOverflowError("test");
        });
        eventually(() -> c.queue("error.handler").entry(id).get().entry().error().isPresent());
        holds(c.queue("error.handler").entry(id).get().entry().error().get().contains("Overflow"));
      }
    });
  }

  private static void background() {
    for (boolean sessions : List.of(true, false)) {
      test("an application starts while its node is down: sessions=" + sessions, () -> {
        var name = "background." + sessions;
        var link = Kit.FOLDER.resolve(name);
        var seen = ConcurrentHashMap.<String>newKeySet();
        Function<String, Result> note = what -> Result.done("" + seen.add(what));
        try (var other = Kit.at("b"); var c = Coterie.builder().addresses(link.toString())
            .sessions(sessions).startInBackground(true).timeout(LONG).connect()) {
          var loads = new AtomicInteger();
          var cache = c.caches().getCache(name, key -> loads.incrementAndGet());
          c.messaging().registerListener(name, message -> seen.add("message"));
          c.queue(name).work(1, work -> note.apply("entry"));
          c.scheduler().registerJobRunner(name, run -> note.apply("run"));
          c.scheduler().scheduleLocal(name, JobConfig.local().at(Instant.now()),
              run -> note.apply("local"));
          var invalid = c.scheduler().scheduleLocal("invalid", JobConfig.local().cron("x"),
              run -> Result.done());
          same(List.of(cache.get("k"), cache.get("k")), List.of(1, 2));
          Files.createSymbolicLink(link, Kit.FOLDER.resolve("a"));
          other.queue(name).add("m");
          // A run that is due before the runner has registered is unavailable, and not repeated.
          other.scheduler().scheduleJob(name,
              JobConfig.forJobRunnerKey(name).every(Duration.ofSeconds(1)));
          eventually(() -> {
            other.messaging().publish(name, "m");
            return seen.size() == 4 && cache.get("k").equals(cache.get("k"));
          });
          other.scheduler().unscheduleJob(name);
          holds(invalid.ended().await(LONG) && invalid.failure().isPresent());
        }
      });
    }
  }
}
