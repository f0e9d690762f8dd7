package contract;

import static contract.Checks.also;
import static contract.Checks.check;
import static contract.Checks.limitation;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.ALL;
import static contract.Cluster.ROOT;
import static contract.Cluster.a;
import static contract.Cluster.b;
import static contract.Cluster.freeze;
import static contract.Cluster.host;
import static contract.Tools.compiles;
import static contract.Tools.fails;
import static contract.Tools.nap;
import static contract.Tools.together;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static support.Waiting.eventually;

import coterie.CacheSettings;
import coterie.CachedReference;
import coterie.Coterie;
import coterie.KeyedCache;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The checks of caches. */
final class CacheChecks {
  private CacheChecks() { }

  static void run() {
    check("a cache loads a key once, expires it and is bounded", CacheChecks::loading);
    check("a reset reaches every cached reference", CacheChecks::references);
    check("differing cache settings are reported", CacheChecks::differences);
    check("a cache's name has one value type", CacheChecks::types);
    check("the compiler checks the codecs of a cache", CacheChecks::serializers);
    check("a cache expires and evicts", CacheChecks::limits);
    check("a local cache causes no traffic", CacheChecks::local);
    check("a reloaded plugin gets new caches", CacheChecks::reloading);
  }

  /** Returns a loader whose values count its calls. */
  private static Function<String, Integer> counter() {
    var loads = new AtomicInteger();
    return key -> loads.incrementAndGet();
  }

  @SuppressWarnings("unchecked")
  private static <E extends Throwable> Object sneak(Throwable error) throws E {
    throw (E) error;
  }

  // This follows Jira's AvatarCacheLoader.
  private static void loading() throws Exception {
    var loads = new AtomicInteger();
    KeyedCache<Long, Object> avatars =
        a().caches().getCache("CachingAvatarStore.cache", String::valueOf, id -> {
          loads.incrementAndGet();
          nap(200);
          return new Object();
        }, new CacheSettings().expireAfterAccess(ofMillis(600)));
    together(100, i -> avatars.get(7L));
    for (int i = 0; i < 6; i++) {
      Thread.sleep(200);
      avatars.get(7L);
    }
    need(loads.get() == 1, loads + " loads of one key");
    Thread.sleep(700);
    avatars.get(7L);
    need(loads.get() == 2, "no expiry");
    var plain = a().caches().getCache("bounded", counter());
    var first = plain.get("first");
    IntStream.range(0, 20_000).forEach(i -> plain.get("" + i));
    need(!plain.get("first").equals(first), "a cache without settings is unbounded");
    var errors = new CopyOnWriteArrayList<String>();
    var failing = a().caches().getCache("failing", key -> {
      nap(200);
      return CacheChecks.<RuntimeException>sneak(new IOException("database down"));
    });
    together(20, i -> errors.add(fails(() -> failing.get("k"))));
    also(errors.stream().allMatch("IOException"::equals),
        "after a loader's checked exception, callers get " + errors);
  }

  // This follows Jira's projectRoles.
  private static void references() throws Exception {
    var database = new AtomicInteger();
    var roles = ALL.stream()
        .map(one -> one.caches().<Integer>getCachedReference("projectRoles", database::get))
        .toList();
    roles.forEach(CachedReference::get);
    int next = database.incrementAndGet();
    need(roles.get(1).get() != next, "not cached");
    roles.get(0).reset();
    eventually(ofMillis(500), () -> roles.stream().map(CachedReference::get).toList(),
        List.of(next, next, next)::equals);
    use(freeze(1));
    int later = database.incrementAndGet();
    roles.get(0).reset();
    eventually(ofMillis(2100), roles.get(1)::get, value -> value == later);
  }

  private static void differences() throws Exception {
    var small = use(a().caches().getCache("differ", counter(), new CacheSettings().maxEntries(5)));
    var large = use(b().caches().getCache("differ", counter(), new CacheSettings().maxEntries(9)));
    eventually(ofMillis(2500), () -> a().admin().events(0), all -> all.stream().anyMatch(event ->
        event.kind().equals("cache.settings_differ") && event.fields().containsValue("differ")));
    IntStream.range(0, 9).forEach(i -> List.of(small, large).forEach(cache -> cache.get("" + i)));
    need(small.stats().evictions() == 4 && large.stats().evictions() == 0,
        "an instance does not keep its own settings");
  }

