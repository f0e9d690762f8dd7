package coterie;

import coterie.internal.Request;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/** The cluster's replicated key-value store. Reads are linearizable. This class is thread-safe. */
public final class Values {
  private final Client client;
  private final Transport transport;
  /** The query parameter that allows stale reads, or null. */
  private final Map.Entry<String, ?> staleness;

  Values(Client client, Map.Entry<String, ?> staleness) {
    this.client = client;
    this.staleness = staleness;
    transport = client.transport();
  }

  /**
   * Returns a view whose {@code get}, {@code list} and {@code keys} read one node's replica. They
   * work without a quorum, but may return outdated data.
   */
  public Values stale() {
    return new Values(client, Map.entry("stale", true));
  }

  /** Returns a {@link #stale()} view whose reads fail if the data may be older than this. */
  public Values stale(Duration maxAge) {
    return new Values(client, Map.entry("max_age_ms", maxAge));
  }

  /** Returns the key's value and revision, or empty if the key does not exist. */
  public Optional<Value> get(String key) {
    var request = reading(Request.get("values", key));
    return Optional.ofNullable(transport.callUnless("not_found", request))
        .map(answer -> new Value(key, answer.revision(), answer.body()));
  }

  /** Sets the key to a string, encoded as UTF-8, and returns its new revision. */
  public long put(String key, String text) {
    return put(key, text, new WriteOptions());
  }

  /** Sets the key to a binary value and returns its new revision. */
  public long put(String key, byte[] bytes) {
    return put(key, bytes, new WriteOptions());
  }

  /**
   * Sets the key to a string and returns its new revision. {@code options} can add a TTL or make
   * the write conditional.
   *
   * @throws OtherRevisionException if the key does not have the expected revision
   * @throws LockLostException if the write has a {@link Guard} whose lock is no longer held
   */
  public long put(String key, String text, WriteOptions options) {
    return put(key, Request.utf8(text), options);
  }

  /**
   * Sets the key to a binary value and returns its new revision. {@code options} can add a TTL or
   * make the write conditional.
   *
   * @throws OtherRevisionException if the key does not have the expected revision
   * @throws LockLostException if the write has a {@link Guard} whose lock is no longer held
   */
  public long put(String key, byte[] bytes, WriteOptions options) {
    return transport.json(options.onPut(new Request("PUT", "values", key).body(bytes)))
        .number("revision");
  }

  /**
   * Sets the key only if it has the given revision. Pass 0 to set the key only if it does not
   * exist. Returns false on a revision mismatch.
   */
  public boolean compareAndPut(String key, long revision, String text) {
    try {
      put(key, text, new WriteOptions().ifRevision(revision));
      return true;
    } catch (OtherRevisionException e) {
      return false;
    }
  }

  /** Removes the key and returns whether it existed. */
  public boolean remove(String key) {
    return remove(key, new WriteOptions());
  }

  /**
   * Removes the key if the conditions in {@code options} are met, and returns whether it existed.
   *
   * @throws OtherRevisionException if the key does not have the expected revision
   * @throws LockLostException if the write has a {@link Guard} whose lock is no longer held
   */
  public boolean remove(String key, WriteOptions options) {
    var request = options.on(new Request("DELETE", "values", key));
    return transport.callUnless("not_found", request) != null;
  }

  /**
   * Returns the values whose keys start with the prefix, in key order. The stream fetches pages
   * lazily, so it is not a consistent snapshot.
   */
  public Stream<Value> list(String prefix) {
    return transport.items(reading(below(prefix)),
        j -> new Value(j.text("key"), j.number("revision"), j.bytes("value")));
  }

  /** Returns the keys that start with the prefix, in order, without fetching their values. */
  public Stream<String> keys(String prefix) {
    return transport.items(reading(below(prefix)).option("keys_only", true).option("limit", 1000),
        j -> j.text("key"));
  }

  /** Returns an empty transaction. Nothing is sent until {@link Transaction#commit()}. */
  public Transaction transaction() {
    return new Transaction(transport);
  }

  /**
   * Returns a watch that first reports all existing keys with this prefix, and then every change
   * under the prefix. No change is reported twice.
   */
  public Watch<ValueEvent> watch(String prefix) {
    return new Watch<>(client, () -> new ValueSource(() -> below(prefix), null));
  }

  /**
   * Watches the keys with this prefix for changes made after revision {@code after}. If the cluster
   * no longer retains those changes, the watch instead starts with a {@code RESET} event, followed
   * by the current value of every matching key.
   */
  public Watch<ValueEvent> watch(String prefix, long after) {
    return new Watch<>(client, () -> new ValueSource(() -> below(prefix), after));
  }

  /**
   * Returns a watch that reports one key's current value and then every change to that key. No
   * change is reported twice.
   */
  public Watch<ValueEvent> watchKey(String key) {
    return new Watch<>(client, () -> new ValueSource(() -> Request.get("values", key), null));
  }

  private Request reading(Request request) {
    return staleness == null ? request : request.option(staleness.getKey(), staleness.getValue());
  }

  private static Request below(String prefix) {
    return Request.get("values").option("prefix", Objects.requireNonNull(prefix, "prefix"));
  }
}
