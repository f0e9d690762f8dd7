package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.session.CacheLease;
import coterie.internal.transport.EventStream;
import coterie.internal.transport.Feed;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.util.function.Consumer;

/** Keeps one cache coherent by leases or, where those are unavailable, by a stream. */
final class CacheCoherence implements CacheLease.Listener, Feed.Reader, Client.Part {
  private final Client client;
  private final Transport transport;
  private final String name;
  private final Consumer<String> evictor;
  private final CacheLease lease;
  private final InvalidationSource source;
  private final Promise<Void> started;
  private final Promise<Void> closed;
  private Feed stream;
  private boolean closing;
  private volatile boolean verified;
  private volatile long heardAt;

  /** `evictor` evicts a key, or everything if it receives null. */
  CacheCoherence(Client client, String name, CacheSettings settings, Consumer<String> evictor) {
    this.client = client;
    this.name = name;
    this.evictor = evictor;
    transport = client.transport();
    source = new InvalidationSource(name);
    // This rejects a name that the loop could not encode.
    source.request();
    boolean inBackground = client.startsInBackground() || settings.startsInBackground();
    lease = new CacheLease(name, settings.staleness(), inBackground ? null : transport.deadline(),
        this);
    started = transport.loop().<Void>promise().onAbort(why -> {
      beginToEnd();
      return why;
    });
    closed = transport.loop().promise();
    if (inBackground) {
      started.complete(null);
    }
  }

  /** Returns a promise that completes when the cache may be handed to the application. */
  Promise<Void> start() {
    client.add(this);
    transport.loop().post(() -> {
      if (client.options().enabled()) {
        client.cacheLeases().add(lease);
      } else {
        onContact(false);
      }
    });
    return started;
  }

  /** Returns whether the cache may be used now. Any thread may call this. */
  boolean isTrusted() {
    // After a pause of this process the loop may not have looked yet.
    return lease.isValid() || verified && System.nanoTime() - heardAt < EventStream.SILENCE;
  }

  @Override
  public void evict(String key) {
    evictor.accept(key);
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

  private void apply(Invalidation told) {
    verified &= told.kind() != Invalidation.Kind.UNVERIFIED;
    evict(told.kind() == Invalidation.Kind.KEY ? told.text() : null);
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
