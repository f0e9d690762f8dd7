import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertNull;
import static support.Waiting.eventually;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import coterie.CacheSettings;
import coterie.Coterie;
import coterie.caffeine.CoherentCache;
import coterie.testing.CoterieTest;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Keeps Caffeine caches coherent. */
@CoterieTest
class CaffeineTest {
  private static Coterie cluster;
  private static Coterie other;

  @BeforeAll
  static void connect(Coterie first, Coterie second) {
    cluster = first;
    other = second;
  }

  private static <K> Object awaitHit(CoherentCache<K, Object> cache, Cache<K, Object> caffeine,
      K key) throws Exception {
    eventually(() -> cache.get(key, absent -> new Object()) == caffeine.getIfPresent(key));
    return cache.get(key, absent -> new Object());
  }

  @Test
  void invalidationsReachCaffeine() throws Exception {
    Cache<Long, Object> caffeine = Caffeine.newBuilder().maximumSize(10).build();
    caffeine.put(1L, "from before");
    try (var cache = CoherentCache.attach(cluster, "users", caffeine, String::valueOf,
        Long::valueOf, new CacheSettings())) {
      assertNull(cache.get(1L, id -> null));
      var old = awaitHit(cache, caffeine, 17L);
      other.caches().invalidateAndWait("users", "17");
      assertNotSame(old, cache.get(17L, id -> new Object()));
      awaitHit(cache, caffeine, 17L);
      other.caches().invalidate("users", "not a number");
      eventually(() -> cache.get(17L, id -> null), value -> value == null);
      awaitHit(cache, caffeine, 17L);
    }
    eventually(caffeine::asMap, Map::isEmpty);
  }

  @Test
  void weakKeysServeNoInvalidatedValue() throws Exception {
    Cache<String, Object> caffeine = Caffeine.newBuilder().weakKeys().build();
    try (var cache = CoherentCache.attach(cluster, "weak", caffeine)) {
      eventually(() -> cache.get("k", key -> "old") != null && !caffeine.asMap().isEmpty());
      other.caches().invalidateAndWait("weak", "k");
      // Storing a value first applies the pending evictions.
      cache.get("other", key -> "stored");
      assertEquals("new", cache.get("k", key -> "new"));
    }
  }

  @Test
  void valueThatIsInvalidatedWhileLoadingIsNotKept() throws Exception {
    Cache<String, Object> caffeine = Caffeine.newBuilder().build();
    var cache = CoherentCache.attach(cluster, "pages", caffeine);
    awaitHit(cache, caffeine, "other");
    assertEquals("outdated", cache.get("k", key -> {
      other.caches().invalidateAndWait("pages", key);
      return "outdated";
    }));
    assertNull(caffeine.getIfPresent("k"));
  }

  @Test
  void rejectsRefreshingCaches() {
    Cache<String, String> refreshing =
        Caffeine.newBuilder().refreshAfterWrite(1, TimeUnit.MINUTES).build(key -> key);
    Support.assertFails(IllegalArgumentException.class, "refreshAfterWrite",
        () -> CoherentCache.attach(cluster, "refreshing", refreshing));
  }

  @Test
  void theHowToExampleWorks() {
    try (var prices = new Prices(cluster, sku -> sku.length())) {
      assertEquals(3, prices.get("tea"));
      prices.onChanged("tea");
    }
  }
}
