package coterie;

import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A set of changes to keys, queues and journals that {@link #commit()} applies atomically. This
 * builder is not thread-safe.
 */
public final class Transaction {
  private final Client client;
  private final List<Map<String, ?>> conditions = new ArrayList<>();
  private final List<Map<String, ?>> changes = new ArrayList<>();
  private final List<Additions.Entry> entries = new ArrayList<>();
  private final List<Map<String, ?>> appends = new ArrayList<>();
  private final Map<String, Object> delivery = new HashMap<>();
  private Guard guard;

  /**
   * The result of a committed transaction. If the last operation was {@code add}, {@code result} is
   * the counter's new value. Otherwise, it is the number of keys that the last operation affected.
   */
  public record Done(long revision, long result) { }

  /**
   * The fields of {@link Done}, and the ids of the new queue entries and journal entries in the
   * order of their operations.
   */
  public record Outcome(long revision, long result, List<Long> enqueued, List<Long> appended) { }

  Transaction(Client client) {
    this.client = client;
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
   * Makes the transaction commit only if the key exists, with any revision. Otherwise, the commit
   * throws {@link OtherRevisionException} with the revision 0.
   */
  public Transaction ifExists(String key) {
    conditions.add(Map.of("key", key, "exists", true));
    return this;
  }

  /**
   * Makes the commit throw {@link LockLostException} if the lock that the guard identifies is no
   * longer held. Get the guard from {@link Hold#guard}.
   *
   * @throws IllegalArgumentException if the transaction already has a different guard
   */
  public Transaction guard(Guard by) {
    if (guard != null && !guard.equals(by)) {
      throw new IllegalArgumentException("the transaction already depends on " + guard
          + ", and cannot also depend on " + by + ": protect its keys with one lock");
    }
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

  /**
   * Adds an operation like {@link #add}. If it creates the key, that expires after {@code ttl}. An
   * existing key keeps its expiry.
   */
  public Transaction addWithTtl(String key, long amount, Duration ttl) {
    return then(Map.of("op", "add", "key", key, "amount", amount, "ttl_ms", ttl));
  }

  /** Adds an operation that resets the key's time to live without changing its value. */
  public Transaction touch(String key, Duration ttl) {
    return then(Map.of("op", "touch", "key", key, "ttl_ms", ttl));
  }

  /** Adds an operation that adds a message to a queue. */
  public Transaction enqueue(String queue, String message) {
    return enqueue(queue, new QueueItem(message));
  }

  /**
   * Adds an operation that adds an entry with options to a queue. If its idempotency key is in use,
   * the commit fails, unless you set {@link QueueItem#skipIfDuplicate}.
   */
  public Transaction enqueue(String queue, QueueItem item) {
    entries.add(new Additions.Entry(Objects.requireNonNull(queue, "queue"), item.copy()));
    return this;
  }

  /** Adds an operation that appends an entry to a journal. */
  public Transaction append(String journal, String type, String message) {
    appends.add(Map.of("journal", journal, "type", type, "message", message));
    return this;
  }

  /**
   * Makes the commit throw {@link LockLostException} unless the delivery is current. A delivery is
   * no longer current once its entry is completed, cancelled, timed out or requeued.
   *
   * @throws IllegalArgumentException if the transaction already depends on another delivery, or if
   *     {@code work} did not come from a worker
   */
  public Transaction ifCurrent(WorkQueue.Work work) {
    var context = work.context().orElseThrow(() -> new IllegalArgumentException(
        "the work item is not a delivery: pass the argument of a queue handler"));
    Map<String, Object> fields = Map.of("queue", context.queue(), "id", work.entry().id(),
        "fence", Long.toUnsignedString(work.entry().fence()));
    if (!delivery.isEmpty() && !delivery.entrySet().containsAll(fields.entrySet())) {
      throw new IllegalArgumentException(
          "the transaction already depends on another delivery: use one transaction for each");
    }
    delivery.putAll(fields);
    return this;
  }

  /**
   * Adds an operation that completes the delivered entry, and implies {@link #ifCurrent}. After the
   * commit, the outcome that the handler returns is ignored.
   */
  public Transaction complete(WorkQueue.Work work) {
    return complete(work, "");
  }

  /** Completes the entry with a result. The commit fails if the result is larger than 64 KiB. */
  public Transaction complete(WorkQueue.Work work, String result) {
    return complete(work, Request.utf8(result));
  }

  /** Completes the entry with a binary result. The commit fails if it is larger than 64 KiB. */
  public Transaction complete(WorkQueue.Work work, byte[] result) {
    ifCurrent(work);
    delivery.putAll(Map.of("complete", true, "result_hex", HexFormat.of().formatHex(result)));
    return this;
  }

  /**
   * Applies all operations atomically, and returns the new revision and the last operation's
   * result.
   *
   * @throws OtherRevisionException if a key does not have the expected revision
   * @throws DuplicateEntryException if the idempotency key of a queue entry is in use
   * @throws LockLostException if the write has a {@link Guard} whose lock is no longer held, or a
   *     delivery that is no longer current
   */
  public Done commit() {
    var outcome = commitWithIds();
    return new Done(outcome.revision(), outcome.result());
  }

  /** Commits like {@link #commit()}, and also returns the ids of the new entries. */
  public Outcome commitWithIds() {
    var additions = new Additions(client, entries);
    return additions.call(() -> outcomeOf(client.calls().call(request(additions))),
        Outcome::enqueued);
  }

  /** Starts {@link #commitWithIds()}. Later changes of this builder do not affect the call. */
  public CompletableFuture<Outcome> commitAsync() {
    var additions = new Additions(client, entries);
    return additions.start(() -> client.calls().async(request(additions), Transaction::outcomeOf),
        Outcome::enqueued);
  }

  private List<Map<String, Object>> enqueued(Additions additions) {
    return IntStream.range(0, entries.size()).mapToObj(i -> {
      var fields = additions.items().get(i).members();
      fields.put("queue", entries.get(i).queue());
      return fields;
    }).toList();
  }

  private void applyDuplicateRule(List<Map<String, Object>> enqueued, Request request) {
    var keyed = IntStream.range(0, entries.size()).filter(i -> enqueued.get(i).containsKey("key"))
        .boxed().collect(Collectors.partitioningBy(i -> entries.get(i).item().skipsIfDuplicate()));
    // Without the header, entries are skipped anyway.
    if (!keyed.get(false).isEmpty()) {
      request.header("Coterie-If-Duplicate", "fail");
      keyed.get(true).forEach(i -> enqueued.get(i).put("skip_if_duplicate", true));
    }
  }

  private static Outcome outcomeOf(Response response) {
    var done = response.json();
    return new Outcome(done.number("revision"), done.number("result"), done.numbers("enqueued"),
        done.numbers("appended"));
  }

  private Request request(Additions additions) {
    var request = WriteOptions.guarded(new Request("POST", "transactions"), guard).exactlyOnce();
    var enqueued = enqueued(additions);
    applyDuplicateRule(enqueued, request);
    var body = new HashMap<String, Object>(Map.of("if", conditions, "then", changes,
        "enqueue", enqueued, "append", appends));
    if (!delivery.isEmpty()) {
      body.put("delivery", delivery);
    }
    return request.json(body);
  }

  private Transaction then(Map<String, ?> change) {
    changes.add(change);
    return this;
  }
}
