import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import coterie.Coterie;
import coterie.CoterieException;
import coterie.spring.CoterieCache;
import coterie.spring.CoterieCacheManager;
import coterie.testing.CoterieTest;
import coterie.testing.LocalCluster;
import java.time.Duration;
import java.util.Arrays;
import java.util.Date;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.springframework.cache.Cache;
import org.springframework.cache.interceptor.SimpleKey;
import org.springframework.core.serializer.support.SerializationFailedException;

/** Calls the cache directly, including the methods that Spring 5 and 6 added. */
@CoterieTest
class CacheTest {
  private static Coterie cluster;

  private final String prefix = UUID.randomUUID() + "/";
  private final CoterieCacheManager manager = builder().build();
  private final CoterieCache cache = manager.getCache("a");

  private record Pair(Object left, Object right) { }

  @BeforeAll
  static void connect(Coterie client) {
    cluster = client;
  }

  private CoterieCacheManager.Builder builder() {
    return CoterieCacheManager.builder(cluster).prefix(prefix);
  }

  private static List<Object> distinctKeys() {
    return List.of("", " ", "%0020", "\n\0", "é", "\ud800", "?", "../a", "x".repeat(126),
        "x".repeat(127), "x".repeat(5000) + 1, "x".repeat(5000) + 2, "17", 17, 17L,
        "!java.lang.Long(17)", new SimpleKey(), new SimpleKey(""), new SimpleKey("a)(b"),
        new SimpleKey("a", "b"), new Pair(null, 1), new Pair("null", 1), List.of(1, 2),
        List.of(2, 1), Set.of(1, 2), Map.of(1, 2), new int[] {1, 2}, Optional.of(1),
        Optional.of("1"), new Date(1), new Date(2), new java.sql.Date(3), TimeUnit.DAYS,
        Duration.ofDays(1));
  }

  @Test
  void differentKeysHaveDifferentEntries() {
    var longest = builder().prefix("p".repeat(64)).build().getCache("n".repeat(64));
    var keys = distinctKeys();
    IntStream.range(0, keys.size()).forEach(index -> longest.put(keys.get(index), index));
    assertEquals(IntStream.range(0, keys.size()).boxed().toList(),
        distinctKeys().stream().map(key -> longest.get(key, Integer.class)).toList());
  }

  @Test
  void equalKeysShareAnEntry() {
    cache.put(new Pair(new LinkedHashSet<>(List.of(1, 2)), List.of("a")), "found");
    var equal = new Pair(new LinkedHashSet<>(List.of(2, 1)), Arrays.asList("a"));
    assertEquals("found", cache.get(equal, String.class));
  }

  // Instances with different versions of the library must agree during a deployment.
  @Test
  void storedFormatIsStable() {
    var text = builder().serialization((value, out) -> out.write(value.toString().getBytes()),
        in -> new String(in.readAllBytes())).build().getCache("a");
    text.put(new SimpleKey("x y", 1L), "tea");
    text.put("empty", "");
    text.put("null", null);
    assertEquals(List.of("a/!SimpleKey(x%0020y)(!java.lang.Long(1)) =tea", "a/empty =", "a/null "),
        cluster.values().list(prefix)
            .map(value -> value.key().substring(prefix.length()) + " " + value.text()).toList());
    assertEquals("", text.get("empty").get());
    assertNull(text.get("null").get());
    Support.assertFails(SerializationFailedException.class, "a/empty", () -> cache.get("empty"));
  }

  @Test
  void rejectsInvalidArguments() {
    var invalid = IllegalArgumentException.class;
    Support.assertFails(invalid, "toString", () -> cache.get(new SimpleKey(1, new Object())));
    for (var ttl : List.of(Duration.ofSeconds(-1), Duration.ofNanos(1), Duration.ofDays(3651))) {
      Support.assertFails(invalid, ttl.toString(), () -> builder().ttl(ttl));
    }
    for (var text : List.of("", "\n", "p".repeat(65))) {
      Support.assertFails(invalid, "prefix", () -> builder().prefix(text));
    }
  }

  @Test
  void failedPutEvictsTheOutdatedValue() {
    cache.put("key", new byte[1_000_000]);
    assertEquals(1_000_000, cache.get("key", byte[].class).length);
    assertThrows(SerializationFailedException.class, () -> cache.put("key", new Object()));
    assertNull(cache.get("key"));
    for (int size : new int[] {1 << 20, 20 << 20}) {
      cache.put("key", "outdated");
      var error = assertThrows(CoterieException.class, () -> cache.put("key", new byte[size]));
      assertEquals("limit", error.code());
      assertNull(cache.get("key"));
    }
  }

