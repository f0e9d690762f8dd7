package coterie;

import coterie.internal.CacheLeases;
import coterie.internal.Exchange;
import coterie.internal.Failure;
import coterie.internal.Feed;
import coterie.internal.Json;
import coterie.internal.Request;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** Keeps one cache coherent by leases or, where those are unavailable, by a stream. */
final class CacheCoherence implements CacheLeases.Listener, Feed.Reader, Client.Part {
  private final Client client;
  private final Transport transport;
  private final String name;
  private final Consumer<String> evictor;
  private final CacheLeases leases;
  private final InvalidationSource source;
  private final CompletableFuture<Void> started;
  private final CompletableFuture<Void> closed;
  private Feed stream;
  private boolean closing;
  private volatile boolean verified;
  private volatile long heardAt;

  /** `evictor` evicts a key, or everything if it receives null. */
  CacheCoherence(Client client, String name, Duration maxStaleness, Consumer<String> evictor) {
    this.client = client;
    this.name = name;
    this.evictor = evictor;
    transport = client.transport();
    source = new InvalidationSource(name);
    // This rejects a name that the loop could not encode.
    source.request();
    leases = new CacheLeases(transport, name, maxStaleness, this);
    started = transport.promise(Failure::closed);
    closed = transport.promise(Failure::closed);
  }

  /** Returns a future that completes when a node has responded. */
  CompletableFuture<Void> start() {
    client.add(this);
    transport.loop().post(transport.options().enabled() ? leases::start : () -> onContact(false));
    return started;
  }

  /** Returns whether the cache may be used now. Any thread may call this. */
  boolean isTrusted() {
    // After a pause of this process the loop may not have looked yet.
    return leases.isValid() || verified && System.nanoTime() - heardAt < Exchange.SILENCE;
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
        stream.start().thenRun(() -> started.complete(null));
      }
    }
  }

  @Override
  public Request request() {
    return source.request();
  }

  @Override
  public void onLine(Exchange from, Json line, int length) {
    source.onLine(line, this::apply);
    heardAt = System.nanoTime();
  }

  @Override
  public void onDown() {
    source.onDown(this::apply);
  }

  @Override
  public void onFailed(CoterieException why) {
    if (!started.completeExceptionally(why)) {
      transport.threads().warn(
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
    closed.exceptionally(clientClosed -> null).join();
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
      leases.close(() -> closed.complete(null));
      evict(null);
      client.remove(this);
    }
  }
}
