package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.session.Sessions;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/**
 * Adds entries to queues. Each queue has one request in flight, which keeps the order of the calls,
 * and the calls that arrive meanwhile form the next batch. A batch is atomic, so a failed one is
 * halved until each error belongs to one call.
 */
final class Producer {
  /** Only a single call can exceed these limits. */
  static final int MAX_BATCH_ENTRIES = 1000;
  static final int MAX_BATCH_BYTES = 256 << 10;
  /** The cluster forgets automatic keys early only if their request has no other keys. */
  private static final int MAX_MIXED_ENTRIES = 16;
  /** A shorter message costs the same in JSON. */
  private static final int MIN_PLAIN_LENGTH = 1024;
  /** A string that both a header and a query can carry. */
  private static final Pattern HEAD_VALUE =
      Pattern.compile("(?!\\p{Z})[^\\p{Cc}\\p{Cs}]{1,200}(?<!\\p{Z})");
  /** The errors that are true of every call in a batch. */
  private static final Set<String> OUTAGES = Set.of("unreachable", "no_quorum");

  private final Transport transport;
  private final Sessions sessions;
  /** The queues that have a request in flight. They belong to the loop. */
  private final Map<String, Line> lines = new HashMap<>();

  Producer(Transport transport, Sessions sessions) {
    this.transport = transport;
    this.sessions = sessions;
    // A recovery has aborted all adds, and may have lost a queue's next step.
    transport.loop().onRecovery(lines::clear);
  }

  /** Adds the entries atomically, possibly with those of other calls, and returns their ids. */
  Promise<List<Long>> add(String queue, List<QueueItem> items) {
    var add = new Add(queue, items.stream().map(QueueItem::members).toList());
    transport.loop().post(() -> lines.computeIfAbsent(queue, Line::new).offer(add));
    return add.ids;
  }

  /** Returns an atomic add, in which an entry without a key has the key KEY/POSITION. */
  static Request request(String queue, List<Map<String, Object>> entries) {
    var key = UUID.randomUUID().toString();
    var request = entries.size() == 1 && suitsPlainBody(entries.get(0))
        ? plainRequest(queue, entries.get(0), key + "/0")
        : new Request("POST", "queue-batches", queue).key(key).json(Map.of("entries", entries));
    return request.exactlyOnce().automaticKey(!anyHasKey(entries));
  }

  /**
   * Returns whether the message should be the body of a request, which spares the node its JSON.
   * The other fields then travel in the request's head, which must not change their meaning.
   */
  private static boolean suitsPlainBody(Map<String, Object> entry) {
    if (entry.containsKey("traceparent")) {
      return false;  // A proxy that traces requests replaces that header.
    }
    var message = entry.get("message");
    int length = message instanceof Json.Hex hex ? hex.bytes().length
        : message instanceof String text ? text.length() : 0;
    return length >= MIN_PLAIN_LENGTH && optionsOf(entry).values().stream().allMatch(value ->
        value instanceof String text ? HEAD_VALUE.matcher(text).matches() : value != null);
  }

  private static Request plainRequest(String queue, Map<String, Object> entry, String defaultKey) {
    var request = new Request("POST", "queues", queue);
    var options = optionsOf(entry);
    request.key((String) Objects.requireNonNullElse(options.remove("key"), defaultKey));
    options.forEach(request::option);
    var message = entry.get("message");
    return request.body(
        message instanceof Json.Hex hex ? hex.bytes() : Request.utf8((String) message));
  }

  private static Map<String, Object> optionsOf(Map<String, Object> entry) {
    var options = new HashMap<>(entry);
    options.remove("message");
    return options;
  }

  /** Returns the entry's bytes in a batch. It rejects an entry that the loop could not encode. */
  private static long sizeOf(Map<String, Object> entry) {
    return entry.get("message") instanceof Json.Hex hex
        ? "\"message\":\"\",".length() + 2L * hex.bytes().length + sizeOf(optionsOf(entry))
        : Request.utf8(Json.write(entry)).length + 1;
  }

  private static boolean anyHasKey(List<Map<String, Object>> entries) {
    return entries.stream().anyMatch(entry -> entry.containsKey("key"));
  }

