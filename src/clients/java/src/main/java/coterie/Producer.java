package coterie;

import coterie.internal.Failure;
import coterie.internal.Loop;
import coterie.internal.Request;
import coterie.internal.Response;
import coterie.internal.Threads;
import coterie.internal.Transport;
import coterie.internal.Write;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/**
 * Adds entries to queues. A lone add is sent at once, and the adds that arrive while it is in
 * flight form the next batch. A batch is atomic, so if it is refused, each caller retries its own
 * entry to get its own outcome. Calls block, which keeps the entries of each thread in order.
 */
final class Producer {
  /** How long a slow request may hold up the adds that follow it. */
  private static final Duration MAX_WAIT = Duration.ofMillis(20);
  /** These two limits keep a batch at about 3 MiB, even if every character is escaped. */
  static final int MAX_BATCH_ENTRIES = 128;
  static final int MAX_BATCHED_LENGTH = 4096;
  /** The errors that one entry can cause for its whole batch. */
  private static final Set<String> ENTRY_ERRORS = Set.of("bad_argument", "bad_name", "limit");

  private final Transport transport;
  private final long maxWait;
  private final long shortestRetry;
  /** The lanes that have a request in flight. They belong to the loop. */
  private final Map<Target, Lane> lanes = new HashMap<>();

  /** The cluster forgets automatic keys early only if no entry of the batch has its own key. */
  private record Target(String queue, boolean hasOwnKeys) { }

  /** A request that has been sent with this number of entries. */
  private record Batch(int size, CompletableFuture<Response> response,
      CompletableFuture<List<Long>> ids) { }

  Producer(Transport transport) {
    this.transport = transport;
    long quarter = Threads.nanos(transport.timeout()) / 4;
    maxWait = Math.min(MAX_WAIT.toNanos(), quarter);
    shortestRetry = Math.min(Write.SHORTEST_ATTEMPT, quarter);
  }

  /** Adds the entries in a request of their own, and returns their ids. */
  List<Long> addAll(String queue, List<QueueItem> items) {
    return call(queue, items.stream().map(QueueItem::members).toList(), transport.deadline());
  }

  /** Adds the entry, possibly together with those of other threads, and returns its id. */
  long add(String queue, QueueItem item) {
    if (item.length() > MAX_BATCHED_LENGTH) {
      return addAll(queue, List.of(item)).get(0);
    }
    var add = new Add(item.members());
    var target = new Target(queue, add.entry.containsKey("key"));
    transport.loop().post(() -> lanes.computeIfAbsent(target, Lane::new).offer(add));
    try {
      return Transport.await(add.sent.thenCompose(Batch::ids)).get(add.position);
    } catch (RuntimeException e) {
      var batch = Transport.await(add.sent);
      // A successful response is never retried, even if it is malformed.
      if (batch.size() == 1 || !batch.response().isCompletedExceptionally()) {
        throw e;
      }
      return retryAlone(queue, add, e);
    }
  }

  private long retryAlone(String queue, Add add, RuntimeException batchError) {
    if (batchError instanceof IndeterminateException) {
      // The batch has already been resent for as long as that could not add a duplicate.
      throw new IndeterminateException(batchError.getMessage(), batchError.getCause());
    }
    if (add.deadline - System.nanoTime() < shortestRetry) {
      throw batchError instanceof CoterieException e && !ENTRY_ERRORS.contains(e.code())
          ? new CoterieException(e.code(), e.getMessage(), e.getCause())
          : Failure.timedOut("adding an entry to the queue '" + queue + "'").error();
    }
    return call(queue, List.of(add.entry), add.deadline).get(0);
  }

  /** Returns the future response. The future also fails if an entry cannot be encoded. */
  private CompletableFuture<Response> send(String queue, List<Map<String, Object>> entries,
      long deadline, boolean isShared) {
    try {
      return NotBefore.send(transport, entries, sent -> request(queue, sent).divisible(isShared)
          .within(Duration.ofNanos(deadline - System.nanoTime())));
    } catch (RuntimeException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  private List<Long> call(String queue, List<Map<String, Object>> entries, long deadline) {
    return idsIn(Transport.await(send(queue, entries, deadline, false)));
  }

  private static List<Long> idsIn(Response response) {
    return response.json().numbers("ids");
  }

  private static Request request(String queue, List<Map<String, Object>> entries) {
    var request = new Request("POST", "queues", queue).option("batch", true).exactlyOnce()
        .key(UUID.randomUUID().toString()).automaticKey(!anyHas(entries, "key"));
    var sent = entries;
    // Nodes before 0.4.0 ignore the header, but refuse the field.
    if (!entries.isEmpty() && entries.get(0).get("traceparent") instanceof String shared
        && entries.stream().allMatch(entry -> shared.equals(entry.get("traceparent")))) {
      request.header("Traceparent", shared);
      sent = entries.stream().<Map<String, Object>>map(HashMap::new).toList();
      sent.forEach(entry -> entry.remove("traceparent"));
    }
    for (var field : List.of("binary", "handler_timeout_ms", "traceparent")) {
      if (anyHas(sent, field)) {
        request.requiring("'" + field + "' on a queue entry");
        break;
      }
    }
    return request.json(Map.of("entries", sent));
  }

  private static boolean anyHas(List<Map<String, Object>> entries, String field) {
    return entries.stream().anyMatch(entry -> entry.containsKey(field));
  }

  /** One call of add(). The loop sets its position in the batch before it completes `sent`. */
  private final class Add {
    private final Map<String, Object> entry;
    private final long deadline = transport.deadline();
    private final CompletableFuture<Batch> sent = transport.promise(Failure::closed);
    private int position;

    Add(Map<String, Object> entry) {
      this.entry = entry;
    }
  }

  /** Collects the adds for one target while its latest request is in flight. */
  private final class Lane {
    private final Target target;
    private final List<Add> waiting = new ArrayList<>();
    private final Loop.Timer overdue = transport.loop().timer(this::flush);
    private Batch latest;

    Lane(Target target) {
      this.target = target;
    }

    void offer(Add add) {
      waiting.add(add);
      // Without a session, the node may be too old for a batch with several trace contexts.
      if (latest == null || waiting.size() == MAX_BATCH_ENTRIES || !transport.sessions().isOpen()) {
        flush();
      } else if (waiting.size() == 1) {
        overdue.setIn(maxWait);
      }
    }

    private void flush() {
      overdue.cancel();
      var entries = waiting.stream().map(add -> add.entry).toList();
      long earliestDeadline = waiting.get(0).deadline;
      var response = send(target.queue(), entries, earliestDeadline, entries.size() > 1);
      var batch = new Batch(entries.size(), response, response.thenApply(Producer::idsIn));
      for (int i = 0; i < waiting.size(); i++) {
        waiting.get(i).position = i;
        waiting.get(i).sent.complete(batch);
      }
      waiting.clear();
      latest = batch;
      response.whenComplete((value, error) -> transport.loop().post(() -> onFinished(batch)));
    }

    private void onFinished(Batch batch) {
      if (batch == latest && waiting.isEmpty()) {
        lanes.remove(target);
      } else if (batch == latest) {
        flush();
      }
    }
  }
}
