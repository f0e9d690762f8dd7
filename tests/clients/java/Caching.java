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

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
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

/** The shared poll of a client's caches, their loads, and stores of the application. */
final class Caching {
  private Caching() { }

  static void run() {
    polls();
    loads();
    refreshes();
    puts();
    codecs();
  }

  private static void refreshes() {
    test("a failed refresh keeps the value, and a put is not overwritten by an older load", () -> {
      try (var c = Kit.at("a")) {
        var values = new LinkedBlockingQueue<String>();
        var loads = new AtomicInteger();
        var cache = c.caches().<String>getCache("refreshed", key ->
            switch (loads.incrementAndGet()) {
              case 1 -> "first";
              case 3 -> take(values);
              default -> throw new IllegalStateException("the database is down");
            }, new CacheSettings().local().refreshAfterWrite(Duration.ZERO));
        eventually(() -> cache.get("k").equals("first") && loads.get() == 3);
        same(cache.stats().loadFailures(), 1L);
        cache.put("k", "put");
        values.add("outdated");
        eventually(() -> cache.stats().staleLoadsDropped() == 1);
        same(cache.get("k"), "put");
      }
    });
    test("a setting keeps its value if the stored one cannot be decoded", () -> {
      var errors = new LinkedBlockingQueue<CoterieException>();
      try (var c = Kit.builder("a").onError(errors::add).connect()) {
        Config<Integer> limit =
            c.config("limit", 1, Codec.text(0, String::valueOf, Integer::valueOf));
        same(limit.get(), 1);
        limit.set(2);
        c.values().put("limit", "many");
        holds(next(errors).getCause() instanceof NumberFormatException && limit.get() == 2);
        c.values().put("limit", "3");
        eventually(() -> limit.get() == 3);
        fails("bad_argument", () -> c.caches().getCache("plain", key -> key).put("k", "v"));
      }
    });
  }