  /** One call. */
  private final class Add {
    private final String queue;
    private final List<Map<String, Object>> entries;
    private final long bytes;
    private final boolean hasOwnKeys;
    private final long deadline = transport.deadline();
    private final Promise<List<Long>> ids;
    /** The outage that has failed a batch with this call, or null. */
    private Problem outage;

    Add(String queue, List<Map<String, Object>> entries) {
      this.queue = queue;
      this.entries = entries;
      bytes = Request.utf8(queue).length + entries.stream().mapToLong(Producer::sizeOf).sum();
      hasOwnKeys = anyHasKey(entries);
      ids = transport.loop().promise();
    }

    /** Takes the outcome from the request that has the entries at this position. */
    void follow(Promise<Response> request, int position, boolean isShared) {
      ids.follow(request, (response, error) -> {
        if (error == null) {
          ids.complete(response.json().list("ids").subList(position, position + entries.size())
              .stream().map(Long.class::cast).toList());
        } else if (!isShared || error.is("indeterminate") || error.is("internal_error")) {
          // A batch has already been resent for as long as that could not add a duplicate.
          ids.fail(error);
        } else {
          outage = OUTAGES.contains(error.code()) ? error : outage;
          ids.onAbort(UnaryOperator.identity());
        }
      });
    }

    @Override
    public String toString() {
      return "adding to the queue '" + queue + "'";
    }
  }

  /** The calls for one queue. They need no timers, because earlier calls time out first. */
  private final class Line {
    private final String queue;
    private final Deque<Add> waiting = new ArrayDeque<>();
    private int maxCalls = MAX_BATCH_ENTRIES;
    private boolean started;
    /** The temporary limit, such as a full queue, that has failed the latest request, or null. */
    private Problem limit;

    Line(String queue) {
      this.queue = queue;
    }

    void offer(Add add) {
      waiting.add(add);
      if (!started) {
        started = true;
        sendNext();
      }
    }

    private void sendNext() {
      var batch = takeBatch();
      if (batch.isEmpty()) {
        lines.remove(queue, this);
        return;
      }
      boolean isShared = batch.size() > 1;
      long deadline = batch.peek().deadline;
      var entries = batch.stream().flatMap(add -> add.entries.stream()).toList();
      var call = sessions.send(request(queue, entries).divisible(isShared)
          .within(Duration.ofNanos(deadline - System.nanoTime())));
      var callers = new AtomicInteger(batch.size());
      int position = 0;
      for (var add : batch) {
        add.follow(call, position, isShared);
        position += add.entries.size();
        // The request continues until its last caller has left.
        add.ids.onAbort(why -> {
          if (callers.decrementAndGet() == 0) {
            call.abort(why);
          }
          return Problem.indeterminate(add, why);
        });
      }
      call.then((response, error) -> transport.loop().post(() -> {
        limit = error != null && error.is("limit") && error.document().has("retry_after") ? error
            : null;
        maxCalls = error == null ? Math.min(2 * maxCalls, MAX_BATCH_ENTRIES)
            : isShared ? batch.size() / 2 : maxCalls;
        // The calls without an outcome are next.
        batch.descendingIterator().forEachRemaining(waiting::addFirst);
        sendNext();
      }));
    }

    private Deque<Add> takeBatch() {
      var batch = new ArrayDeque<Add>();
      long now = System.nanoTime();
      long bytes = 0;
      int count = 0;
      boolean isMixed = false;
      for (; !waiting.isEmpty() && batch.size() < maxCalls; waiting.remove()) {
        var add = waiting.peek();
        if (!add.ids.isDone() && add.deadline - now < transport.shortestAttempt()) {
          add.ids.fail(limit != null ? limit
              : add.outage != null ? add.outage : Failure.timedOut(add.toString()).error());
        }
        if (add.ids.isDone()) {
          continue;
        }
        bytes += add.bytes;
        count += add.entries.size();
        var first = batch.peek();
        isMixed |= first != null && add.hasOwnKeys != first.hasOwnKeys;
        // A batch ends at its first deadline, which must leave each call half of its time.
        if (first != null && (bytes > MAX_BATCH_BYTES
            || count > (isMixed ? MAX_MIXED_ENTRIES : MAX_BATCH_ENTRIES)
            || add.deadline - first.deadline > first.deadline - now)) {
          break;
        }
        batch.add(add);
      }
      return batch;
    }
  }
}
