package coterie.spring;

import coterie.Coterie;
import coterie.Values;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.springframework.cache.CacheManager;
import org.springframework.core.serializer.DefaultDeserializer;
import org.springframework.core.serializer.DefaultSerializer;
import org.springframework.core.serializer.Deserializer;
import org.springframework.core.serializer.Serializer;
import org.springframework.scheduling.concurrent.CustomizableThreadFactory;
import org.springframework.util.ClassUtils;

/**
 * A cache manager that stores entries in the cluster's key-value store, where all instances of an
 * application share them. This class is thread-safe, and does not close its client.
 */
public final class CoterieCacheManager implements CacheManager {
  private static final int MAX_THREADS = 256;

  private final Map<String, CoterieCache> caches = new ConcurrentHashMap<>();
  private final Executor executor = newExecutor();
  private final Values values;
  private final String prefix;
  private final Duration defaultTtl;
  private final ValueCodec codec;

  private CoterieCacheManager(Builder builder) {
    values = builder.values;
    prefix = builder.prefix;
    defaultTtl = builder.defaultTtl;
    codec = builder.codec;
    builder.ttls.forEach((name, ttl) -> caches.put(name, newCache(name, ttl)));
  }

  /** Returns a builder for a cache manager that uses this client. */
  public static Builder builder(Coterie cluster) {
    return new Builder(cluster.values());
  }

  /** Returns the named cache, and creates it on first use without contacting the cluster. */
  @Override
  public CoterieCache getCache(String name) {
    return caches.computeIfAbsent(name, absent -> newCache(name, defaultTtl));
  }

  /** Returns the names of the caches that this manager has returned or has a specific TTL for. */
  @Override
  public Collection<String> getCacheNames() {
    return Set.copyOf(caches.keySet());
  }

  private CoterieCache newCache(String name, Duration ttl) {
    return new CoterieCache(name, values, new CacheKeys(prefix, name), codec, ttl, executor);
  }

  // Spring runs cached methods on these threads. With a queue, methods that wait for other cached
  // methods could deadlock, so a saturated pool makes the caller run the task.
  private static Executor newExecutor() {
    var threads = new CustomizableThreadFactory("coterie-spring-");
    threads.setDaemon(true);
    return new ThreadPoolExecutor(0, MAX_THREADS, 5, TimeUnit.SECONDS, new SynchronousQueue<>(),
        threads, new ThreadPoolExecutor.CallerRunsPolicy());
  }

  /** Configures a cache manager. This builder is not thread-safe. */
  public static final class Builder {
    private static final Duration MIN_TTL = Duration.ofMillis(1);
    private static final Duration MAX_TTL = Duration.ofDays(3650);

    private final Values values;
    private final Map<String, Duration> ttls = new HashMap<>();
    private String prefix = "spring-cache/";
    private Duration defaultTtl = Duration.ofHours(1);
    private ValueCodec codec = new ValueCodec(new DefaultSerializer(),
        new DefaultDeserializer(ClassUtils.getDefaultClassLoader()));

    private Builder(Values values) {
      this.values = values;
    }

    /**
     * Sets the prefix of all keys (default: {@code spring-cache/}). Store nothing else under it.
     *
     * @throws IllegalArgumentException unless it has 1 to 64 visible ASCII characters
     */
    public Builder prefix(String keyPrefix) {
      prefix = CacheKeys.checkedPrefix(keyPrefix);
      return this;
    }

    /**
     * Sets how long an entry is kept after it is written (default: one hour). Zero means no expiry.
     *
     * @throws IllegalArgumentException unless the TTL is zero, or 1 ms to 3,650 days
     */
    public Builder ttl(Duration ttl) {
      defaultTtl = checked(ttl);
      return this;
    }

    /** Overrides {@link #ttl(Duration)} for one cache. */
    public Builder ttl(String cache, Duration ttl) {
      ttls.put(Objects.requireNonNull(cache, "cache"), checked(ttl));
      return this;
    }

    /**
     * Replaces Java serialization as the format of values. Both arguments must be thread-safe. The
     * serializer is never called with null.
     */
    public Builder serialization(Serializer<Object> serializer, Deserializer<?> deserializer) {
      codec = new ValueCodec(Objects.requireNonNull(serializer, "serializer"),
          Objects.requireNonNull(deserializer, "deserializer"));
      return this;
    }

    /** Creates the cache manager without contacting the cluster. */
    public CoterieCacheManager build() {
      return new CoterieCacheManager(this);
    }

    private static Duration checked(Duration ttl) {
      if (!ttl.isZero() && (ttl.compareTo(MIN_TTL) < 0 || ttl.compareTo(MAX_TTL) > 0)) {
        throw new IllegalArgumentException(
            "the TTL must be 1 ms to 3,650 days, or zero for no expiry, but is " + ttl);
      }
      return ttl;
    }
  }
}
