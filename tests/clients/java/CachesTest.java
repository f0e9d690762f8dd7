package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.io.IOException;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Cache variants, concurrent loads and puts, and stores of the application. */
final class CachesTest extends Fixture {
  @Test
  void invalidationsOfEveryKindClearACacheAndReachAWatch() throws Throwable {
    var loads = new AtomicInteger();
    Cache<Integer> cache = a.caches().getCache(ODD, key -> loads.incrementAndGet(),
        new CacheSettings().maxEntries(2));
    eventually(() -> cache.get(ODD).equals(cache.get(ODD)));
    var told = new LinkedBlockingQueue<Invalidation>();
    try (var watch = a.caches().watch(ODD).listen(told::add)) {
      for (var forget : List.<Executable>of(() -> b.caches().invalidateAndWait(ODD, ODD),
          () -> b.caches().invalidateTagged(ODD, "mark"), cache::removeAll,
          () -> assertTrue(cache.get("1") < cache.get("2")))) {
        int before = cache.get(ODD);
        forget.execute();
        eventually(() -> cache.get(ODD), value -> value != before);
      }
      eventually(() -> next(told).text(), ODD::equals);
      eventually(() -> next(told).kind(), Invalidation.Kind.MARK::equals);
    }
  }

  @Test
  void keyThatCannotBeSentIsStillInvalidated() throws Throwable {
    var loads = new AtomicInteger();
    var settings = new CacheSettings().synchronous().replicateViaCopy(Codec.text());
    var reader = a.caches().getCache("unsendable", key -> "" + loads.incrementAndGet(), settings);
    var writer = b.caches().getCache("unsendable", key -> "", settings);
    for (var key : List.of("\u0436".repeat(3000), "\ud800", "k".repeat(14 << 10))) {
      for (var change : List.<Executable>of(() -> writer.remove(key), () -> writer.put(key, "v"))) {
        var before = eventually(() -> reader.get(key), value -> value.equals(reader.get(key)));
        change.execute();
        eventually(() -> reader.get(key), value -> !value.equals(before));
      }
    }
  }

  @Test
  void typedKeysAndCachedReferencesAreInvalidatedFromAnotherNode() throws Exception {
    var version = new AtomicInteger();
    Function<Coterie, KeyedCache<Long, Long>> typed = client -> client.caches()
        .getCache("typed", String::valueOf, id -> id + version.get(), new CacheSettings());
    var cache = typed.apply(a);
    var reference = a.caches().getCachedReference("reference", version::get);
    assertEquals(List.of(7L, 0), List.of(cache.get(7L), reference.get()));
    version.set(1);
    typed.apply(b).remove(7L);
    b.caches().getCachedReference("reference", version::get).reset();
    eventually(() -> List.of(cache.get(7L), reference.get()), List.of(8L, 1)::equals);
    assertThrows(IllegalArgumentException.class, () -> a.caches().getCache("typed", key -> key));
  }

  @Test
  void expiredValueIsFreedAlthoughItsCacheIsNotUsedAgain() throws Exception {
    var cache = a.caches().getCache("expiring", key -> new Object(),
        new CacheSettings().expireAfterWrite(Duration.ofMillis(100)));
    var value = new WeakReference<>(cache.get("k"));
    eventually(() -> {
      System.gc();
      return value.get() == null;
    });
  }

  @Test
  void callersOfAnUnverifiedCacheShareNoLoadThatBeganBeforeThem() throws Exception {
    var loads = new AtomicInteger();
    var mayEnd = new Semaphore(0);
    var made = beside(() -> plain.caches().getCache("c", key -> {
      int number = loads.incrementAndGet();
      mayEnd.acquireUninterruptibly();
      return number;
    }));
    mock.next().stream("'type':'verified','is':false");
    var cache = done(made);
    var first = beside(() -> cache.get("k"));
    eventually(loads::get, count -> count == 1);
    var results = new LinkedBlockingQueue<Integer>();
    var second = new Thread(() -> results.add(cache.get("k")));
    second.start();
    eventually(second::getState, Thread.State.WAITING::equals);
    int concurrentLoads = loads.get();
    mayEnd.release(2);
    assertEquals(List.of(1, 1, 2), List.of(concurrentLoads, done(first), next(results)));
  }

  @Test
  void pollCarriesTheMaximumStaleness() throws Exception {
    var settings = new CacheSettings().maxStaleness(Duration.ofSeconds(1)).startInBackground();
    named.caches().getCache("c", key -> key, settings);
    assertEquals(List.of(1000L),
        mock.next().json().objects("caches", cache -> cache.number("max_staleness_ms")));
  }

  @Test
  void pollsHaveALimitedSizeAndOneCacheCanBeRefusedAlone() throws Exception {
    var polled = ConcurrentHashMap.<List<String>>newKeySet();
    var errors = new LinkedBlockingQueue<CoterieException>();
    try (var c = mock.builder().onError(errors::add).connect()) {
      var server = serve(polled);
      c.caches().getCache("first", key -> key);
      fails("not_allowed", () -> c.caches().getCache("denied", key -> key));
      var background = new CacheSettings().startInBackground();
      var denied = c.caches().getCache("denied", key -> new Object(), background);
      assertEquals("not_allowed", next(errors).code());
      var caches = IntStream.range(0, 1100)
          .mapToObj(i -> c.caches().getCache("c" + i, key -> new Object(), background)).toList();
      eventually(() -> caches.stream().allMatch(CachesTest::hits)
          && polled.stream().anyMatch(names -> names.size() == 1024));
      assertTrue(!hits(denied) && polled.stream().allMatch(names -> names.size() <= 1024));
      assertTrue(mock.connections() < 100);
      c.close();
      server.cancel(true);
    }
  }

