package coterie;

import coterie.internal.Request;
import coterie.internal.Transport;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/** Values by key, the same on all nodes. Changes return the key's new revision. */
public final class Values {
  private final Client client;
  private final Transport transport;

  Values(Client client) {
    this.client = client;
    transport = client.transport();
  }

  public Optional<Value> get(String key) {
    return Optional.ofNullable(transport.callUnless("not_found", Request.get("values", key)))
        .map(answer -> new Value(key,
            Long.parseLong(answer.headers().get("etag").replaceAll("\\D", "")), answer.body()));
  }

  public long put(String key, String text) {
    return put(key, text, new WriteOptions());
  }

  public long put(String key, byte[] bytes) {
    return put(key, bytes, new WriteOptions());
  }

  public long put(String key, String text, WriteOptions options) {
    return put(key, Request.utf8(text), options);
  }

  public long put(String key, byte[] bytes, WriteOptions options) {
    return transport.json(options.on(new Request("PUT", "values", key).body(bytes)))
        .number("revision");
  }

  /** False when the key has another revision. 0: only when it is not there. */
  public boolean compareAndPut(String key, long revision, String text) {
    try {
      put(key, text, new WriteOptions().ifRevision(revision));
      return true;
    } catch (OtherRevisionException e) {
      return false;
    }
  }

  /** False when it was not there. */
  public boolean remove(String key) {
    return remove(key, new WriteOptions());
  }

  public boolean remove(String key, WriteOptions options) {
    var request = options.on(new Request("DELETE", "values", key));
    return transport.callUnless("not_found", request) != null;
  }

  /** In the order of keys. Pages are read as the stream is used, so later ones may be newer. */
  public Stream<Value> list(String prefix) {
    return transport.items(below(prefix),
        j -> new Value(j.text("key"), j.number("revision"), j.bytes("value")));
  }

  /** As list, without reading the values. */
  public Stream<String> keys(String prefix) {
    return transport.items(below(prefix).option("keys_only", true).option("limit", 1000),
        j -> j.text("key"));
  }

  public Transaction transaction() {
    return new Transaction(transport);
  }

  /** The values with that prefix, and then each change once. */
  public Watch<ValueEvent> watch(String prefix) {
    return new Watch<>(client, () -> new ValueSource(() -> below(prefix), null));
  }

  /** The changes after that revision; a RESET when the cluster has them no more. */
  public Watch<ValueEvent> watch(String prefix, long after) {
    return new Watch<>(client, () -> new ValueSource(() -> below(prefix), after));
  }

  public Watch<ValueEvent> watchKey(String key) {
    return new Watch<>(client, () -> new ValueSource(() -> Request.get("values", key), null));
  }

  private static Request below(String prefix) {
    return Request.get("values").option("prefix", Objects.requireNonNull(prefix, "prefix"));
  }
}
