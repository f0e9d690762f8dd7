package coterie;

import coterie.internal.Json;
import coterie.internal.Promise;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import java.time.Duration;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The cluster's replicated key-value store. Reads are linearizable. This class is thread-safe. */
public final class Values {
  private final Client client;
  private final Calls calls;
  /** The query parameter that allows stale reads, or null. */
  private final Map.Entry<String, ?> staleness;

  Values(Client client, Map.Entry<String, ?> staleness) {
    this.client = client;
    this.staleness = staleness;
    calls = client.calls();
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
    return Optional.ofNullable(calls.callUnless("not_found", getting(key)))
        .map(response -> valueOf(key, response));
  }

  /** Starts {@link #get}. */
  public CompletableFuture<Optional<Value>> getAsync(String key) {
    return calls.asyncUnless("not_found", getting(key),
        response -> Optional.ofNullable(response).map(found -> valueOf(key, found)));
  }

  /**
   * Returns the values of those keys that exist, in the order of the keys. The reads share requests
   * but are separate calls, so the result is not a consistent snapshot.
   */
  public Map<String, Value> getMany(Collection<String> keys) {
    return calls.await(gettingMany(keys));
  }

  /** Starts {@link #getMany}. */
  public CompletableFuture<Map<String, Value>> getManyAsync(Collection<String> keys) {
    return calls.async(keys.stream().mapToLong(Values::bytesFor).sum(), gettingMany(keys),
        Function.identity());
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
    return revisionOf(calls.call(putting(key, bytes, options)));
  }

  /** Starts {@link #put(String, String)}. */
  public CompletableFuture<Long> putAsync(String key, String text) {
    return putAsync(key, text, new WriteOptions());
  }

  /** Starts {@link #put(String, byte[])}. */
  public CompletableFuture<Long> putAsync(String key, byte[] bytes) {
    return putAsync(key, bytes, new WriteOptions());
  }

  /** Starts {@link #put(String, String, WriteOptions)}. */
  public CompletableFuture<Long> putAsync(String key, String text, WriteOptions options) {
    return putAsync(key, Request.utf8(text), options);
  }

  /** Starts {@link #put(String, byte[], WriteOptions)}. */
  public CompletableFuture<Long> putAsync(String key, byte[] bytes, WriteOptions options) {
    return calls.async(putting(key, bytes, options), Values::revisionOf);
  }

  /** Sets the keys without an expiry. See {@link #putMany(Map, Duration)}. */
  public Map<String, Long> putMany(Map<String, byte[]> values) {
    return putMany(values, null);
  }

  /**
   * Sets the keys and returns their new revisions. The writes share requests but are separate
   * calls. For an atomic change, use a {@link #transaction()}.
   *
   * @param ttl the time after which each key expires, or null
   * @throws IndeterminateException if the call fails after any key was or may have been written
   * @throws CoterieException with a code such as {@code bad_name}, {@code not_allowed} or
   *     {@code limit} if particular keys are refused; the others may then have been written
   */
  public Map<String, Long> putMany(Map<String, byte[]> values, Duration ttl) {
    return calls.await(puttingMany(values, ttl));
  }

