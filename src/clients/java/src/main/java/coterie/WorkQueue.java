package coterie;

import coterie.internal.Failure;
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

/**
 * A durable work queue. Each entry is delivered at least once, to one worker at a time. This class
 * is thread-safe.
 */
public final class WorkQueue {
  private final Client client;
  private final Transport transport;
  private final String name;

  /**
   * An entry of a work queue.
   *
   * @param key the idempotency key
   * @param attempt the attempt number, which starts at 1 and increases after each failure
   * @param fence a fencing token that increases with each delivery
   * @param error the reason for the last failure
   */
  public record Entry(long id, Instant created, String type, String message, Optional<String> key,
      Optional<String> group, int priority, int attempt, long fence, Optional<String> error) {
    static Entry of(Json j) {
      return new Entry(j.number("id"), j.time("created").orElseThrow(), j.text("type"),
          j.text("message"), j.optionalText("key"), j.optionalText("group"),
          (int) j.number("priority"), (int) j.number("attempt"), j.number("fence"),
          j.optionalText("error"));
    }
  }

  /**
   * The argument of a queue handler: the entry to process and a {@code stop} signal. Once
   * {@code stop} is set, the handler should return promptly, because the entry may be delivered to
   * another worker.
   */
  public record Work(Entry entry, Signal stop) {
    public String message() {
      return entry.message();
    }
  }

  /**
   * The statistics of a queue.
   *
   * @param length the number of waiting entries, whether they are ready, delayed, or blocked by
   *     another entry of the same group
   * @param due the number of entries that are ready for delivery
   * @param taken the number of entries being processed
   * @param aside the number of dead letters
   * @param oldest the age of the oldest ready entry
   */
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

  /**
   * Adds an entry and returns its id once it is durable. The client's automatic retries do not
   * create duplicates.
   *
   * @throws CoterieException with the code {@code limit} if the queue is full
   */
  public long add(String message) {
    return add(new QueueItem(message));
  }

  /**
   * Adds an entry with options and returns its id once it is durable.
   *
   * @throws CoterieException with the code {@code limit} if the queue is full
   */
  public long add(QueueItem item) {
    return addAll(List.of(item)).get(0);
  }

  /**
   * Adds the entries atomically and returns their ids once they are durable.
   *
   * @throws CoterieException with the code {@code limit} if the entries would exceed the queue's
   *     size limits
   */
  public List<Long> addAll(List<QueueItem> items) {
    var request = new Request("POST", "queues", name).option("batch", true)
        .key(UUID.randomUUID().toString()).exactlyOnce()
        .automaticKey(items.stream().noneMatch(item -> item.members().containsKey("key")))
        .json(Map.of("entries", items.stream().map(QueueItem::members).toList()));
    return transport.json(request).list("ids").stream().map(Long.class::cast).toList();
  }

  /**
   * Starts a worker that calls the handler for each entry, on up to {@code concurrency} threads at
   * once. This method returns once the worker is registered. Close the returned subscription to
   * stop the worker.
   */
  public Subscription work(int concurrency, Handler<Work> handler) {
    Objects.requireNonNull(handler);
    if (concurrency < 1) {
      throw Failure.error("bad_argument", "concurrency must be at least 1, but is " + concurrency);
    }
    var request = new Request("POST", "work/queues", name).option("at_a_time", concurrency);
    return Worker.start(client, request, concurrency,
        worker -> new Registration(worker, new Registration.Target(true, name)),
        (line, stop) -> handler.handle(new Work(Entry.of(line.object("entry")), stop)));
  }

  /** Returns the queue's statistics, or empty if the queue does not exist. */
  public Optional<Info> info() {
    return Optional.ofNullable(transport.callUnless("not_found", Request.get("queues", name)))
        .map(answer -> Info.of(answer.json()));
  }

  /** Replaces the queue's options cluster-wide. Unset options are reset to their defaults. */
  public void configure(QueueOptions options) {
    transport.call(new Request("PUT", "queues", name).json(options.members()).exactlyOnce());
  }

  /**
   * Returns the queue's dead letters: entries that a worker rejected or that failed too many times.
   */
  public Stream<Entry> deadLetters() {
    return transport.items(Request.get("aside", name), Entry::of);
  }

  /** Alias of {@link #deadLetters}. */
  public Stream<Entry> aside() {
    return deadLetters();
  }

  /**
   * Moves a dead letter back into the queue and resets its attempt count. Returns false if there is
   * no dead letter with this id.
   */
  public boolean retry(long id) {
    return order("POST", id);
  }

  /**
   * Removes a waiting or dead-lettered entry, and returns whether it existed.
   *
   * @throws CoterieException with the code {@code held} if a worker is processing the entry
   */
  public boolean remove(long id) {
    return order("DELETE", id);
  }

  /**
   * Deletes the queue and its entries, and returns whether it existed. Fails if the queue still has
   * workers.
   */
  public boolean drop() {
    var request = new Request("DELETE", "queues", name).exactlyOnce();
    return transport.callUnless("not_found", request) != null;
  }

  private boolean order(String method, long id) {
    return transport.json(new Request(method, "aside", name).option("id", id)).number("count") > 0;
  }
}
