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
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;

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

  private static Request request(String queue, List<Map<String, Object>> entries) {
    return new Request("POST", "queue-batches", queue).exactlyOnce()
        .key(UUID.randomUUID().toString()).automaticKey(!anyHasKey(entries))
        .json(Map.of("entries", entries));
  }

  private static boolean anyHasKey(List<Map<String, Object>> entries) {
    return entries.stream().anyMatch(entry -> entry.containsKey("key"));
  }

  /** One call. */
  private final class Add {
    private final String queue;
    private final List<Map<String, Object>> entries;
    private final int bytes;
    private final boolean hasOwnKeys;
    private final long deadline = transport.deadline();
    private final Promise<List<Long>> ids;
    /** The outage that has failed a batch with this call, or null. */
    private Problem outage;

    Add(String queue, List<Map<String, Object>> entries) {
      this.queue = queue;
      this.entries = entries;
      // This also rejects an entry that the loop could not encode.
      bytes = Request.utf8(Json.write(List.of(queue, entries))).length;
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