  private static void puts() {
    test("a put is not overwritten by a load that starts at the same time", () -> {
      try (var c = Kit.at("a")) {
        var cache = c.caches().getCache("raced", key -> -1, new CacheSettings().local());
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
            same(cache.get("k"), i);
          }
        } finally {
          isOver.set(true);
        }
        done(reader);
      }
    });
    test("a put is not overwritten by a refresh that an earlier read has requested", () -> {
      try (var c = Kit.at("a")) {
        var cache = c.caches().getCache("overtaken", key -> "loaded",
            new CacheSettings().local().refreshAfterWrite(Duration.ZERO));
        var keys = IntStream.range(0, 1000).mapToObj(String::valueOf).toList();
        for (var key : keys) {
          cache.put(key, "old");
          cache.get(key);
          cache.put(key, "new");
        }
        same(keys.stream().map(cache::get).distinct().toList(), List.of("new"));
      }
    });
  }

  private static void codecs() {
    test("a codec's default schema version is that of the other languages", () -> {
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
      same(List.of(codec.schemaVersion(), Codec.text().schemaVersion()), List.of(1, 1));
    });
  }

  private static String take(BlockingQueue<String> values) {
    try {
      return next(values);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  private static boolean hits(Cache<?> cache) {
    return cache.get("k").equals(cache.get("k"));
  }

  /** Responds to shared polls after a short wait, and refuses the cache named "denied". */
  private static Future<?> serve(Mock node, Set<List<String>> polled) {
    node.sharesCachePolls = true;
    return beside(() -> {
      while (true) {
        var asked = node.asked.take();
        var caches = asked.json().objects("caches", Function.identity());
        polled.add(caches.stream().map(cache -> cache.text("name")).toList());
        var items = caches.stream().map(cache -> cache.text("name").equals("denied")
            ? "{'error':{'code':'not_allowed','repeat':'no'}}" : "{'lease':'1','valid_ms':60000}");
        var body = items.collect(Collectors.joining(",", "{'items':[", "]}"));
        boolean isNew = caches.stream()
            .anyMatch(cache -> cache.list("leases").isEmpty() || cache.flag("release"));
        CompletableFuture.delayedExecutor(isNew ? 0 : 100, TimeUnit.MILLISECONDS)
            .execute(() -> SessionMock.send(a -> a.answer(body), asked));
      }
    });
  }

  private static void polls() {
    test("caches share polls of limited size, and one can be refused alone", () -> {
      var polled = ConcurrentHashMap.<List<String>>newKeySet();
      var errors = new LinkedBlockingQueue<CoterieException>();
      try (var node = new Mock(); var c = Coterie.builder().addresses(node.path.toString())
          .timeout(LONG).onError(errors::add).connect()) {
        var server = serve(node, polled);
        c.caches().getCache("first", key -> key);
        fails("not_allowed", () -> c.caches().getCache("denied", key -> key));
        var background = new CacheSettings().startInBackground();
        var denied = c.caches().getCache("denied", key -> new Object(), background);
        same(next(errors).code(), "not_allowed");
        var caches = IntStream.range(0, 1100)
            .mapToObj(i -> c.caches().getCache("c" + i, key -> new Object(), background)).toList();
        eventually(() -> caches.stream().allMatch(Caching::hits)
            && polled.stream().anyMatch(names -> names.size() == 1024));
        holds(!hits(denied) && polled.stream().allMatch(names -> names.size() <= 1024));
        holds(node.connections() < 100);
        c.close();
        server.cancel(true);
      }
    });
    test("200 caches need few connections, and each gets its invalidations", () -> {
      try (var c = Kit.at("a"); var other = Kit.at("b")) {
        long before = Kit.descriptors();
        var caches = IntStream.range(0, 200)
            .mapToObj(i -> c.caches().getCache("shared." + i, key -> new Object())).toList();
        holds(Kit.descriptors() - before < 10);
        for (int i : List.of(199, 0)) {
          eventually(() -> hits(caches.get(i)));
          var old = caches.get(i).get("k");
          other.caches().invalidateAndWait("shared." + i, "k");
          holds(caches.get(i).get("k") != old);
        }
      }
    });
    test("a closed cache keeps nothing, and frees its name", () -> {
      try (var c = Kit.at("a")) {
        var first = c.caches().getCache("closed", key -> new Object());
        eventually(() -> hits(first));
        first.close();
        holds(!hits(first));
        var second = c.caches().getCache("closed", key -> List.of(new Object()));
        first.close();
        eventually(() -> hits(second));
        same(c.caches().getCache("closed", key -> 1), second);
      }
    });
  }

  private static void loads() {
    test("a loader's checked exception reaches all callers", () -> {
      try (var c = Kit.at("a")) {
        var mayEnd = new Semaphore(0);
        var cache = c.caches().<String>getCache("checked", key -> {
          mayEnd.acquireUninterruptibly();
          throw Errors.<RuntimeException>rethrow(new IOException("the database is down"));
        });
        var first = beside(() -> fails(IOException.class, () -> cache.get("k")));
        eventually(mayEnd::hasQueuedThreads);
        var second = new FutureTask<>(() -> fails(IOException.class, () -> cache.get("k")));
        var waiter = new Thread(second);
        waiter.start();
        eventually(() -> waiter.getState() == Thread.State.WAITING);
        mayEnd.release(2);
        done(first);
        done(second);
      }
    });
    test("a store that blocks delays no invalidation, and serves nothing outdated", () -> {
      var stored = new ConcurrentHashMap<String, Object>();
      var mayRemove = new Semaphore(0);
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
      try (var c = Kit.at("a"); var other = Kit.at("b")) {
        var cache = c.caches().attach("attached", store, new CacheSettings());
        fails(IllegalArgumentException.class,
            () -> c.caches().attach("attached", store, new CacheSettings()));
        eventually(() -> cache.get("k", key -> "old") == cache.get("k"));
        other.caches().invalidateAndWait("attached", "k");
        same(cache.get("k"), null);
        mayRemove.release(10);
        eventually(stored::isEmpty);
      }
    });
  }
}
