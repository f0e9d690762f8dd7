package coterie.spring;

import coterie.CacheSettings;
import coterie.Coterie;
import coterie.internal.Product;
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
  private final Coterie cluster;
  private final String prefix;
  private final Duration defaultTtl;
  private final int nearEntries;
  private final Duration nearAge;
  private final CoterieCache.Shared shared;

  private CoterieCacheManager(Builder builder) {
    cluster = builder.cluster;
    prefix = builder.prefix;
    defaultTtl = builder.defaultTtl;
    nearEntries = builder.nearEntries;
    nearAge = builder.nearAge;
    shared = new CoterieCache.Shared(builder.codec, builder.maxValueSize, newExecutor(),
        new Outages(builder.bypassInOutages));
    builder.ttls.forEach((name, ttl) -> caches.put(name, newCache(name, ttl)));
  }

  /** Returns a builder for a cache manager that uses this client. */
  public static Builder builder(Coterie cluster) {
    return new Builder(Objects.requireNonNull(cluster, "cluster"));
  }

  /** Returns the named cache, and creates it on first use without waiting for the cluster. */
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
    var keys = new CacheKeys(prefix, name);
    var near = nearAge == null ? null : new CacheSettings().maxEntries(nearEntries)
        .expireAfterWrite(ttl.isZero() || nearAge.compareTo(ttl) < 0 ? nearAge : ttl)
        .followPrefix(keys.prefix()).startInBackground();
    return new CoterieCache(name, new Entries(cluster, keys.prefix(), near), keys, ttl, shared);
  }

  // Spring runs cached methods on these threads. With a queue, methods that wait for other cached
  // methods could deadlock, so a saturated pool makes the caller run the task.
  private static Executor newExecutor() {
    var threads = new CustomizableThreadFactory(Product.NAME + "-spring-");
    threads.setDaemon(true);
    return new ThreadPoolExecutor(0, MAX_THREADS, 5, TimeUnit.SECONDS, new SynchronousQueue<>(),
        threads, new ThreadPoolExecutor.CallerRunsPolicy());
  }

  /** Configures a cache manager. This builder is not thread-safe. */
  public static final class Builder {
    private static final Duration MIN_TTL = Duration.ofMillis(1);
    private static final Duration MAX_TTL = Duration.ofDays(3650);

    private final Coterie cluster;
    private final Map<String, Duration> ttls = new HashMap<>();
    private String prefix = "spring-cache/";
    private Duration defaultTtl = Duration.ofHours(1);
    private int nearEntries;
    private Duration nearAge;
    private int maxValueSize = Integer.MAX_VALUE;
    private boolean bypassInOutages;
    private ValueCodec codec = new ValueCodec(new DefaultSerializer(),
        new DefaultDeserializer(ClassUtils.getDefaultClassLoader()));

    private Builder(Coterie cluster) {
      this.cluster = cluster;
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

    /**
     * Keeps up to {@code maxEntries} entries of each cache in this process (default: none). A write
     * through a manager with a near cache invalidates all near caches before it returns. Any other
     * write, and the expiry of an entry, invalidates them as soon as their nodes have applied it.
     * With sessions disabled, those can stay unnoticed for {@code maxAge}.
     *
     * @throws IllegalArgumentException unless both arguments are positive
     */
    public Builder nearCache(int maxEntries, Duration maxAge) {
      if (maxEntries < 1 || maxAge.isNegative() || maxAge.isZero()) {
        throw new IllegalArgumentException("a near cache needs a positive maxEntries and maxAge,"
            + " but they are " + maxEntries + " and " + maxAge);
      }
      nearEntries = maxEntries;
      nearAge = maxAge;
      return this;
    }

    /**
     * Leaves values uncached whose serialized form exceeds this many bytes. By default, only the
     * store's limit of 1 MiB applies, and exceeding it is an error.
     */
    public Builder maxValueSize(int bytes) {
      if (bytes < 1) {
        throw new IllegalArgumentException("maxValueSize must be positive, but is " + bytes);
      }
      maxValueSize = bytes;
      return this;
    }

    /**
     * Sets whether cached methods run without their cache while the cluster is unavailable
     * (default: false). After one call has timed out, reads miss and {@code put} does nothing,
     * without waiting, until the cluster responds again. A skipped {@code put} leaves the previous
     * value in the cluster. Evictions and {@code putIfAbsent} still throw.
     */
    public Builder bypassInOutages(boolean enabled) {
      bypassInOutages = enabled;
      return this;
    }

    /** Creates the cache manager without waiting for the cluster. */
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
