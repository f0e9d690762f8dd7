package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import coterie.internal.Context;
import coterie.internal.Promise;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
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
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Futures, interrupts, contexts, errors on the I/O thread, and starting without a cluster. */
final class EmbeddingTest extends Fixture {
  @Test
  void futuresHaveTheOutcomesOfTheBlockingCalls() throws Exception {
    var values = a.values();
    long revision = done(values.putAsync("async", "1"));
    assertEquals(revision, done(values.getAsync("async")).get().revision());
    assertFalse(done(values.compareAndPutAsync("async", 0, "2")));
    var conflict = failsLater("other_revision",
        values.putAsync("async", "2", new WriteOptions().ifRevision(0)));
    assertEquals(revision, ((OtherRevisionException) conflict).revision());
    assertEquals(3L, done(values.transaction().add("async", 2).commitAsync()).result());
    assertTrue(done(values.removeAsync("async")) && !done(values.removeAsync("async")));
    assertTrue(done(values.getAsync("async")).isEmpty());
    assertEquals(Map.of(), done(values.getManyAsync(List.of("async"))));
    var queue = a.queue("async");
    queue.setControls(new QueueControls().resultTtl(LONG));
    long id = done(queue.addAsync("a"));
    assertEquals(1, done(queue.addAllAsync(List.of(new QueueItem("b")))).size());
    assertEquals(2L, done(queue.infoAsync()).get().length());
    assertEquals("a", done(queue.entryAsync(id)).get().entry().message());
    var status = queue.waitAsync(id, LONG);
    queue.work(1, work -> Result.done("result"));
    assertEquals("result", done(status).result().get());
  }

  @Test
  void blockedStageDelaysNeitherTheClientNorOtherFutures() throws Exception {
    var mayEnd = new CompletableFuture<Void>();
    var blocked = plain.values().putAsync("k", "v").thenRun(mayEnd::join);
    mock.next().answer("{'revision':1}");
    eventually(() -> mayEnd.getNumberOfDependents() > 0);
    plain.values().putAsync("k", "v").thenRun(() -> mayEnd.complete(null));
    mock.next().answer("{'revision':2}");
    done(blocked);
  }

  @Test
  void pendingFuturesAreBoundedAndCloseFailsThem() throws Exception {
    var value = new byte[(int) Calls.MAX_ASYNC_BYTES / 64];
    var values = IntStream.range(0, 64).boxed()
        .collect(Collectors.toMap(String::valueOf, i -> value));
    var pending = together(plain, () -> {
      var first = plain.values().putManyAsync(values, null);
      failsLater("limit", plain.values().getAsync("k"));
      first.cancel(false);
      return first;
    });
    assertTrue(pending.isCancelled());
    eventually(() -> !plain.values().getAsync("k").isDone());
    var read = plain.values().getAsync("k");
    plain.close();
    failsLater("client_closed", read);
    failsLater("client_closed", plain.values().getAsync("k"));
  }

  @Test
  void interruptEndsCallsIfTheClientIsInterruptible() throws Throwable {
    try (var c = mock.builder().interruptible(true).instance("i").connect()) {
      assertEquals("interrupted",
          interrupted(() -> c.values().get("k"), () -> mock.expect("GET", "values")));
      assertEquals("indeterminate",
          interrupted(() -> c.values().put("k", "v"), () -> mock.expect("PUT", "values")));
      assertEquals("indeterminate", interrupted(() -> c.queue("q").add("m"), () -> {
        var add = mock.expect("POST", "queue-batches").first();
        assertEquals("2 1 1 automatic", add.header("Coterie-Sequence"));
      }));
      assertEquals("interrupted", interrupted(
          () -> c.journals().processEntries("j", "c", 1, LONG, all -> Result.done()),
          () -> mock.expect("POST", "session/cursors")));
      Thread.currentThread().interrupt();
      try {
        fails("interrupted", () -> c.values().put("unsent", "v"));
      } finally {
        Thread.interrupted();
      }
    }
  }

  @Test
  void interruptedCallRunsToCompletionByDefault() throws Exception {
    var put = beside(() -> {
      Thread.currentThread().interrupt();
      return plain.values().put("k", "v") == 1 && Thread.interrupted();
    });
    mock.next().answer("{'revision':1}");
    assertTrue(done(put));
  }

