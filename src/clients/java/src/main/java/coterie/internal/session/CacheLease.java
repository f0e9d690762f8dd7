package coterie.internal.session;

import coterie.internal.Clock;
import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.transport.Failure;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** The leases under which one cache may be used. It runs on the loop, except for isValid(). */
public final class CacheLease {
  static final int MAX_GRANTS = 64;

  private final String name;
  /** The prefix of the key-value store that the cache follows, or null. */
  private final String prefix;
  private final Duration maxStaleness;
  private final Map<String, Object> settings;
  private final Listener listener;
  private final Map<String, Grant> grants = new LinkedHashMap<>();
  private volatile long validUntil = Clock.now();
  /** The time at which the caller that waits for the first response gives up, or null. */
  private Long firstDeadline;
  private int refusals;
  private boolean closed;

  /** The cache's side of the protocol. */
  public interface Listener {
    /** Evicts the key, or everything if it is null. */
    void evict(String key);

    /** Reports an invalidation of the key, or of a tag if it is null. */
    void onInvalidated(String key);

    /** Offers the value that replaces a key which has just been invalidated. */
    void onCopy(String key, long schemaVersion, byte[] value);

    /** Reports that a node has responded, and whether it supports leases. */
    void onContact(boolean isSupported);

    /** Reports that no node has responded before the first deadline, or that one has refused. */
    void onFailed(Problem why);
  }

  private record Grant(long position, long until) { }

  /** Nodes compare the `settings`. With a `firstDeadline` of null, the lease never fails. */
  public CacheLease(String name, String prefix, Duration maxStaleness,
      Map<String, Object> settings, Long firstDeadline, Listener listener) {
    this.name = name;
    this.prefix = prefix;
    this.maxStaleness = maxStaleness;
    this.firstDeadline = firstDeadline;
    this.settings = settings;
    this.listener = listener;
  }

  /** The argument is a current reading of System.nanoTime(). */
  public boolean isValid(long nanos) {
    return validUntil - Clock.now(nanos) > 0;
  }

  String name() {
    return name;
  }

  Duration maxStaleness() {
    return maxStaleness;
  }

  Map<String, Object> settings() {
    return settings;
  }

  Long firstDeadline() {
    return firstDeadline;
  }

  boolean isClosed() {
    return closed;
  }

  void close() {
    closed = true;
    expire();
  }

  /** Forgets all leases, so that the next one clears the cache. */
  void reset() {
    expire();
    grants.clear();
  }

  /** Never moves the end forward, which would renew the lease for a reader with an older time. */
  private void expire() {
    long now = Clock.now();
    if (validUntil - now > 0) {
      validUntil = now;
    }
  }

  void onContact(boolean isSupported) {
    firstDeadline = null;
    listener.onContact(isSupported);
  }

  /** Returns whether the failure has made the cache give up before its first contact. */
  boolean givesUpAfter(Failure failure, int nodes) {
    var kind = failure.kind();
    boolean isRefused = kind == Failure.Kind.ELSEWHERE || kind == Failure.Kind.FULL;
    boolean givesUp = firstDeadline != null && (kind == Failure.Kind.FINAL
        || System.nanoTime() - firstDeadline > 0 || isRefused && ++refusals >= nodes);
    if (givesUp) {
      listener.onFailed(failure.error());
    }
    return givesUp;
  }

  /** Applies a response with a lease, to a request that was sent at this time of the Clock. */
  void apply(Json body, long sentAt) {
    dropExpired();
    var previous = grants.remove(body.text("lease"));
    if (previous == null || body.flag("reset")) {
      listener.evict(null);
    }
    for (var change : body.objects("invalidated", Function.identity())) {
      var key = change.has("key") || change.has("key_hex")
          ? new String(change.bytes("key"), StandardCharsets.UTF_8) : null;
      listener.onInvalidated(key);
      // Another node's lease may already have delivered a newer change of the key.
      if (key != null && (change.has("value") || change.has("value_hex")) && grants.isEmpty()) {
        listener.onCopy(key, change.number("schema"), change.bytes("value"));
      }
    }
    long until = sentAt + TimeUnit.MILLISECONDS.toNanos(body.number("valid_ms"));
    if (previous != null && previous.until() - until > 0) {
      until = previous.until();
    }
    if (grants.size() == MAX_GRANTS) {
      grants.remove(grants.keySet().iterator().next());
    }
    grants.put(body.text("lease"), new Grant(body.number("position"), until));
    if (until - validUntil > 0) {
      validUntil = until;
    }
  }

  /** Returns the modifiable fields of a poll, with at most this many of the newest leases. */
  Map<String, Object> fields(int maxGrants) {
    dropExpired();
    var leases = grants.entrySet().stream().skip(Math.max(0, grants.size() - maxGrants))
        .map(one -> Map.of("lease", one.getKey(), "position", one.getValue().position())).toList();
    var fields = new HashMap<String, Object>(
        Map.of("leases", leases, "max_staleness_ms", maxStaleness, "release", closed));
    if (prefix != null) {
      fields.put("prefix", prefix);
    }
    return fields;
  }

  private void dropExpired() {
    long now = Clock.now();
    grants.values().removeIf(grant -> grant.until() - now <= 0);
  }
}
