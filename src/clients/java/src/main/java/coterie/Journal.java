package coterie;

import coterie.internal.Json;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * A durable, append-only log. Every reader receives every entry in the same order. This class is
 * thread-safe.
 */
public final class Journal {
  private static final Set<String> OUTAGES =
      Set.of("timeout", "no_quorum", "unreachable", "unavailable");

  private final Client client;
  private final Transport transport;
  private final Calls calls;
  private final String name;

  /** An event received when following a journal: either an {@link Entry} or a {@link Gap}. */
  public interface Event { }

  /** An entry of a journal. Ids increase, but are not consecutive. */
  public record Entry(long id, Instant created, String type, String message) implements Event {
    static Entry of(Json j) {
      return new Entry(j.number("id"), j.time("created").orElseThrow(), j.text("type"),
          j.text("message"));
    }
  }

  /**
   * Reports that journal entries may have been deleted before you read them. The affected ids range
   * from {@code first} to {@code last}, inclusive.
   */
  public record Gap(long first, long last) implements Event {
    static Gap of(Json j) {
      return new Gap(j.number("first"), j.number("last"));
    }
  }

  /** An entry to append to a journal, with an application-defined type and a message. */
  public record Item(String type, String message) { }

  /**
   * One page of journal entries.
   *
   * @param after the position to pass to {@link Journal#read} for the next page
   * @param more whether further entries exist
   * @param gap whether some entries before this page were deleted before you read them
   */
  public record Page(List<Entry> entries, long after, boolean more, boolean gap) { }

  /** A consumer's cursor: the id of its last processed entry, and how many entries follow it. */
  public record ConsumerInfo(String name, long cursor, long count) { }

  /** Processes a batch of entries. {@link Result#done()} advances the consumer past the batch. */
  @FunctionalInterface
  public interface Processor extends Handler<List<Entry>> {
    /**
     * Called before the next batch if entries were deleted unprocessed. The cursor passes the gap
     * when this method returns normally. If it throws, the consumer stops, and the next one
     * receives the gap again.
     *
     * <p>The default implementation throws {@link GapException}. After that exception, this
     * client's next call of {@link Journal#process} for the consumer continues after the gap.
     */
    default void onGap(Gap gap) {
      throw new GapException(gap);
    }
  }

  Journal(Client client, String name) {
    this.client = client;
    this.name = Objects.requireNonNull(name, "name");
    transport = client.transport();
    calls = client.calls();
  }

  /**
   * Appends an entry and returns its id once it is durable. The client's automatic retries do not
   * create duplicates.
   */
  public long append(String type, String message) {
    return append(List.of(new Item(type, message)), null, null).get(0);
  }

  /**
   * Appends the entries atomically and returns their ids once they are durable. An empty list sends
   * no request.
   *
   * @param idempotencyKey null to generate a key; a retry with the same key appends nothing and
   *     returns the original ids
   * @param guard a lock that must still be held, or null
   * @throws LockLostException if the write has a {@link Guard} whose lock is no longer held
   * @throws DuplicateEntryException if the key was used for another number of entries
   */
  public List<Long> append(List<Item> items, String idempotencyKey, Guard guard) {
    if (items.isEmpty()) {
      return List.of();
    }
    var entries = items.stream()
        .map(item -> Map.of("type", item.type(), "message", item.message())).toList();
    var request = new Request("POST", "journal-batches", name)
        .key(idempotencyKey == null ? UUID.randomUUID().toString() : idempotencyKey)
        .automaticKey(idempotencyKey == null).json(Map.of("entries", entries));
    return calls.json(WriteOptions.guarded(request, guard).exactlyOnce()).numbers("ids");
  }

  /**
   * Returns up to {@code limit} entries with ids greater than {@code after}. Pass 0 to start at the
   * oldest entry. The node that handles the call reads its local replica of the journal.
   */
  public Page read(long after, int limit) {
    var page = calls.json(client.journalPage(name, after, limit));
    return new Page(page.objects("items", Entry::of), page.number("after"), page.has("next"),
        page.flag("gap"));
  }

