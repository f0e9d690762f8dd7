package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * A durable work queue. Each entry is delivered at least once, to one worker at a time. This class
 * is thread-safe.
 */
public final class WorkQueue {
  private final Client client;
  private final Transport transport;
  private final Calls calls;
  private final String name;

  /**
   * An entry of a work queue.
   *
   * @param message the message, or its hexadecimal digits if it is binary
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

    byte[] bytes(boolean binary) {
      return binary ? HexFormat.of().parseHex(message) : Request.utf8(message);
    }
  }

  /**
   * The argument of a queue handler: the entry to process and a {@code stop} signal. Once
   * {@code stop} is set, the handler should return promptly, because the entry was cancelled, has
   * timed out or may be delivered to another worker.
   */
  public record Work(Entry entry, Signal stop) {
    public String message() {
      return entry.message();
    }

    /** Returns the queue's name, or an empty string if the application constructed this record. */
    public String queue() {
      return context().map(QueueTask.Context::queue).orElse("");
    }

    /** Returns how many times the entry was postponed with {@link Result#postpone}. */
    public long postponements() {
      return context().map(QueueTask.Context::postponements).orElse(0L);
    }

    /** Returns a copy of the message's exact bytes, whether it is text or binary. */
    public byte[] bytes() {
      return entry.bytes(context().filter(QueueTask.Context::binary).isPresent());
    }

    /** Returns the W3C trace context of the entry's producer. */
    public Optional<String> traceparent() {
      return context().flatMap(QueueTask.Context::traceparent);
    }

    /**
     * Reports progress without blocking. Until the handler returns, the client sends the latest
     * text up to four times a second. The cluster keeps its first 255 bytes.
     */
    public void progress(String text) {
      Objects.requireNonNull(text, "text");
      context().ifPresent(context -> context.progress().report(text));
    }

    /** Returns empty if the application constructed this record, e.g. to test its handler. */
    Optional<QueueTask.Context> context() {
      return Optional.ofNullable(stop).map(Signal::context);
    }
  }

  /**
   * The statistics of a queue.
   *
   * @param length the number of waiting entries, whether they are ready, delayed, or blocked by
   *     another entry of the same group
   * @param ready the number of entries that are ready for delivery
   * @param active the number of entries being processed
   * @param dead the number of dead letters
   * @param oldest the age of the oldest ready entry
   */
  public record Info(String name, long length, long ready, long active, long dead, Duration oldest,
      Optional<String> warning) {
    static Info of(Json j) {
      return new Info(j.text("name"), j.number("length"), j.number("due"), j.number("taken"),
          j.number("aside"), Duration.ofMillis(j.number("oldest_ms")), j.optionalText("warning"));
    }
  }

  WorkQueue(Client client, String name) {
    this.client = client;
    this.name = Objects.requireNonNull(name, "name");
    transport = client.transport();
    calls = client.calls();
  }

  /**
   * Adds an entry and returns its id once it is durable. The client's automatic retries do not
   * create duplicates. Concurrent calls may share a request, but succeed or fail independently.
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
   * The result of {@link #addIfAbsent}.
   *
   * @param id the id of the new entry, or of the one that first used the key
   * @param duplicate true if the key was in use, so that nothing was added
   */
  public record Added(long id, boolean duplicate) { }

  /**
   * Adds an entry that has an idempotency key, and also returns whether that key was already in
   * use. The call is not ordered with concurrent adds.
   *
   * @throws IllegalArgumentException if the item has no key
   */
  public Added addIfAbsent(QueueItem item) {
    if (item.members().getOrDefault("key", "").equals("")) {
      throw new IllegalArgumentException("addIfAbsent needs an item with an idempotency key");
    }
    var additions = new Additions(client, name, List.of(item));
    return additions.call(() -> {
      var json = calls.json(Producer.request(name, List.of(additions.items().get(0).members())));
      return new Added((Long) json.list("ids").get(0), json.has("duplicates"));
    }, added -> List.of(added.id()));
  }

  /** Starts {@link #add(String)}. */
  public CompletableFuture<Long> addAsync(String message) {
    return addAsync(new QueueItem(message));
  }

  /**
   * Starts {@link #add(QueueItem)}. A client's adds to one queue take effect in the order of its
   * calls, except for those that fail with {@link IndeterminateException}.
   */
  public CompletableFuture<Long> addAsync(QueueItem item) {
    return startAdding(List.of(item), ids -> ids.get(0), List::of);
  }