  @Test
  void callbacksRunWithTheClassLoaderOfTheirRegistration() throws Exception {
    try (var plugin = new URLClassLoader(new URL[0])) {
      var seen = new ConcurrentHashMap<String, ClassLoader>();
      Consumer<String> note = name -> seen.put(name, Context.current().loader());
      done(beside(() -> {
        Thread.currentThread().setContextClassLoader(plugin);
        a.queue("context").work(1, work -> {
          note.accept("handler");
          return Result.done();
        });
        var watch = a.values().watchKey("context").listen(event -> note.accept("listener"));
        watch.ended().onSet(() -> note.accept("signal"));
        a.instance().onState(state -> note.accept("state"));
        eventually(seen::keySet, names -> names.contains("listener"));
        watch.close();
        return together(a, () -> a.values().getAsync("k").thenRun(() -> note.accept("stage")));
      }));
      a.queue("context").add("m");
      eventually(seen::keySet, names -> names.contains("handler"));
      a.instance().passivate();
      eventually(seen::keySet, names -> names.size() == 5);
      assertEquals(Set.of(plugin), Set.copyOf(seen.values()));
    }
  }

  @Test
  void errorOnTheIoThreadFailsCallsAndTheClientRecovers() throws Exception {
    var errors = new LinkedBlockingQueue<CoterieException>();
    try (var c = builder("a").onError(errors::add).connect()) {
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
      Promise<Void> halfway = client(c).calls().start(promise -> {
        throw new NoClassDefFoundError("test");
      });
      fails("unavailable", () -> Calls.join(halfway));
      assertTrue(next(errors).getMessage().contains("NoClassDefFoundError"));
      eventually(held.lost()::isSet);
      c.values().put("error", "value");
      b.queue("error").add("entry");
      eventually(() -> seen, all -> all.containsAll(List.of("value", "entry")));
      eventually(() -> cache.get("k") > 1 && cache.get("k").equals(cache.get("k")));
      b.lock("error").close();
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void applicationStartsWhileItsNodeIsDown(boolean sessions) throws Exception {
    var name = "background." + sessions;
    var link = FOLDER.resolve(name);
    var seen = ConcurrentHashMap.<String>newKeySet();
    Function<String, Result> note = what -> Result.done("" + seen.add(what));
    try (var c = Coterie.builder().addresses(link.toString())
        .sessions(sessions).startInBackground(true).timeout(LONG).sessionTtl(LONG).connect()) {
      var loads = new AtomicInteger();
      var cache = c.caches().getCache(name, key -> loads.incrementAndGet());
      c.messaging().registerListener(name, message -> seen.add("message"));
      c.queue(name).work(1, work -> note.apply("entry"));
      c.scheduler().registerJobRunner(name, run -> note.apply("run"));
      c.scheduler().scheduleLocal(name, JobConfig.local().at(Instant.now()),
          run -> note.apply("local"));
      var invalid = c.scheduler().scheduleLocal("invalid", JobConfig.local().cron("x"),
          run -> Result.done());
      assertEquals(List.of(1, 2), List.of(cache.get("k"), cache.get("k")));
      Files.createSymbolicLink(link, FOLDER.resolve("a"));
      b.queue(name).add("m");
      b.scheduler().scheduleJob(name, JobConfig.forJobRunnerKey(name).every(Duration.ofSeconds(1)));
      eventually(() -> {
        b.messaging().publish(name, "m");
        return seen;
      }, all -> all.size() == 4 && cache.get("k").equals(cache.get("k")));
      b.scheduler().unscheduleJob(name);
      assertTrue(invalid.ended().await(LONG) && invalid.failure().isPresent());
    }
  }

  /** Starts the call, interrupts it after `before`, and returns its error code. */
  private static String interrupted(Executable call, Executable before) throws Throwable {
    var outcome = new FutureTask<>(() -> {
      var code = assertThrows(CoterieException.class, call).code();
      return Thread.interrupted() ? code : "the interrupt status was cleared";
    });
    var thread = new Thread(outcome);
    thread.start();
    before.execute();
    thread.interrupt();
    return done(outcome);
  }
}