  private static void types() {
    var caches = a().caches();
    caches.getCache("n".repeat(255), key -> 1);
    need(!fails(() -> caches.getCache("n".repeat(256), key -> 1)).isEmpty(),
        "256 bytes are accepted");
    var numbers = new CacheSettings().valueType(Integer.class);
    var cache = use(caches.getCache("typed", key -> 1, numbers));
    need(caches.getCache("typed", key -> 2, numbers) == cache, "the same type gives another cache");
    for (var other : List.<Callable<?>>of(
        () -> caches.getCache("typed", key -> "new", new CacheSettings().valueType(String.class)),
        () -> caches.getCache("typed", key -> "new"),
        () -> caches.getCachedReference("typed", () -> 1, numbers))) {
      need(fails(other).equals("IllegalArgumentException"), "another type is accepted");
    }
    use(caches.<Integer>getCache("untyped", key -> 1));
    var code = fails(() -> caches.<String>getCache("untyped", key -> "new").get("k").length());
    limitation(!code.equals("ClassCastException"), "Java erases the value type, so without"
        + " valueType a second getCache with another type ends in ClassCastException");
  }

  private static void serializers() throws IOException {
    var copied = "Cache<%s> cache = cluster.caches().getCache(\"c\", key -> null,"
        + " new CacheSettings().replicateViaCopy(Codec.text()))";
    need(compiles(copied.formatted("String")) && !compiles(copied.formatted("Thread")),
        "the compiler does not check the codec of copied values");
    var keyed = "KeyedCache<Thread, Thread> cache = cluster.caches().getCache(\"c\", %s key -> key,"
        + " new CacheSettings())";
    need(compiles(keyed.formatted("Thread::getName,")) && !compiles(keyed.formatted("")),
        "the compiler does not require an encoding of keys");
  }

  private static void limits() throws Exception {
    var expiring = use(a().caches()
        .getCache("written", counter(), new CacheSettings().expireAfterWrite(ofMillis(600))));
    need(expiring.get("k").equals(expiring.get("k")), "not cached");
    eventually(ofSeconds(1), () -> expiring.get("k"), loads -> loads == 2);
    var small = use(a().caches().getCache("small", counter(), new CacheSettings().maxEntries(2)));
    need(Stream.of("a", "b", "a", "c", "a", "b").map(small::get).toList()
        .equals(List.of(1, 2, 1, 3, 1, 4)), "the size limit is ignored");
  }

  // Crowd has only local caches. The socket stands in for a node, and must stay unused.
  private static void local() throws Exception {
    var path = ROOT.resolve("unused.sock");
    var socket = use(ServerSocketChannel.open(StandardProtocolFamily.UNIX));
    socket.bind(UnixDomainSocketAddress.of(path)).configureBlocking(false);
    for (boolean isPerClient : List.of(false, true)) {
      var settings = isPerClient ? new CacheSettings() : new CacheSettings().local();
      try (var client = Coterie.builder().addresses(path.toString()).timeout(ofSeconds(1))
          .localCachesOnly(isPerClient).connect()) {
        var cache = client.caches().getCache("local", counter(), settings);
        cache.put("put", 9);
        need(cache.get("k") == 1 && cache.get("k") == 1 && cache.get("put") == 9, "not cached");
        cache.remove("k");
        need(cache.get("k") == 2, "not removed");
        cache.removeAll();
      }
      need(socket.accept() == null, "a local cache causes traffic");
    }
  }

  private static void reloading() throws Exception {
    for (int i = 0; i < 3; i++) {
      var plugin = Plugin.reload();
      var page = plugin.apply(host(0));
      need(page.getClass() == plugin.getClass() && plugin.apply(host(0)) == page,
          "a reloaded plugin gets old objects, or has no cache");
    }
    var enabled = a().caches().getCache("disabled", key -> "old");
    enabled.get("k");
    enabled.close();
    need(use(a().caches().getCache("disabled", key -> 1)).get("k") == 1,
        "disabling a plugin does not clear its cache");
  }
}
