package coterie;

import coterie.internal.Problem;
import java.util.Objects;

/**
 * A typed setting that is stored in one key, and kept current in memory by a watch. This class is
 * thread-safe.
 *
 * @param <T> the type of the value
 */
public final class Config<T> implements AutoCloseable {
  private final Client client;
  private final Values values;
  private final String name;
  private final T initial;
  private final Codec<T> codec;
  private final Mirror mirror;
  /** The key's value in the listing that is in progress, or null if it has none so far. */
  private byte[] listed;
  private long revision = -1;
  private volatile T value;

  Config(Client client, String name, T initial, Codec<T> codec) {
    this.client = client;
    this.name = name;
    this.initial = initial;
    this.codec = Objects.requireNonNull(codec, "codec");
    value = initial;
    values = new Values(client, null);
    mirror = new Mirror(client, "the setting " + name, values.watchKey(name), this::onEvent);
  }

  /**
   * Returns the latest known value. Only the first call waits for the cluster. If the stored value
   * cannot be decoded, the setting keeps its previous one, and the error goes to
   * {@link Coterie.Builder#onError}.
   */
  public T get() {
    mirror.awaitLoaded();
    return value;
  }

  /** Stores a value, which {@link #get} returns at once. Other instances follow shortly after. */
  public void set(T next) {
    update(values.put(name, codec.encode(next)), next);
  }

  /** Stops following the key. Closing the client does that too. */
  @Override
  public void close() {
    mirror.close();
  }

  private boolean onEvent(ValueEvent event) {
    switch (event.kind()) {
      case RESET -> listed = null;
      case VALUE -> listed = event.bytes();
      case LISTED -> apply(event.revision(), listed);
      case PUT -> apply(event.revision(), event.bytes());
      default -> apply(event.revision(), null);
    }
    return event.kind() == ValueEvent.Kind.LISTED;
  }

  private void apply(long changed, byte[] bytes) {
    try {
      update(changed, bytes == null ? initial : codec.decode(bytes));
    } catch (Exception | LinkageError e) {
      client.transport().loop().reporter().reportAndWait(new Problem("bad_argument",
          "the setting " + name + " keeps its value because the new one cannot be decoded", e));
    }
  }

  // The watch may lag behind this object's own writes.
  private synchronized void update(long changed, T next) {
    if (changed > revision) {
      revision = changed;
      value = next;
    }
  }
}
