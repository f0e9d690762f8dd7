package coterie;

import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.compat.NotBefore;
import coterie.internal.compat.OlderNodes;
import coterie.internal.session.Sessions;
import coterie.internal.session.Write;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/**
 * Adds entries to queues. A lone add is sent at once, and the adds that arrive while it is in
 * flight form the next batch. A batch is atomic, so if it is refused, each caller retries its own
 * entry to get its own outcome.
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
  private final Sessions sessions;
  private final long maxWait;
  private final long shortestRetry;
  /** The lanes that have a request in flight. They belong to the loop. */
  private final Map<Target, Lane> lanes = new HashMap<>();

  /** The cluster forgets automatic keys early only if no entry of the batch has its own key. */
  private record Target(String queue, boolean hasOwnKeys) { }

  Producer(Transport transport, Sessions sessions) {
    this.transport = transport;
    this.sessions = sessions;
    // A recovery has aborted all adds, and may have lost a lane's next flush.
    transport.loop().onRecovery(lanes::clear);
    long quarter = Threads.nanos(transport.timeout()) / 4;
    maxWait = Math.min(MAX_WAIT.toNanos(), quarter);
    shortestRetry = Math.min(Write.SHORTEST_ATTEMPT, quarter);
  }

  /** Adds the entries in a request of their own. */
  Promise<Response> addAll(String queue, List<QueueItem> items) {
    var entries = items.stream().map(QueueItem::members).toList();
    return send(queue, entries, transport.deadline(), false);
  }

  /** Adds the entry, possibly together with those of other calls, and returns its future id. */
  Promise<Long> add(String queue, QueueItem item) {
    var entry = item.members();
    if (item.length() > MAX_BATCHED_LENGTH) {
      var response = send(queue, List.of(entry), transport.deadline(), false);
      var add = new Add(queue, entry, transport.loop().promiseAfter(response));
      add.follow(response, 0, false);
      return add.id;
    }
    // This rejects an entry that the loop could not encode.
    Request.utf8(Json.write(List.of(queue, entry)));
    var add = new Add(queue, entry, transport.loop().promise());
    var target = new Target(queue, entry.containsKey("key"));
    transport.loop().post(() -> lanes.computeIfAbsent(target, Lane::new).offer(add));
    return add.id;
  }

  private Promise<Response> send(String queue, List<Map<String, Object>> entries, long deadline,
      boolean isShared) {
    return NotBefore.send(transport.loop(), transport.fallbacks(), entries,
        sent -> sessions.send(request(queue, sent).divisible(isShared)
            .within(Duration.ofNanos(deadline - System.nanoTime()))));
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
    if (anyHas(sent, "attempts")) {
      request.requiring("'attempts' on a queue entry", OlderNodes.INSTANCES_VERSION);
    }
    return request.json(Map.of("entries", sent));
  }

  static boolean anyHas(List<? extends Map<String, ?>> entries, String field) {
    return entries.stream().anyMatch(entry -> entry.containsKey(field));
  }

  /** One call of add(). */
  private final class Add {
    private final String queue;
    private final Map<String, Object> entry;
    private final long deadline = transport.deadline();
    private final Promise<Long> id;

    Add(String queue, Map<String, Object> entry, Promise<Long> id) {
      this.queue = queue;
      this.entry = entry;
      this.id = id;
    }

    /** Takes the outcome from the request that has the entry at this position. */
    void follow(Promise<Response> request, int position, boolean isShared) {
      id.follow(request, (response, error) -> {
        if (error == null) {
          id.complete((Long) response.json().list("ids").get(position));
        } else if (!isShared || error.is("indeterminate")) {
          // A batch has already been resent for as long as that could not add a duplicate.
          id.fail(error);
        } else if (!id.isDone()) {
          retryAlone(error);
        }
      });
      if (isShared) {
        // The batch continues for its other callers.
        id.onAbort(why -> Problem.indeterminate(this, why));
      }
    }

    private void retryAlone(Problem batchError) {
      if (deadline - System.nanoTime() >= shortestRetry) {
        follow(send(queue, List.of(entry), deadline, false), 0, false);
      } else {
        id.fail(ENTRY_ERRORS.contains(batchError.code()) ? Failure.timedOut(toString()).error()
            : batchError);
      }
    }

    @Override
    public String toString() {
      return "adding an entry to the queue '" + queue + "'";
    }
  }

  /** Collects the adds for one target while its latest request is in flight. */
  private final class Lane {
    private final Target target;
    private final List<Add> waiting = new ArrayList<>();
    private final Loop.Timer overdue = transport.loop().timer(this::flush);
    private Promise<Response> latest;

    Lane(Target target) {
      this.target = target;
    }

    void offer(Add add) {
      waiting.add(add);
      // Without a session, the node may be too old for a batch with several trace contexts.
      if (latest == null || waiting.size() == MAX_BATCH_ENTRIES || !sessions.isOpen()) {
        flush();
      } else if (waiting.size() == 1) {
        overdue.setIn(maxWait);
      }
    }

    private void flush() {
      overdue.cancel();
      var batch = waiting.stream().filter(add -> !add.id.isDone()).toList();
      waiting.clear();
      if (batch.isEmpty()) {
        lanes.remove(target, this);
        return;
      }
      long earliestDeadline = batch.get(0).deadline;
      var response = send(target.queue(), batch.stream().map(add -> add.entry).toList(),
          earliestDeadline, batch.size() > 1);
      for (int i = 0; i < batch.size(); i++) {
        batch.get(i).follow(response, i, batch.size() > 1);
      }
      latest = response;
      response.then((value, error) -> transport.loop().post(() -> {
        if (response == latest) {
          flush();
        }
      }));
    }
  }
}