  @Test
  void entriesExpireByTheirCachesTtl() throws Exception {
    var timed = builder().ttl(Duration.ofMillis(1)).ttl("forever", Duration.ZERO)
        .ttl("longest", Duration.ofDays(3650)).build();
    timed.getCache("forever").put(1, "kept");
    timed.getCache("longest").put(1, "kept");
    var brief = timed.getCache("brief");
    brief.put(1, "put");
    assertEquals("loaded", brief.get(2, () -> "loaded"));
    eventually(() -> brief.get(1) == null && brief.get(2) == null);
    assertEquals("kept", timed.getCache("forever").get(1, String.class));
    assertEquals("kept", timed.getCache("longest").get(1, String.class));
    assertEquals(Set.of("forever", "longest", "brief"), timed.getCacheNames());
  }

  @Test
  void clearsOnlyItsOwnEntriesHoweverMany() {
    var others = List.of("a/b", "ab", "", "a".repeat(300));
    others.forEach(name -> manager.getCache(name).put(1, name));
    for (int batch = 0; batch < 11; batch++) {
      var transaction = cluster.values().transaction();
      for (int i = 0; i < 950; i++) {
        transaction.put(prefix + "a/" + batch + "-" + i, "");
      }
      transaction.commit();
    }
    assertTrue(cache.evictIfPresent("0-0"));
    assertFalse(cache.evictIfPresent("0-0"));
    assertTrue(cache.invalidate());
    assertFalse(cache.invalidate());
    assertEquals(others.size(), cluster.values().keys(prefix).count());
    others.forEach(name -> assertEquals(name, manager.getCache(name).get(1, String.class)));
  }

  @Test
  void putIfAbsentHasOneWinner() {
    var seen = Support.concurrently(8, index -> {
      var existing = builder().build().getCache("a").putIfAbsent("key", index);
      return existing == null ? index : existing.get();
    });
    assertEquals(Set.of(cache.get("key").get()), Set.copyOf(seen));
  }

  @Test
  void blockingAndAsynchronousCallersShareOneLoad() {
    var loads = new AtomicInteger();
    var seen = Support.concurrently(16, index -> index % 2 == 0
        ? cache.get("key", loads::incrementAndGet)
        : cache.retrieve("key", () -> completedFuture(loads.incrementAndGet())).join());
    assertEquals(Set.of(1), Set.copyOf(seen));
    assertEquals(1, loads.get());
  }

  @Test
  void loadDoesNotOverwriteANewerValue() {
    assertEquals("new", cache.get("key", () -> {
      cache.put("key", "new");
      return "old";
    }));
    assertEquals("new", cache.get("key", String.class));
  }

  @Test
  void failedLoadsDoNotBlockLaterOnes() {
    var error = new IllegalStateException("the database is down");
    assertSame(error, assertThrows(CompletionException.class,
        cache.retrieve(1, () -> CompletableFuture.failedFuture(error))::join).getCause());
    assertSame(error, assertThrows(CompletionException.class, cache.retrieve(1, () -> {
      throw error;
    })::join).getCause());
    var recursion = assertThrows(Cache.ValueRetrievalException.class,
        () -> cache.get(1, () -> cache.get(1, () -> "unreachable")));
    assertTrue(recursion.getCause().getMessage().contains("recursively"));
    assertEquals("nested", cache.get(1, () -> cache.get(2, () -> "nested")));
  }

  @Test
  void cancellingOneCallerDoesNotAffectAnother() throws InterruptedException {
    var started = new CountDownLatch(1);
    var load = new CompletableFuture<String>();
    var cancelled = cache.retrieve(1, () -> {
      started.countDown();
      return load;
    });
    started.await();
    var waiting = cache.retrieve(1, () -> completedFuture("second"));
    cancelled.cancel(true);
    load.complete("first");
    assertEquals("first", waiting.join());
    cache.evict(1);
    assertEquals("third", cache.get(1, () -> "third"));
  }

  @Test
  void retrieveDoesNotBlockAndDistinguishesNullFromAMiss(LocalCluster local) {
    var node = local.leader();
    node.freeze();
    var miss = cache.retrieve(1);
    var loaded = cache.retrieve(2, () -> completedFuture(null));
    node.thaw();
    assertNull(miss.join());
    assertNull(loaded.join());
    assertNull(((Cache.ValueWrapper) cache.retrieve(2).join()).get());
  }

  @Test
  void unreachableClusterIsAnErrorRatherThanAMiss(LocalCluster local) {
    var client = local.connect(options ->
        options.addresses(local.addresses()[0] + "/missing").timeout(Duration.ofMillis(50)));
    var offline = CoterieCacheManager.builder(client).build().getCache("a");
    List.<Executable>of(() -> offline.get(1), () -> offline.get(1, () -> 2), offline::clear,
        () -> offline.put(1, 2), () -> offline.evict(1))
        .forEach(call -> assertThrows(CoterieException.class, call));
    assertInstanceOf(CoterieException.class,
        assertThrows(CompletionException.class, offline.retrieve(1)::join).getCause());
  }
}