  @Test
  void closedCacheKeepsNothingAndFreesItsName() throws Exception {
    var first = a.caches().getCache("closed", key -> new Object());
    eventually(() -> hits(first));
    first.close();
    assertFalse(hits(first));
    var second = a.caches().getCache("closed", key -> List.of(new Object()));
    first.close();
    eventually(() -> hits(second));
    assertEquals(second, a.caches().getCache("closed", key -> 1));
  }

  @Test
  void checkedExceptionOfALoaderReachesAllCallers() throws Exception {
    var mayEnd = new Semaphore(0);
    var cache = a.caches().<String>getCache("checked", key -> {
      mayEnd.acquireUninterruptibly();
      throw Errors.<RuntimeException>rethrow(new IOException("the database is down"));
    });
    var first = beside(() -> assertThrows(IOException.class, () -> cache.get("k")));
    eventually(mayEnd::hasQueuedThreads);
    var second = new FutureTask<>(() -> assertThrows(IOException.class, () -> cache.get("k")));
    var waiter = new Thread(second);
    waiter.start();
    eventually(waiter::getState, Thread.State.WAITING::equals);
    mayEnd.release(2);
    done(first);
    done(second);
  }

  @Test
  void blockedStoreDelaysNoInvalidationAndServesNothingOutdated() throws Exception {
    var stored = new ConcurrentHashMap<String, Object>();
    var mayRemove = new Semaphore(Integer.MAX_VALUE);
    var store = new CacheStore<Object>() {
      @Override
      public Object get(String key) {
        return stored.get(key);
      }

      @Override
      public void put(String key, Object value) {
        stored.put(key, value);
      }

      @Override
      public void remove(String key) {
        mayRemove.acquireUninterruptibly();
        stored.remove(key);
      }

      @Override
      public void clear() {
        stored.clear();
      }
    };
    var cache = a.caches().attach("attached", store, new CacheSettings());
    assertThrows(IllegalArgumentException.class,
        () -> a.caches().attach("attached", store, new CacheSettings()));
    eventually(() -> cache.get("k", key -> "old") == cache.get("k"));
    mayRemove.drainPermits();
    b.caches().invalidateAndWait("attached", "k");
    assertNull(cache.get("k"));
    mayRemove.release(10);
    eventually(() -> stored, Map::isEmpty);
  }

  @Test
  void failedRefreshKeepsTheValueAndAnOlderLoadOverwritesNoPut() throws Exception {
    var late = new CompletableFuture<String>();
    var loads = new AtomicInteger();
    var cache = a.caches().<String>getCache("refreshed", key ->
        switch (loads.incrementAndGet()) {
          case 1 -> "first";
          case 3 -> late.join();
          default -> throw new IllegalStateException("the database is down");
        }, new CacheSettings().local().refreshAfterWrite(Duration.ZERO));
    eventually(() -> List.of(cache.get("k"), loads.get()), List.of("first", 3)::equals);
    assertEquals(1L, cache.stats().loadFailures());
    cache.put("k", "put");
    late.complete("outdated");
    eventually(cache::stats, stats -> stats.staleLoadsDropped() == 1);
    assertEquals("put", cache.get("k"));
  }

  @Test
  void putIsNotOverwrittenByAConcurrentLoad() throws Exception {
    var cache = a.caches().getCache("raced", key -> -1, new CacheSettings().local());
    var isOver = new AtomicBoolean();
    var reader = beside(() -> {
      while (!isOver.get()) {
        cache.get("k");
      }
      return null;
    });
    try {
      for (int i = 0; i < 200_000; i++) {
        cache.put("k", i);
        assertEquals(i, cache.get("k"));
      }
    } finally {
      isOver.set(true);
    }
    done(reader);
  }

  @Test
  void putIsNotOverwrittenByARefreshThatWasRequestedEarlier() {
    var cache = a.caches().getCache("overtaken", key -> "loaded",
        new CacheSettings().local().refreshAfterWrite(Duration.ZERO));
    var keys = IntStream.range(0, 1000).mapToObj(String::valueOf).toList();
    for (var key : keys) {
      cache.put(key, "old");
      cache.get(key);
      cache.put(key, "new");
    }
    assertEquals(List.of("new"), keys.stream().map(cache::get).distinct().toList());
  }

  @Test
  void defaultSchemaVersionIsThatOfTheOtherLanguages() {
    var codec = new Codec<byte[]>() {
      @Override
      public byte[] encode(byte[] value) {
        return value;
      }

      @Override
      public byte[] decode(byte[] bytes) {
        return bytes;
      }
    };
    assertEquals(List.of(1, 1), List.of(codec.schemaVersion(), Codec.text().schemaVersion()));
  }

  private static boolean hits(Cache<?> cache) {
    return cache.get("k").equals(cache.get("k"));
  }

  /** Responds to shared polls after a short wait, and refuses the cache named "denied". */
  private Future<?> serve(Set<List<String>> polled) {
    return beside(() -> {
      while (true) {
        var asked = mock.asked.take();
        var caches = asked.json().objects("caches", Function.identity());
        polled.add(caches.stream().map(cache -> cache.text("name")).toList());
        var items = caches.stream().map(cache -> cache.text("name").equals("denied")
            ? "{'error':{'code':'not_allowed','repeat':'no'}}" : "{'lease':'1','valid_ms':60000}");
        var body = items.collect(Collectors.joining(",", "{'items':[", "]}"));
        boolean isNew = caches.stream()
            .anyMatch(cache -> cache.list("leases").isEmpty() || cache.flag("release"));
        CompletableFuture.delayedExecutor(isNew ? 0 : 100, TimeUnit.MILLISECONDS)
            .execute(() -> Mock.send(poll -> poll.answer(body), asked));
      }
    });
  }
}
