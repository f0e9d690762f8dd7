package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Hits take no lock, and still respect the order of eviction, expiry and invalidations. */
final class CacheHitsTest extends Fixture {
  private static final Duration HOUR = Duration.ofHours(1);

  /** Each reading advances this clock, which overflows during a test as System.nanoTime() may. */
  private final AtomicLong time = new AtomicLong(Long.MAX_VALUE - 1000);
  private LruEntries<String> entries;

  @Test
  void hitDoesNotWaitForTheLockOfTheStore() throws Exception {
    var cache = a.caches().getCache("unlocked", key -> new Object(),
        new CacheSettings().local().expireAfterAccess(HOUR).refreshAfterWrite(HOUR));
    var value = cache.get("k");
    var store = Cache.class.getDeclaredField("entries");
    store.setAccessible(true);
    synchronized (store.get(cache)) {
      assertSame(value, done(beside(() -> cache.get("k"))));
    }
  }

  @Test
  void evictsTheSameKeysAsALinkedHashMap() throws Exception {
    for (int capacity : List.of(1, 2, 10, 700)) {
      open(new CacheSettings().maxEntries(capacity));
      var model = new LruMap<String, String>(capacity);
      var random = new Random(capacity);
      for (int step = 1; step < 50_000; step++) {
        var key = "k" + random.nextInt(2 * capacity);
        int choice = random.nextInt(10);
        if (step % 20_000 == 0) {
          entries.evict(null);
          model.clear();
        } else if (choice == 0) {
          entries.evict(key);
          model.remove(key);
        } else if (choice < 4) {
          put(key, "v" + step);
          model.put(key, "v" + step);
        } else {
          assertEquals(model.get(key), get(key));
        }
      }
    }
  }

  @Test
  void everyConcurrentHitProtectsItsEntry() throws Exception {
    open(new CacheSettings().maxEntries(2000));
    for (int i = 0; i < 2000; i++) {
      put("k" + i, "old");
    }
    var next = new AtomicInteger();
    inParallel(() -> {
      for (int i = next.getAndIncrement(); i < 1000; i = next.getAndIncrement()) {
        assertEquals("old", get("k" + i));
      }
      return null;
    });
    for (int i = 0; i < 1000; i++) {
      put("new" + i, "new");
      assertNull(get("k" + (1000 + i)));
    }
  }

  @Test
  void delayedHitDoesNotUndoALaterOne() throws Exception {
    open(new CacheSettings().maxEntries(2));
    put("a", "a");
    put("b", "b");
    long delayed = time.incrementAndGet();
    List.of("b", "a").forEach(this::get);
    entries.get("a", delayed);
    put("c", "c");
    assertNull(get("b"));
    assertEquals("a", get("a"));
  }

  @Test
  void hitsPostponeOnlyTheExpiryAfterAccess() throws Exception {
    open(new CacheSettings().expireAfterAccess(HOUR.multipliedBy(2))
        .expireAfterWrite(HOUR.multipliedBy(3)));
    put("used", "v");
    put("idle", "v");
    for (int hour = 1; hour < 3; hour++) {
      time.addAndGet(HOUR.toNanos());
      inParallel(() -> get("used")).forEach(value -> assertEquals("v", value));
    }
    assertNull(get("idle"));
    time.addAndGet(HOUR.toNanos());
    inParallel(() -> get("used")).forEach(value -> assertNull(value));
  }

  @Test
  void readerOfAnExpiredEntryDoesNotRemoveItsReplacement() throws Exception {
    open(new CacheSettings().expireAfterWrite(HOUR));
    put("k", "old");
    time.addAndGet(HOUR.toNanos());
    var read = new FutureTask<>(() -> get("k"));
    var reader = new Thread(read);
    synchronized (entries) {
      reader.start();
      eventually(() -> reader.getState() == Thread.State.BLOCKED);
      put("k", "new");
    }
    assertNull(read.get());
    assertEquals("new", get("k"));
  }

  @Test
  void oneOfTheConcurrentReadersClaimsARefresh() throws Exception {
    open(new CacheSettings().refreshAfterWrite(HOUR));
    put("k", "v");
    time.addAndGet(HOUR.toNanos());
    var claims = inParallel(() -> get("k") != null && entries.claimRefresh("k"));
    assertEquals(1, Collections.frequency(claims, true));
  }

  @Test
  void noThreadReadsAValueFromBeforeItsWaitingInvalidation() throws Exception {
    var version = new AtomicInteger();
    var cache = a.caches().getCache("versions", key -> version.get());
    inParallel(() -> {
      for (int round = 0; round < 10; round++) {
        int written = version.incrementAndGet();
        b.caches().invalidateAndWait("versions", "k");
        for (int read = 0; read < 1000; read++) {
          assertTrue(cache.get("k") >= written);
        }
      }
      return null;
    });
  }

  @Test
  void noThreadHitsAfterTheLeaseAlthoughTheLoopIsBlocked() throws Exception {
    var staleness = Duration.ofMillis(500);
    var cache = a.caches().getCache("leased", key -> new Object(),
        new CacheSettings().maxStaleness(staleness));
    var old = eventually(() -> cache.get("k"), value -> value == cache.get("k"));
    var resume = new Semaphore(0);
    client(a).transport().loop().post(resume::acquireUninterruptibly);
    try {
      eventually(resume::hasQueuedThreads);
      long end = System.nanoTime() + staleness.toNanos();
      inParallel(() -> {
        eventually(() -> cache.get("k") != null && System.nanoTime() - end > 0);
        return cache.get("k");
      }).forEach(value -> assertNotSame(old, value));
    } finally {
      resume.release();
    }
  }

  private void open(CacheSettings settings) throws ReflectiveOperationException {
    var loop = client(a).transport().loop();
    entries = new LruEntries<>(loop, settings, new CacheCounters(false), time::incrementAndGet);
  }

  private String get(String key) {
    return entries.get(key, time.incrementAndGet());
  }

  private void put(String key, String value) {
    entries.put(key, value, time.get(), () -> true);
  }

  private static <T> List<T> inParallel(Callable<T> task) throws Exception {
    var results = Stream.<T>builder();
    for (var future : Stream.generate(() -> beside(task)).limit(8).toList()) {
      results.add(done(future));
    }
    return results.build().toList();
  }
}
