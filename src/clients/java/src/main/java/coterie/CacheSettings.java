package coterie;

import coterie.internal.Threads;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;

/**
 * The size limit, expiry and consistency of a {@link Cache}. By default, a cache keeps the 10,000
 * most recently used entries, without expiry. Use the same settings in all instances, because a
 * difference raises the event {@code cache.settings_differ}. This builder is not thread-safe.
 */
public final class CacheSettings {
  private static final Duration MAX_STALENESS = Duration.ofSeconds(2);

  private Duration staleness = MAX_STALENESS;
  private boolean startsInBackground;
  private int most = 10_000;
  private long afterAccess = Long.MAX_VALUE;
  private long afterWrite = Long.MAX_VALUE;
  private long refreshAfter = Long.MAX_VALUE;
  private String prefix;
  private boolean local;
  private boolean flushable = true;
  private boolean statistics = true;
  /** The settings that the application has set and that nodes compare. */
  private final Map<String, Object> declared = new HashMap<>();

  /**
   * Settings that are tied to the type of a cache's values.
   *
   * @param <V> the type of the values
   */
  public static final class Typed<V> {
    private final CacheSettings settings;
    private final Class<V> valueType;
    private final Codec<V> codec;

    private Typed(CacheSettings settings, Class<V> valueType, Codec<V> codec) {
      this.settings = settings;
      this.valueType = valueType;
      this.codec = codec;
    }

    /** Adds {@link CacheSettings#replicateViaCopy} to these settings. */
    public Typed<V> replicateViaCopy(Codec<V> copies) {
      if (copies.schemaVersion() < 0) {
        throw new IllegalArgumentException(
            "the schema version must not be negative, but is " + copies.schemaVersion());
      }
      return new Typed<>(settings, valueType, copies);
    }

    CacheSettings settings() {
      return settings;
    }

    /** Returns null unless the application has declared the type. */
    Class<V> valueType() {
      return valueType;
    }

    /** Returns null unless the cache copies its values. */
    Codec<V> codec() {
      return codec;
    }
  }

  /**
   * Sets the maximum number of entries (at least 1). The least recently used entry is evicted
   * first. Uses within one tick of {@link System#nanoTime} count as simultaneous.
   */
  public CacheSettings maxEntries(int count) {
    if (count < 1) {
      throw new IllegalArgumentException("maxEntries must be at least 1, but is " + count);
    }
    most = count;
    return declare("max_entries", count);
  }

  /** Makes an entry expire when it has not been read for this duration. */
  public CacheSettings expireAfterAccess(Duration span) {
    afterAccess = Threads.nanos(span);
    return declareTime("expire_after_access_ms", afterAccess);
  }

  /** Sets each entry's time to live, measured from the moment when its loader was called. */
  public CacheSettings expireAfterWrite(Duration span) {
    afterWrite = Threads.nanos(span);
    return declareTime("expire_after_write_ms", afterWrite);
  }

  /**
   * Makes a read of a value that is older than this return the value, and reload it in the
   * background. If that fails, the error is logged and the cache keeps the old value.
   */
  public CacheSettings refreshAfterWrite(Duration span) {
    refreshAfter = Threads.nanos(span);
    return declareTime("refresh_after_write_ms", refreshAfter);
  }

  /**
   * Invalidates a key whenever the key of that name in the key-value store is written, removed or
   * expires. The cache's keys must start with this prefix. Without a quorum, the cache is bypassed
   * after {@link #maxStaleness}. This has no effect with sessions disabled or at a gossip-only
   * node, so also set {@link #expireAfterWrite}.
   */
  public CacheSettings followPrefix(String keyPrefix) {
    if (Request.utf8(keyPrefix).length > 255) {
      throw new IllegalArgumentException("the prefix exceeds a key's 255 bytes: " + keyPrefix);
    }
    prefix = keyPrefix;
    return this;
  }

  /** Makes the cache private to this client. It needs no node, and causes no traffic. */
  public CacheSettings local() {
    local = true;
    return this;
  }

  /** Makes the cache's removals and puts block like {@link Caches#invalidateAndWait}. */
  public CacheSettings synchronous() {
    return declare("synchronous", true);
  }

  /** Sets whether {@link Caches#flushAll} clears the cache (default: true). */
  public CacheSettings flushable(boolean enabled) {
    flushable = enabled;
    return this;
  }

  /** Sets whether the cache counts its {@link Cache#stats} (default: true). */
  public CacheSettings statistics(boolean enabled) {
    statistics = enabled;
    return this;
  }

  /**
   * Declares the class of the values, which Java otherwise erases. Opening the cache's name with
   * another class then fails at once, instead of causing a {@code ClassCastException} later.
   */
  public <V> Typed<V> valueType(Class<V> type) {
    return new Typed<>(this, Objects.requireNonNull(type, "type"), null);
  }

  /**
   * Makes {@link Cache#put} send its value to the caches of all instances. Loaded values are never
   * sent. A value that exceeds 64 KiB, has another schema version or cannot be decoded only
   * invalidates its key. Use this for small values that rarely change.
   */
  public <V> Typed<V> replicateViaCopy(Codec<V> codec) {
    return this.<V>untyped().replicateViaCopy(codec);
  }

  /**
   * Sets how long the cache may serve values after it loses contact with the cluster. The minimum
   * is 500 ms. The default is 2 s, and larger values count as 2 s. With sessions disabled or at a
   * gossip-only node, a silent node is only detected after 15 s.
   */
  public CacheSettings maxStaleness(Duration span) {
    if (span.compareTo(Duration.ofMillis(500)) < 0) {
      throw new IllegalArgumentException("maxStaleness must be at least 500 ms, but is " + span);
    }
    staleness = span.compareTo(MAX_STALENESS) < 0 ? span : MAX_STALENESS;
    return this;
  }

  /** Applies {@link Coterie.Builder#startInBackground} to this cache alone. */
  public CacheSettings startInBackground() {
    startsInBackground = true;
    return this;
  }

  boolean startsInBackground() {
    return startsInBackground;
  }

  Duration staleness() {
    return staleness;
  }

  String prefix() {
    return prefix;
  }

  int most() {
    return most;
  }

  long afterAccess() {
    return afterAccess;
  }

  long afterWrite() {
    return afterWrite;
  }

  long refreshAfter() {
    return refreshAfter;
  }

  boolean isLocal() {
    return local;
  }

  boolean isSynchronous() {
    return declared.containsKey("synchronous");
  }

  boolean isFlushable() {
    return flushable;
  }

  boolean hasStatistics() {
    return statistics;
  }

  /** Returns a modifiable copy of the settings that nodes compare. */
  Map<String, Object> declared() {
    return new HashMap<>(declared);
  }

  <V> Typed<V> untyped() {
    return new Typed<>(this, null, null);
  }

  private CacheSettings declareTime(String name, long nanos) {
    return declare(name, Math.max(1, TimeUnit.NANOSECONDS.toMillis(nanos)));
  }

  private CacheSettings declare(String name, Object value) {
    declared.put(name, value);
    return this;
  }
}
