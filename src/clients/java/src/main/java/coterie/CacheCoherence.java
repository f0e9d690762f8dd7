package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.session.CacheLease;
import coterie.internal.transport.EventStream;
import coterie.internal.transport.Feed;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;

/** Keeps one cache coherent by leases or, where those are unavailable, by a stream. */
final class CacheCoherence implements CacheLease.Listener, Feed.Reader, Client.Part {
  private final Client client;
  private final Transport transport;
  private final String name;
  private final Cache<?> cache;
  private final boolean isLocal;
  private final CacheLease lease;
  private final InvalidationSource source;
  private final Promise<Void> started;
  private final Promise<Void> closed;
  private Feed stream;
  private volatile boolean closing;
  private volatile boolean verified;
  private volatile long heardAt;

  /** A local cache is trusted until it is closed, and never contacts a node. */
  CacheCoherence(Client client, String name, CacheSettings.Typed<?> typed, Cache<?> cache) {
    this.client = client;
    this.name = name;
    this.cache = cache;
    var settings = typed.settings();
    isLocal = settings.isLocal() || client.settings().localCachesOnly();
    transport = client.transport();
    source = new InvalidationSource(name);
    // This rejects a name that the loop could not encode.
    source.request();
    boolean inBackground = client.startsInBackground() || settings.startsInBackground();
    if (isLocal) {
      checkName(name);
    }
    var declared = settings.declared();
    if (typed.codec() != null) {
      declared.put("by_copy", true);
    }
    lease = new CacheLease(name, settings.prefix(), settings.staleness(), declared,
        inBackground ? null : transport.deadline(), this);
    started = transport.loop().<Void>promise().onAbort(why -> {
      beginToEnd();
      return why;
    });
    closed = transport.loop().promise();
    if (inBackground || isLocal) {
      started.complete(null);
    }
  }

  /** Returns a promise that completes when the cache may be handed to the application. */
  Promise<Void> start() {
    client.add(this);
    if (isLocal) {
      return started;
    }
    transport.loop().post(() -> {
      if (client.options().enabled()) {
        client.cacheLeases().add(lease);
      } else {
        onContact(false);
      }
    });
    return started;
  }

  boolean isLocal() {
    return isLocal;
  }

  /** Returns whether the cache may be used at this System.nanoTime(). Any thread may call this. */
  boolean isTrusted(long now) {
    if (isLocal) {
      return !closing;
    }
    // After a pause of this process the loop may not have looked yet.
    return lease.isValid(now) || verified && now - heardAt < EventStream.SILENCE;
  }

  @Override
  public void evict(String key) {
    cache.forget(key);
  }

  @Override
  public void onInvalidated(String key) {
    cache.counters().count(CacheCounters.Event.RECEIVED);
    evict(key);
  }

  @Override
  public void onCopy(String key, long schemaVersion, byte[] value) {
    cache.onCopy(key, schemaVersion, value);
  }

  @Override
  public void onContact(boolean isSupported) {
    if (isSupported) {
      closeStream();
      started.complete(null);
    } else if (stream == null) {
      stream = new Feed(transport, null, this);
      if (started.isDone()) {
        stream.startInBackground();
      } else {
        stream.start().then(started::settle);
      }
    }
  }

  @Override
  public Request request() {
    return source.request();
  }

  @Override
  public void onLine(EventStream from, Json line, int length) {
    source.onLine(line, this::apply);
    heardAt = System.nanoTime();
  }

  @Override
  public void onDown() {
    source.onDown(this::apply);
  }

  @Override
  public void onFailed(Problem why) {
    started.fail(why);
    if (started.hasSucceeded()) {
      transport.loop().reporter().report(
          "cache " + name + " is disabled because it can no longer receive invalidations", why);
    }
    close();
  }

  @Override
  public boolean endsLast() {
    return true;
  }

  @Override
  public void beginToEnd() {
    transport.loop().post(this::close);
  }

  @Override
  public void end() {
    closed.joinOr(null);
  }

  // A node checks the names of other caches.
  private static void checkName(String name) {
    if (name.isEmpty() || Request.utf8(name).length > 255
        || name.chars().anyMatch(Character::isISOControl)) {
      throw Errors.of("bad_name", "a cache's name must have 1 to 255 bytes of printable UTF-8");
    }
  }

  private void apply(Invalidation told) {
    verified &= told.kind() != Invalidation.Kind.UNVERIFIED;
    switch (told.kind()) {
      case KEY -> onInvalidated(told.text());
      case MARK -> onInvalidated(null);
      default -> evict(null);
    }
    verified |= told.kind() == Invalidation.Kind.VERIFIED;
  }

  private void closeStream() {
    if (stream != null) {
      stream.close();
      stream = null;
      onDown();
    }
  }

  private void close() {
    if (!closing) {
      closing = true;
      closeStream();
      client.cacheLeases().close(lease, () -> transport.loop().post(() -> closed.complete(null)));
      evict(null);
      client.remove(this);
    }
  }
}