  /**
   * Blocks until the client's node has every entry that was acknowledged, anywhere, before this
   * call. Returns false if the timeout elapses first, e.g. because there is no quorum.
   *
   * <p>This client's later reads see those entries even after a failover: another node catches up
   * first, or the read fails with {@code no_quorum}. This holds for the 10,000 journals that the
   * client has used most recently.
   */
  public boolean waitVisible(Duration timeout) {
    return currentCursor(timeout).isPresent();
  }

  /** Reads the journal's end from a node that has caught up. Returns empty after the timeout. */
  Optional<Json> currentCursor(Duration timeout) {
    try {
      var cursor = calls.json(Request.get("cursors", name).within(timeout));
      client.onVisible(name, cursor.number("last"));
      return Optional.of(cursor);
    } catch (CoterieException e) {
      if (OUTAGES.contains(e.code())) {
        return Optional.empty();
      }
      throw e;
    }
  }

  /**
   * Returns a {@link Watch} that delivers new journal entries. Each subscriber receives the entries
   * that are appended after it subscribes.
   */
  public Watch<Event> follow() {
    return following("now");
  }

  /**
   * Returns a {@link Watch} that delivers the entries with ids greater than {@code after}. Pass 0
   * to start at the oldest entry.
   */
  public Watch<Event> follow(long after) {
    return following(Long.toString(after));
  }

  /**
   * Passes batches of up to {@code batchSize} journal entries to {@code processor} until the
   * returned subscription is closed. Each entry is delivered at least once.
   *
   * <p>The read position is saved under the name {@code consumer}. A
   * {@link Coterie.Builder#instance named instance} has its own replicated position, and receives
   * every entry through any node. Other clients use a position on their first node: processing
   * pauses while that node is down, and clients with the same node and consumer name split the
   * entries between them.
   *
   * @throws CoterieException with the code {@code bad_argument} if the client has no instance name
   *     and any of its addresses is a TCP address, unless it has a managed node or uses no sessions
   */
  public Subscription process(String consumer, int batchSize, Processor processor) {
    Objects.requireNonNull(processor);
    var cursor = new CursorTurn.Cursor(name, consumer);
    var gaps = new GapHandling(client, cursor);
    return Worker.start(client, processing(consumer, batchSize), 1,
        worker -> client.options().named()
            ? new CursorSupply(worker, cursor, batchSize)
            : new StreamSupply(worker, transport.nodes().get(0), worker.request()),
        (line, stop) -> handle(line, gaps, processor));
  }

  /**
   * Starts to keep a local index up to date, with batches of up to 100 entries.
   *
   * <p>The index stores its own position, so the feed uses no cursor. It calls
   * {@link IndexFeed.Index#rebuild} if there is no index, or if entries after its position have
   * expired or were lost in a restore. Always change your own data before you append its entry.
   */
  public IndexFeed indexFeed(IndexFeed.Index index) {
    return indexFeed(100, index);
  }

  /** Does the same with batches of up to {@code batchSize} entries, which is 1 to 10,000. */
  public IndexFeed indexFeed(int batchSize, IndexFeed.Index index) {
    if (batchSize < 1 || batchSize > 10_000) {
      throw Errors.of("bad_argument", "the batch size must be 1 to 10000, but is " + batchSize);
    }
    return new IndexFeed(client, name, Objects.requireNonNull(index, "index"), batchSize);
  }

  /**
   * Returns up to {@code limit} entries that the consumer has not processed, and moves nothing.
   * Without a quorum, it reads the replica of a reachable node.
   */
  public List<Entry> peek(String consumer, int limit) {
    var request = atFirstNode("GET", "pending", consumer).option("limit", limit);
    return InstanceCursor.peek(client, new CursorTurn.Cursor(name, consumer), limit)
        .orElseGet(() -> calls.json(request)).objects("items", Entry::of);
  }

  /** Returns the number of entries that the consumer has not processed. */
  public long count(String consumer) {
    var request = atFirstNode("GET", "cursors", consumer);
    return InstanceCursor.peek(client, new CursorTurn.Cursor(name, consumer), 1)
        .map(page -> page.list("items").size() + page.number("behind"))
        .orElseGet(() -> calls.json(request).number("count"));
  }

