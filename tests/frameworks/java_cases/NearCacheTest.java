import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static support.Waiting.eventually;
import static support.Waiting.never;

import coterie.Coterie;
import coterie.CoterieException;
import coterie.spring.CoterieCache;
import coterie.spring.CoterieCacheManager;
import coterie.testing.CoterieTest;
import coterie.testing.LocalCluster;
import coterie.testing.LocalNode;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The Spring cache manager's near cache, size limit and behaviour in an outage. */
@CoterieTest
class NearCacheTest {
  private static final Duration MINUTE = Duration.ofMinutes(1);
  private static Coterie first;
  private static Coterie second;

  private final String prefix = UUID.randomUUID() + "/";

  @BeforeAll
  static void connect(Coterie one, Coterie other) {
    first = one;
    second = other;
  }

  private CoterieCacheManager.Builder builder(Coterie cluster) {
    return CoterieCacheManager.builder(cluster).prefix(prefix);
  }

  private CoterieCache near(Coterie cluster, Duration maxAge) {
    return builder(cluster).nearCache(100, maxAge).build().getCache("a b");
  }

  /** Stores "old", and waits until the near cache serves it. */
  private void fill(Coterie cluster, CoterieCache cache) throws Exception {
    var near = cluster.caches().getCache(prefix + "a%0020b/", key -> null);
    eventually(() -> {
      cache.put("k", "old");
      cache.get("k");
      long hits = near.stats().hits();
      return cache.get("k") != null && near.stats().hits() > hits;
    });
  }

  @Test
  void writesInvalidateOtherInstancesBeforeTheyReturn() throws Exception {
    var reader = near(first, Duration.ofHours(1));
    var writer = near(second, Duration.ofHours(1));
    fill(first, reader);
    builder(second).build().getCache("a b").put("k", "new");
    assertEquals("new", reader.putIfAbsent("k", "other").get());
    fill(first, reader);
    writer.put("k", "put");
    assertEquals("put", reader.get("k", String.class));
    writer.evict("k");
    assertNull(reader.get("k"));
    fill(first, reader);
    writer.clear();
    assertNull(reader.get("k"));
  }

  @Test
  void plainWritesInvalidate() throws Exception {
    var reader = near(first, Duration.ofHours(1));
    reader.put("source", "new");
    fill(first, reader);
    var values = second.values();
    values.put(prefix + "a%0020b/k", values.get(prefix + "a%0020b/source").orElseThrow().bytes());
    eventually(() -> reader.get("k", String.class), "new"::equals);
  }

  @Test
  void expiryInvalidates() throws Exception {
    var reader = near(first, Duration.ofHours(1));
    fill(first, reader);
    builder(second).ttl(Duration.ofSeconds(1)).build().getCache("a b").put("expiring", "v");
    eventually(() -> reader.get("expiring") == null);
  }

  @Test
  void nearCacheIsBypassedWithoutQuorum() throws Exception {
    try (var local = LocalCluster.builder().nodes(3).start()) {
      var client = local.connect(options -> options.timeout(MINUTE).sessionTtl(MINUTE));
      var reader = near(client, Duration.ofHours(1));
      fill(client, reader);
      local.nodes().stream().skip(1).forEach(LocalNode::kill);
      Thread.sleep(2000);
      var read = CompletableFuture.supplyAsync(() -> reader.get("k", String.class));
      never(Duration.ofSeconds(1), read::isDone);
      local.nodes().get(1).restart();
      assertEquals("old", read.get());
    }
  }

  @Test
  void maximumAgeBoundsOtherWritersWithoutLeases(LocalCluster local) throws Exception {
    try (var client = local.connect(options -> options.sessions(false))) {
      var reader = near(client, Duration.ofSeconds(1));
      fill(client, reader);
      builder(second).build().getCache("a b").put("k", "new");
      eventually(() -> reader.get("k", String.class), "new"::equals);
    }
  }

  @Test
  void callersDoNotShareObjects() {
    var cache = near(first, Duration.ofHours(1));
    cache.put("k", new ArrayList<>(List.of(1)));
    assertNotSame(cache.get("k").get(), cache.get("k").get());
  }

  @Test
  void largeValuesAreNotStored() {
    var cache = builder(first).maxValueSize(100).build().getCache("a");
    var large = "x".repeat(100);
    cache.put("k", "small");
    assertEquals("small", cache.putIfAbsent("k", large).get());
    cache.put("k", large);
    assertEquals(large, cache.get("k", () -> large));
    assertNull(cache.get("k"));
  }

  @Test
  void methodsRunWithoutTheCacheInAnOutage(@TempDir Path empty) {
    try (var down = Coterie.builder().addresses(empty.toString()).timeout(Duration.ofMillis(50))
        .sessions(false).connect()) {
      var cache = builder(down).nearCache(1, Duration.ofHours(1)).bypassInOutages(true).build()
          .getCache("a");
      assertNull(cache.get("k"));
      cache.put("k", "v");
      assertEquals("loaded", cache.get("k", () -> "loaded"));
      assertThrows(CoterieException.class, () -> cache.evict("k"));
      assertThrows(CoterieException.class, () -> builder(down).build().getCache("a").get("k"));
    }
  }
}
