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

/** Entries in one order, which every reader gets. */
public final class Journal {
  private final Client client;
  private final Transport transport;
  private final String name;

  /** An {@link Entry} or a {@link Gap}. */
  public interface Event { }

  /** Ids rise, but not by one. */
  public record Entry(long id, Instant created, String type, String message) implements Event {
    static Entry of(Json j) {
      return new Entry(j.number("id"), j.time("created").orElseThrow(), j.text("type"),
          j.text("message"));
    }
  }

  /** Entries between these ids, both included, may be lost. What follows is whole again. */
  public record Gap(long first, long last) implements Event {
    static Gap of(Json j) {
      return new Gap(j.number("first"), j.number("last"));
    }
  }

  /** An entry to append. */
  public record Item(String type, String message) { }

  /** After is where to go on. With gap, some entries before these are gone. */
  public record Page(List<Entry> entries, long after, boolean more, boolean gap) { }

  /** Does a batch. {@link Result#done()} moves the position behind it. */
  @FunctionalInterface
  public interface Processor extends Handler<List<Entry>> {
    /** Comes before the entries that follow it. Unless this returns, processing ends. */
    default void onGap(Gap gap) {
      throw new GapException(gap);
    }
  }

  Journal(Client client, String name) {
    this.client = client;
    this.name = name;
    transport = client.transport();
  }

  /** Gives its id. It is durable then, and there once, however often the request was repeated. */
  public long append(String type, String message) {
    return append(List.of(new Item(type, message)), null, null).get(0);
  }

  /**
   * All or none. Key and guard may be null. With the same key it adds nothing and gives the same
   * ids, so the call itself may be repeated.
   */
  public List<Long> append(List<Item> items, String key, Guard guard) {
    var entries = items.stream()
        .map(item -> Map.of("type", item.type(), "message", item.message())).toList();
    var request = new Request("POST", "journals", name).option("batch", true).guard(guard)
        .key(key == null ? UUID.randomUUID().toString() : key).json(Map.of("entries", entries));
    return transport.json(request).list("ids").stream().map(Long.class::cast).toList();
  }

  /** Entries after that id, as one node has them now; 0 is from the oldest. */
  public Page read(long after, int limit) {
    var page = transport.json(
        Request.get("journals", name).option("after", after).option("limit", limit));
    return new Page(page.objects("items", Entry::of), page.number("after"), page.has("next"),
        page.flag("gap"));
  }

  /** What is appended from now on. */
  public Watch<Event> follow() {
    return following("now");
  }

  /** What comes after that id; 0 is from the oldest. */
  public Watch<Event> follow(long after) {
    return following(Long.toString(after));
  }

  /**
   * Gives the processor batches until it is closed, each at least once. A node keeps the position
   * of a consumer for itself, so this stays with the client's first node, and waits while that is
   * down. Clients of one node with the same consumer share the entries.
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
      throw new IllegalArgumentException("the batch has no entry " + result.upto());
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
