package coterie;

import coterie.internal.Request;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;

/**
 * A set of key-value operations that {@link #commit()} applies atomically, at one revision. This
 * builder is not thread-safe.
 */
public final class Transaction {
  private final Transport transport;
  private final List<Map<String, ?>> conditions = new ArrayList<>();
  private final List<Map<String, ?>> changes = new ArrayList<>();
  private Guard guard;

  /**
   * The result of a committed transaction. If the last operation was {@code add}, {@code result} is
   * the counter's new value. Otherwise, it is the number of keys that the last operation affected.
   */
  public record Done(long revision, long result) { }

  Transaction(Transport transport) {
    this.transport = transport;
  }

  /**
   * Makes the transaction commit only if the key has this revision. Pass 0 to require that the key
   * does not exist.
   */
  public Transaction ifRevision(String key, long revision) {
    conditions.add(Map.of("key", key, "revision", revision));
    return this;
  }

  /**
   * Makes the commit throw {@link LockLostException} if the lock that the guard identifies is no
   * longer held. Get the guard from {@link Hold#guard}.
   */
  public Transaction guard(Guard by) {
    guard = by;
    return this;
  }

  /** Adds an operation that sets the key to a string, encoded as UTF-8. */
  public Transaction put(String key, String text) {
    return then(Map.of("op", "put", "key", key, "value", text));
  }

  /** Adds an operation that sets the key to a binary value. */
  public Transaction put(String key, byte[] bytes) {
    return then(Map.of("op", "put", "key", key, "value_hex", HexFormat.of().formatHex(bytes)));
  }

  /** Adds an operation that sets the key and makes it expire after {@code ttl}. */
  public Transaction put(String key, byte[] bytes, Duration ttl) {
    return then(Map.of("op", "put", "key", key, "value_hex", HexFormat.of().formatHex(bytes),
        "ttl_ms", ttl));
  }

  /** Adds an operation that removes the key. */
  public Transaction remove(String key) {
    return then(Map.of("op", "remove", "key", key));
  }

  /** Adds an operation that removes all keys that start with the prefix. */
  public Transaction removePrefix(String prefix) {
    return then(Map.of("op", "remove_prefix", "key", prefix));
  }

  /**
   * Adds an operation that increments the key's value, a decimal integer, by {@code amount}. A
   * missing key counts as 0.
   */
  public Transaction add(String key, long amount) {
    return then(Map.of("op", "add", "key", key, "amount", amount));
  }

  /** Adds an operation that resets the key's time to live without changing its value. */
  public Transaction touch(String key, Duration ttl) {
    return then(Map.of("op", "touch", "key", key, "ttl_ms", ttl));
  }

  /**
   * Applies all operations atomically, and returns the new revision and the last operation's
   * result.
   *
   * @throws OtherRevisionException if a key does not have the expected revision
   * @throws LockLostException if the write has a {@link Guard} whose lock is no longer held
   */
  public Done commit() {
    var done = transport.json(new Request("POST", "transactions").guard(guard).exactlyOnce()
        .json(Map.of("if", conditions, "then", changes)));
    return new Done(done.number("revision"), done.number("result"));
  }

  private Transaction then(Map<String, ?> change) {
    changes.add(change);
    return this;
  }
}