  /**
   * Adds the entries atomically and returns their ids once they are durable. An empty list sends no
   * request.
   *
   * @throws CoterieException with the code {@code limit} if the entries would exceed the queue's
   *     size limits
   */
  public List<Long> addAll(List<QueueItem> items) {
    if (items.isEmpty()) {
      return List.of();
    }
    var additions = new Additions(client, name, items);
    return additions.call(() -> calls.await(() -> client.producer().add(name, additions.items())),
        Function.identity());
  }

  /** Starts {@link #addAll}. */
  public CompletableFuture<List<Long>> addAllAsync(List<QueueItem> items) {
    return items.isEmpty() ? CompletableFuture.completedFuture(List.of())
        : startAdding(items, Function.identity(), Function.identity());
  }

  private <T> CompletableFuture<T> startAdding(List<QueueItem> items,
      Function<List<Long>, T> convert, Function<T, List<Long>> idsOf) {
    var additions = new Additions(client, name, items);
    var entries = additions.items();
    return additions.start(() -> calls.async(entries.stream().mapToLong(QueueItem::length).sum(),
        () -> client.producer().add(name, entries), convert), idsOf);
  }

  /**
   * Starts a worker that calls the handler for each entry, on up to {@code concurrency} threads at
   * once. This method returns once the worker is registered. Close the returned subscription to
   * stop the worker.
   */
  public Subscription work(int concurrency, Handler<Work> handler) {
    Objects.requireNonNull(handler);
    if (concurrency < 1) {
      throw Errors.of("bad_argument", "concurrency must be at least 1, but is " + concurrency);
    }
    var request = new Request("POST", "work/queues", name).option("at_a_time", concurrency)
        .followingState();
    return Worker.start(client, request, concurrency,
        worker -> new Registration(worker, new Registration.Target(true, name)),
        new QueueTask(client, name, handler));
  }

  /** Returns the queue's statistics, or empty if the queue does not exist. */
  public Optional<Info> info() {
    return find(Request.get("queues", name)).map(Info::of);
  }

  /** Starts {@link #info}. */
  public CompletableFuture<Optional<Info>> infoAsync() {
    return findAsync(Request.get("queues", name), Info::of);
  }

  /** Returns the queue's statistics, controls and workers, or empty if the queue does not exist. */
  public Optional<QueueDetails> details() {
    return find(Request.get("queues", name)).map(QueueDetails::of);
  }

  /**
   * Replaces the queue's options cluster-wide. Unset options are reset to their defaults.
   *
   * @throws CoterieException with the code {@code bad_argument} if the longest backoff is shorter
   *     than the first
   */
  public void configure(QueueOptions options) {
    declare("options", new Request("PUT", "queues", name).json(options.members()).exactlyOnce());
  }

  /** Stops deliveries cluster-wide. Running handlers continue, and entries can still be added. */
  public void pause() {
    calls.call(control(Map.of("paused", true)));
  }

  /** Resumes deliveries after {@link #pause}. */
  public void resume() {
    calls.call(control(Map.of("paused", false)));
  }

  /** Changes the given controls cluster-wide. {@link #configure} does not reset them. */
  public void setControls(QueueControls controls) {
    declare("controls", control(controls.members()));
  }

  /** Returns the entries in all states. See {@link #entries(EntryFilter)}. */
  public Stream<EntryStatus> entries() {
    return entries(new EntryFilter());
  }

  /**
   * Returns the entries that match, in id order. The stream fetches pages lazily, so it is not a
   * consistent snapshot.
   */
  public Stream<EntryStatus> entries(EntryFilter filter) {
    var request = Request.get("entries", name).option("newest_first", filter.isNewestFirst());
    return calls.items(filter.addTo(request, "all"), EntryStatus::new);
  }

  /**
   * Returns an entry's status, or empty if there is no such entry. A completed, cancelled or
   * expired entry is kept only for the queue's result TTL.
   */
  public Optional<EntryStatus> entry(long id) {
    return find(lookup(id)).map(EntryStatus::new);
  }

  /** Starts {@link #entry}. */
  public CompletableFuture<Optional<EntryStatus>> entryAsync(long id) {
    return findAsync(lookup(id), EntryStatus::new);
  }