  /** Makes the consumer skip all existing entries. Other consumers are not affected. */
  public void reset(String consumer) {
    var request = atFirstNode("POST", "cursors", consumer);
    InstanceCursor.find(client, name, consumer)
        .ifPresentOrElse(InstanceCursor::reset, () -> calls.call(request));
  }

  /** Returns the cursors on the client's first node. Those of named instances are not included. */
  public List<ConsumerInfo> consumers() {
    return calls.items(Request.get("consumers", name).at(transport.nodes().get(0)),
        j -> new ConsumerInfo(j.text("name"), j.number("cursor"), j.number("count"))).toList();
  }

  /** Deletes a cursor on the client's first node. Its consumer must not be running. */
  public void removeConsumer(String consumer) {
    calls.call(atFirstNode("DELETE", "consumers", consumer));
  }

  /** Sets how long the cluster keeps this journal's entries (at least 1 s). */
  public void setRetention(Duration retention) {
    patch(Map.of("retention_ms", retention));
  }

  /** Sets the maximum length of a message, from 2,047 to 1,048,576 characters. */
  public void setMaxMessageLength(int characters) {
    patch(Map.of("max_message_length", characters));
  }

  Request processing(String consumer, int batchSize) {
    if (batchSize < 1) {
      throw Errors.of("bad_argument", "the batch size must be at least 1, but is " + batchSize);
    }
    if (client.options().enabled() && !client.options().named() && !client.hasManagedNode()
        && transport.nodes().stream().anyMatch(node -> node.path() == null)) {
      throw Errors.of("bad_argument", "cannot process journal " + name + " over TCP without an"
          + " instance name: set COTERIE_INSTANCE or the option instance to a name that survives"
          + " restarts. Clients that should share the entries take the same name");
    }
    return new Request("POST", "work/journals", name).option("consumer", consumer)
        .option("limit", batchSize).header("Coterie-Gaps", "acknowledge").identified();
  }

  static int countDone(List<Entry> entries, Result result) {
    if (result.upto() == null) {
      return result.is("done") ? entries.size() : 0;
    }
    int place = entries.stream().map(Entry::id).toList().indexOf(result.upto());
    if (place < 0) {
      throw new IllegalArgumentException("the batch contains no entry with id " + result.upto());
    }
    return place + 1;
  }

  private static Result handle(Json line, GapHandling gaps, Processor processor) throws Exception {
    var acknowledgement = gaps.acknowledgeEarlier(line);
    if (acknowledgement != null) {
      return acknowledgement;
    }
    if (line.text("type").equals("gap")) {
      var gap = Gap.of(line);
      try {
        processor.onGap(gap);
      } catch (GapException e) {
        // The callback may have failed with the gap of another journal.
        if (e.gap().equals(gap)) {
          gaps.onReported(line);
        }
        throw e;
      }
      gaps.onReported(line);
      return Result.done();
    }
    var entries = line.objects("entries", Entry::of);
    var result = processor.handle(entries).forBatch(entries);
    // This throws if the result names an entry of another batch.
    countDone(entries, result);
    return result;
  }

  private Request atFirstNode(String method, String route, String consumer) {
    return new Request(method, route, name).at(transport.nodes().get(0))
        .option("consumer", Objects.requireNonNull(consumer, "consumer"));
  }

  private void patch(Map<String, ?> change) {
    calls.call(new Request("PATCH", "journals", name).json(change).exactlyOnce());
  }

  private Watch<Event> following(String from) {
    return new Watch<>(client, () -> new Source<>() {
      private String after = from;

      @Override
      public Request request() {
        return Request.get("journals", name).option("watch", true).option("after", after)
            .followingState();
      }

      @Override
      public void onLine(Json line, Consumer<Event> out) {
        var type = line.text("type");
        if (type.equals("gap")) {
          out.accept(Gap.of(line));
        } else if (type.equals("entry")) {
          out.accept(Entry.of(line.object("entry")));
        }
        after = line.optionalText("after").orElse(after);
      }
    });
  }
}
