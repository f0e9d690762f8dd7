package coterie;

import coterie.internal.Request;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;

/** Changes of several values under one revision: all or none. */
public final class Transaction {
  private final Transport transport;
  private final List<Map<String, ?>> conditions = new ArrayList<>();
  private final List<Map<String, ?>> changes = new ArrayList<>();
  private Guard guard;

  /** The result is what the last change gives: a sum, or how many keys it has met. */
  public record Done(long revision, long result) { }

  Transaction(Transport transport) {
    this.transport = transport;
  }

  /** 0: the key is not there. */
  public Transaction ifRevision(String key, long revision) {
    conditions.add(Map.of("key", key, "revision", revision));
    return this;
  }

  public Transaction guard(Guard by) {
    guard = by;
    return this;
  }

  public Transaction put(String key, String text) {
    return then(Map.of("op", "put", "key", key, "value", text));
  }

  public Transaction put(String key, byte[] bytes) {
    return then(Map.of("op", "put", "key", key, "value_hex", HexFormat.of().formatHex(bytes)));
  }

  public Transaction put(String key, byte[] bytes, Duration ttl) {
    return then(Map.of("op", "put", "key", key, "value_hex", HexFormat.of().formatHex(bytes),
        "ttl_ms", ttl));
  }

  public Transaction remove(String key) {
    return then(Map.of("op", "remove", "key", key));
  }

  public Transaction removePrefix(String prefix) {
    return then(Map.of("op", "remove_prefix", "key", prefix));
  }

  /** Counts a decimal number up. */
  public Transaction add(String key, long amount) {
    return then(Map.of("op", "add", "key", key, "amount", amount));
  }

  /** The value ends after so long from now. */
  public Transaction touch(String key, Duration ttl) {
    return then(Map.of("op", "touch", "key", key, "ttl_ms", ttl));
  }

  /** Throws {@link OtherRevisionException} when a condition does not hold. */
  public Done commit() {
    var done = transport.json(new Request("POST", "transactions").guard(guard)
        .json(Map.of("if", conditions, "then", changes)));
    return new Done(done.number("revision"), done.number("result"));
  }

  private Transaction then(Map<String, ?> change) {
    changes.add(change);
    return this;
  }
}