  /**
   * Blocks until an entry is completed, dead, cancelled or expired, and returns its status. If the
   * cluster is unreachable, the call fails up to five seconds after the timeout.
   *
   * @throws CoterieException with the code {@code timeout} if the timeout elapses,
   *     {@code not_found} if there is no such entry, {@code bad_argument} if the queue has no
   *     result TTL, or {@code limit} if the entry has completed, but its result exceeded 64 KiB
   */
  public EntryStatus wait(long id, Duration timeout) throws InterruptedException {
    var status = new EntryWait(transport, name, id, timeout).start();
    try {
      return status.get();
    } catch (Problem e) {
      throw Errors.of(e);
    } catch (InterruptedException e) {
      calls.abort(status, new Problem("interrupted", "the wait was interrupted"));
      throw e;
    }
  }

  /** Starts {@link #wait(long, Duration)}. Each pending wait has a connection of its own. */
  public CompletableFuture<EntryStatus> waitAsync(long id, Duration timeout) {
    return calls.async(0, () -> new EntryWait(transport, name, id, timeout).start(),
        Function.identity());
  }

  /** Makes a delayed or dead-lettered entry ready. Returns false if there is no such entry. */
  public boolean retryNow(long id) {
    return changeAll(action("retry").option("id", id)) > 0;
  }

  /**
   * Cancels a waiting or active entry. Returns false if there is no such entry. An active entry's
   * handler is asked to stop, and its group stays blocked until it returns or its session ends.
   */
  public boolean cancel(long id) {
    return changeAll(action("cancel").option("id", id)) > 0;
  }

  /** Retries all dead letters, and returns their number. */
  public long retryAll() {
    return retryAll(new EntryFilter());
  }

  /**
   * Retries the dead letters that match, and returns their number. Set the filter's states to
   * include delayed entries. Each page of entries is committed separately, so earlier pages stay
   * changed if this method throws.
   */
  public long retryAll(EntryFilter filter) {
    return changeAll(filter.addTo(action("retry"), "dead"));
  }

  /**
   * Cancels the waiting and active entries that match, and returns their number. It works in pages,
   * like {@link #retryAll(EntryFilter)}.
   */
  public long cancelAll(EntryFilter filter) {
    return changeAll(filter.addTo(action("cancel"), "all"));
  }

  /** Purges all entries, keeps their idempotency keys, and returns their number. */
  public long purge() {
    return purge(new EntryFilter());
  }

  /** Purges the entries that match, keeps their idempotency keys, and returns their number. */
  public long purge(EntryFilter filter) {
    return purge(filter, false);
  }

  /**
   * Deletes the entries that match, and returns their number. Active entries are cancelled instead.
   * It works in pages, like {@link #retryAll(EntryFilter)}.
   *
   * @param releaseKeys whether to release the idempotency keys of the entries
   */
  public long purge(EntryFilter filter, boolean releaseKeys) {
    return changeAll(filter.addTo(action("purge"), "all").option("release_keys", releaseKeys));
  }

  /** Releases an idempotency key, so that it can add an entry again. Returns whether it existed. */
  public boolean releaseKey(String key) {
    var request = new Request("DELETE", "queue-keys", name)
        .option("key", Objects.requireNonNull(key, "key")).exactlyOnce();
    return calls.json(request).number("count") > 0;
  }

  /**
   * Returns the queue's dead letters: entries that a worker rejected or that failed too many times.
   */
  public Stream<Entry> deadLetters() {
    return calls.items(Request.get("aside", name), Entry::of);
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
    return calls.callUnless("not_found", request) != null;
  }

  private Optional<Json> find(Request request) {
    return Optional.ofNullable(calls.callUnless("not_found", request)).map(Response::json);
  }

  private <T> CompletableFuture<Optional<T>> findAsync(Request request, Function<Json, T> convert) {
    return calls.asyncUnless("not_found", request,
        response -> Optional.ofNullable(response).map(Response::json).map(convert));
  }

  private Request lookup(long id) {
    return Request.get("entry", name).option("id", id);
  }

  private void declare(String what, Request request) {
    if (!client.startup().defers("the " + what + " of queue " + name, request)) {
      calls.call(request);
    }
  }

  private Request control(Map<String, ?> changes) {
    return new Request("PATCH", "queues", name).json(changes).exactlyOnce();
  }

  private Request action(String action) {
    return new Request("POST", "entries", name).option("action", action);
  }

  private long changeAll(Request request) {
    long count = 0;
    try {
      for (var pages = calls.pages(request).iterator(); pages.hasNext();) {
        count += pages.next().number("count");
      }
      return count;
    } catch (CoterieException e) {
      throw count == 0 ? e : new IndeterminateException(
          count + " entries were changed before an error: " + e.getMessage(), e);
    }
  }

  private boolean order(String method, long id) {
    return calls.json(new Request(method, "aside", name).option("id", id)).number("count") > 0;
  }
}
