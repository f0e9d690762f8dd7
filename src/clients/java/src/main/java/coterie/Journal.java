package coterie;

import coterie.internal.Json;
import coterie.internal.Request;
import coterie.internal.Transport;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * A durable, append-only log. Every reader receives every entry in the same order. This class is
 * thread-safe.
 */
public final class Journal {
  private final Client client;
  private final Transport transport;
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

  /** Processes a batch of entries. {@link Result#done()} advances the consumer past the batch. */
  @FunctionalInterface
  public interface Processor extends Handler<List<Entry>> {
    /**
     * Called before the next batch if entries were deleted unprocessed. Return normally to
     * continue. The default implementation throws {@link GapException}, which stops the consumer.
     */
    default void onGap(Gap gap) {
      throw new GapException(gap);
    }
  }

  Journal(Client client, String name) {
    this.client = client;
    this.name = name;
    transport = client.transport();
  }

  /**
   * Appends an entry and returns its id once it is durable. The client's automatic retries do not
   * create duplicates.
   */
  public long append(String type, String message) {
    return append(List.of(new Item(type, message)), null, null).get(0);
  }

  /**
   * Appends the entries atomically and returns their ids once they are durable.
   *
   * @param key an idempotency key, or null to generate one; a retry with the same key appends
   *     nothing and returns the original ids
   * @param guard a lock that must still be held, or null
   * @throws LockLostException if the write has a {@link Guard} whose lock is no longer held
   */
  public List<Long> append(List<Item> items, String key, Guard guard) {
    var entries = items.stream()
        .map(item -> Map.of("type", item.type(), "message", item.message())).toList();
    var request = new Request("POST", "journals", name).option("batch", true).guard(guard)
        .key(key == null ? UUID.randomUUID().toString() : key).json(Map.of("entries", entries));
    return transport.json(request).list("ids").stream().map(Long.class::cast).toList();
  }

  /**
   * Returns up to {@code limit} entries with ids greater than {@code after}. Pass 0 to start at the
   * oldest entry. The node that handles the call reads its local replica of the journal.
   */
  public Page read(long after, int limit) {
    var page = transport.json(
        Request.get("journals", name).option("after", after).option("limit", limit));
    return new Page(page.objects("items", Entry::of), page.number("after"), page.has("next"),
        page.flag("gap"));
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
   * <p>The read position is saved under the name {@code consumer}, only on the first node in the
   * client's address list. Processing therefore pauses while that node is down. Clients that use
   * the same node and consumer name split the entries between them.
   */
  public Subscription process(String consumer, int batchSize, Processor processor) {
    Objects.requireNonNull(processor);
    return Worker.start(client, transport.nodes().get(0), processing(consumer, batchSize), 1,
        (line, stop) -> {
          if (line.text("type").equals("gap")) {
            processor.onGap(Gap.of(line));
            return Result.done();
          }
          var entries = line.objects("entries", Entry::of);
          var result = processor.handle(entries);
          countDone(entries, result);
          return result;
        });
  }

  Request processing(String consumer, int batchSize) {
    return new Request("POST", "work/journals", name).option("consumer", consumer)
        .option("limit", batchSize);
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

  private Watch<Event> following(String from) {
    return new Watch<>(client, () -> new Source<>() {
      private String after = from;

      @Override
      public Request request() {
        return Request.get("journals", name).option("watch", true).option("after", after);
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
