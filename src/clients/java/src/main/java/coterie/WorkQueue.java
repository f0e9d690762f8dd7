package coterie;

import coterie.internal.Json;
import coterie.internal.Request;
import coterie.internal.Transport;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/** Each entry is done by one worker at a time, and at least once. */
public final class WorkQueue {
  private final Client client;
  private final Transport transport;
  private final String name;

  /** The fence is larger for each taking. The error is that of the last attempt. */
  public record Entry(long id, Instant created, String type, String message, Optional<String> key,
      Optional<String> group, int priority, int attempt, long fence, Optional<String> error) {
    static Entry of(Json j) {
      return new Entry(j.number("id"), j.time("created").orElseThrow(), j.text("type"),
          j.text("message"), j.optionalText("key"), j.optionalText("group"),
          (int) j.number("priority"), (int) j.number("attempt"), j.number("fence"),
          j.optionalText("error"));
    }
  }

  /** An entry that a handler has. Stop is set before another worker can get it: end then. */
  public record Work(Entry entry, Signal stop) {
    public String message() {
      return entry.message();
    }
  }

  /** The length counts what is due, behind another of its group, or for later. */
  public record Info(String name, long length, long due, long taken, long aside, Duration oldest,
      Optional<String> warning) {
    static Info of(Json j) {
      return new Info(j.text("name"), j.number("length"), j.number("due"), j.number("taken"),
          j.number("aside"), Duration.ofMillis(j.number("oldest_ms")), j.optionalText("warning"));
    }
  }

  WorkQueue(Client client, String name) {
    this.client = client;
    this.name = name;
    transport = client.transport();
  }

  /** Gives its id. It is durable then, and there once, however often the request was repeated. */
  public long add(String message) {
    return add(new QueueItem(message));
  }

  public long add(QueueItem item) {
    return addAll(List.of(item)).get(0);
  }

  /** All or none. */
  public List<Long> addAll(List<QueueItem> items) {
    var request = new Request("POST", "queues", name).option("batch", true)
        .key(UUID.randomUUID().toString())
        .json(Map.of("entries", items.stream().map(QueueItem::members).toList()));
    return transport.json(request).list("ids").stream().map(Long.class::cast).toList();
  }

  /** Returns when a node has the worker. It does so many entries at a time. */
  public Subscription work(int concurrency, Handler<Work> handler) {
    Objects.requireNonNull(handler);
    var request = new Request("POST", "work/queues", name).option("at_a_time", concurrency);
    return Worker.start(client, null, request, concurrency,
        (line, stop) -> handler.handle(new Work(Entry.of(line.object("entry")), stop)));
  }

  /** Empty when there is no such queue yet. */
  public Optional<Info> info() {
    return Optional.ofNullable(transport.callUnless("not_found", Request.get("queues", name)))
        .map(answer -> Info.of(answer.json()));
  }

  /** Sets all options, for all who use the queue. */
  public void configure(QueueOptions options) {
    transport.call(new Request("PUT", "queues", name).json(options.members()));
  }

  /** What has failed for good, and waits for a person. */
  public Stream<Entry> deadLetters() {
    return transport.items(Request.get("aside", name), Entry::of);
  }

  /** Alias of {@link #deadLetters}. */
  public Stream<Entry> aside() {
    return deadLetters();
  }

  /** False when that entry is not aside. */
  public boolean retry(long id) {
    return order("POST", id);
  }

  /** False when there is no such entry. */
  public boolean remove(long id) {
    return order("DELETE", id);
  }

  /** Removes the queue with its entries; it must have no workers. False when there is none. */
  public boolean drop() {
    return transport.callUnless("not_found", new Request("DELETE", "queues", name)) != null;
  }

  private boolean order(String method, long id) {
    return transport.json(new Request(method, "aside", name).option("id", id)).number("count") > 0;
  }
}