  /** Starts {@link #putMany(Map, Duration)}. Do not modify the arrays until it has completed. */
  public CompletableFuture<Map<String, Long>> putManyAsync(Map<String, byte[]> values,
      Duration ttl) {
    long bytes = values.entrySet().stream()
        .mapToLong(entry -> bytesFor(entry.getKey()) + entry.getValue().length).sum();
    return calls.async(bytes, puttingMany(values, ttl), Function.identity());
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

  /** Starts {@link #compareAndPut}. */
  public CompletableFuture<Boolean> compareAndPutAsync(String key, long revision, String text) {
    var request = putting(key, Request.utf8(text), new WriteOptions().ifRevision(revision));
    return calls.asyncUnless("other_revision", request, Objects::nonNull);
  }

  /** Adds 1 to a counter, and returns the sum. See {@link #add(String, long, Duration)}. */
  public long add(String key) {
    return add(key, 1);
  }

  /** Adds to a counter, and returns the sum. See {@link #add(String, long, Duration)}. */
  public long add(String key, long amount) {
    return add(key, amount, null);
  }

  /**
   * Atomically adds {@code amount}, which may be negative, to the key's value, and returns the sum.
   * The value is a decimal integer, and a missing key counts as 0. The client's automatic retries
   * do not add twice.
   *
   * @param ttl the time after which the key expires if this call creates it, or null
   */
  public long add(String key, long amount, Duration ttl) {
    return (ttl == null ? transaction().add(key, amount)
        : transaction().addWithTtl(key, amount, ttl)).commit().result();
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
    return calls.callUnless("not_found", request) != null;
  }

  /** Starts {@link #remove(String)}. */
  public CompletableFuture<Boolean> removeAsync(String key) {
    return removeAsync(key, new WriteOptions());
  }

  /** Starts {@link #remove(String, WriteOptions)}. */
  public CompletableFuture<Boolean> removeAsync(String key, WriteOptions options) {
    var request = options.on(new Request("DELETE", "values", key));
    return calls.asyncUnless("not_found", request, Objects::nonNull);
  }

  /**
   * Returns the values whose keys start with the prefix, in key order. The stream fetches pages
   * lazily, so it can mix revisions, unlike a {@link #snapshot}.
   */
  public Stream<Value> list(String prefix) {
    return calls.items(reading(below(prefix)), Values::listedValue);
  }

  /**
   * Returns the values whose keys start with the prefix, in key order and as of one revision. The
   * stream fetches pages lazily from one node, which keeps at most 32 snapshots open. Close the
   * stream unless you read it to its end. This read is never {@link #stale()}.
   *
   * @throws CoterieException from the stream, with the code {@code retention_gap} if it was not
   *     read for 60 s or its node has restarted
   */
  public Stream<Value> snapshot(String prefix) {
    return new Snapshot(client, below(prefix)).stream().map(Values::listedValue);
  }

  /** Returns the keys that start with the prefix, in order, without fetching their values. */
  public Stream<String> keys(String prefix) {
    return calls.items(reading(below(prefix)).option("keys_only", true).option("limit", 1000),
        j -> j.text("key"));
  }

  /** Returns an empty transaction. Nothing is sent until {@link Transaction#commit()}. */
  public Transaction transaction() {
    return new Transaction(client);
  }

  /**
   * Returns a watch that first reports all existing keys with this prefix, and then every change
   * under the prefix. No change is reported twice.
   */
  public Watch<ValueEvent> watch(String prefix) {
    Objects.requireNonNull(prefix, "prefix");
    return new Watch<>(client, () -> new ValueSource(() -> below(prefix), null));
  }

  /**
   * Watches the keys with this prefix for changes made after revision {@code after}. If the cluster
   * no longer retains those changes, the watch instead starts with a {@code RESET} event, followed
   * by the current value of every matching key.
   */
  public Watch<ValueEvent> watch(String prefix, long after) {
    Objects.requireNonNull(prefix, "prefix");
    return new Watch<>(client, () -> new ValueSource(() -> below(prefix), after));
  }

  /**
   * Returns a watch that reports one key's current value and then every change to that key. No
   * change is reported twice.
   */
  public Watch<ValueEvent> watchKey(String key) {
    Objects.requireNonNull(key, "key");
    return new Watch<>(client, () -> new ValueSource(() -> Request.get("values", key), null));
  }

  private Request getting(String key) {
    return reading(Request.get("values", key));
  }

  private Supplier<Promise<Map<String, Value>>> gettingMany(Collection<String> keys) {
    var distinct = new LinkedHashSet<>(keys);
    // The loop builds the requests, where an invalid argument could not be thrown.
    distinct.forEach(Request::utf8);
    return () -> calls.start(new Bulk<>(distinct.iterator(), this::getting,
        request -> calls.sendUnless("not_found", request), Values::valueOf, false)::start);
  }

  private Supplier<Promise<Map<String, Long>>> puttingMany(Map<String, byte[]> values,
      Duration ttl) {
    var copy = new LinkedHashMap<>(values);
    var options = new WriteOptions().ttl(ttl == null ? null : Duration.ofMillis(ttl.toMillis()));
    copy.forEach((key, bytes) -> {
      Request.utf8(key);
      Objects.requireNonNull(bytes, key);
    });
    return () -> calls.start(new Bulk<>(copy.keySet().iterator(),
        key -> putting(key, copy.get(key), options), calls::send,
        (key, response) -> revisionOf(response), true)::start);
  }

  private static Request putting(String key, byte[] bytes, WriteOptions options) {
    return options.onPut(new Request("PUT", "values", key).body(bytes));
  }

  private static Value valueOf(String key, Response response) {
    return new Value(key, response.revision(), response.body());
  }

  private static Value listedValue(Json j) {
    return new Value(j.text("key"), j.number("revision"), j.bytes("value"));
  }

  private static long revisionOf(Response response) {
    return response.json().number("revision");
  }

  /** Estimates the memory that a bulk call needs for this key. */
  private static long bytesFor(String key) {
    return key.length() + 100;
  }

  private Request reading(Request request) {
    return staleness == null ? request
        : request.option(staleness.getKey(), staleness.getValue()).in(Lane.LOCAL);
  }

  private static Request below(String prefix) {
    return Request.get("values").option("prefix", Objects.requireNonNull(prefix, "prefix"));
  }
}
