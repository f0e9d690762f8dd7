package coterie.internal;

import coterie.CoterieException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Polls one cache's invalidations, and tracks the leases under which the cache may be used. */
public final class CacheLeases extends Retrier {
  private static final int MAX_LEASES = 64;

  private final String cache;
  private final Duration maxStaleness;
  private final Listener listener;
  private final long firstDeadline;
  private final Map<String, Grant> grants = new LinkedHashMap<>();
  private final Runnable recheck = this::start;
  private volatile long validUntil = Clock.now();
  private long sentAt;
  private int refusals;
  private boolean established;

  /** The cache's side of the protocol. It is called on the loop. */
  public interface Listener {
    /** Evicts the key, or everything if it is null. */
    void evict(String key);

    /** Reports that a node has responded, and whether it supports leases. */
    void onContact(boolean isSupported);

    /** Reports that polling has stopped for good. */
    void onFailed(CoterieException why);
  }

  private record Grant(long position, long until) { }

  public CacheLeases(Transport transport, String cache, Duration maxStaleness, Listener listener) {
    super(transport);
    this.cache = cache;
    this.maxStaleness = maxStaleness;
    this.listener = listener;
    firstDeadline = transport.deadline();
  }

  /** Returns whether a lease is valid. Only this method may be called outside the loop. */
  public boolean isValid() {
    return validUntil - Clock.now() > 0;
  }

  public void start() {
    startIn(0);
  }

  /** Stops polling, and tries once to release the lease so that no invalidation waits for it. */
  public void close(Runnable then) {
    boolean wasValid = isValid();
    validUntil = Clock.now();
    cancel();
    transport.fallbacks().cancel(recheck);
    if (wasValid) {
      transport.probe(attempts().node(), request(true), response -> then.run());
    } else {
      then.run();
    }
  }

  @Override
  void attempt() {
    sentAt = Clock.now();
    send(request(false), maxStaleness.toNanos() / 4 + transport.options().attemptTimeout());
  }

  @Override
  void onResponse(Response response) {
    var body = response.json();
    established = true;
    if (body.has("lease")) {
      apply(body);
      attempts().reset();
      attempt();
    } else {
      // Behind a load balancer, only a new connection can reach another node.
      transport.pool().drop(attempts().node());
      retry(new Failure(Failure.error("unavailable", "the node cannot grant a cache lease"),
          Failure.Kind.ELSEWHERE, 0));
    }
    listener.onContact(true);
  }

  @Override
  void onError(Failure failure) {
    var kind = failure.kind();
    boolean isRefused = kind == Failure.Kind.ELSEWHERE || kind == Failure.Kind.FULL;
    if (failure.is("not_found")) {
      established = true;
      transport.fallbacks().atNextCheck(recheck);
      transport.fallbacks().announce(
          "until the cluster supports cache leases, invalidations do not wait for this client");
      listener.onContact(false);
    } else if (kind == Failure.Kind.FINAL || !established && (System.nanoTime() - firstDeadline > 0
        || isRefused && ++refusals >= transport.nodes().size())) {
      listener.onFailed(failure.error());
    } else {
      retry(failure);
    }
  }

  private void apply(Json body) {
    dropExpired();
    var previous = grants.remove(body.text("lease"));
    if (previous == null || body.flag("reset")) {
      listener.evict(null);
    }
    for (var change : body.objects("invalidated", Function.identity())) {
      listener.evict(change.has("key") || change.has("key_hex")
          ? new String(change.bytes("key"), StandardCharsets.UTF_8) : null);
    }
    long until = sentAt + TimeUnit.MILLISECONDS.toNanos(body.number("valid_ms"));
    if (previous != null && previous.until() - until > 0) {
      until = previous.until();
    }
    if (grants.size() == MAX_LEASES) {
      grants.remove(grants.keySet().iterator().next());
    }
    grants.put(body.text("lease"), new Grant(body.number("position"), until));
    if (until - validUntil > 0) {
      validUntil = until;
    }
  }

  private void dropExpired() {
    long now = Clock.now();
    grants.values().removeIf(grant -> grant.until() - now <= 0);
  }

  private Request request(boolean release) {
    dropExpired();
    var leases = grants.entrySet().stream()
        .map(one -> Map.of("lease", one.getKey(), "position", one.getValue().position())).toList();
    return new Request("POST", "leases/caches", cache)
        .json(Map.of("leases", leases, "max_staleness_ms", maxStaleness, "release", release));
  }
}
