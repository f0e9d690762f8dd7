package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.eventually;

import coterie.internal.Json;
import java.io.IOException;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A scripted node with sessions. It responds to opens, renewals, polls and closes by itself. The
 * test sees every other request once, so the retries of a loaded machine do not disturb its script.
 */
final class SessionMock implements AutoCloseable {
  final Mock node = new Mock();
  final BlockingQueue<Call> calls = new LinkedBlockingQueue<>();
  final BlockingQueue<Mock.Asked> closes = new LinkedBlockingQueue<>();
  final BlockingQueue<Mock.Asked> heldRenewals = new LinkedBlockingQueue<>();
  final Set<String> ended = ConcurrentHashMap.newKeySet();
  final AtomicInteger opens = new AtomicInteger();
  volatile boolean supported = true;
  volatile boolean available = true;
  volatile boolean active = true;
  volatile boolean refusesCloses;
  volatile boolean holdsRenewals;
  volatile int validMs = 600_000;
  volatile int window = 64;
  private final Map<String, Call> seen = new HashMap<>();
  private final List<String> work = new CopyOnWriteArrayList<>();
  private final Future<?> server;
  private volatile String state = "'index':1,'active':true";
  private volatile long clientIndex;

  interface Reply {
    void to(Mock.Asked attempt) throws IOException;
  }

  /** A request and its retries. */
  static final class Call {
    final List<Mock.Asked> attempts = new CopyOnWriteArrayList<>();
    private Reply reply;

    Mock.Asked first() {
      return attempts.get(0);
    }

    String sequence() {
      return first().header("Coterie-Sequence");
    }

    String session() {
      return first().header("Coterie-Session");
    }

    void commit(int index, String json) {
      reply(attempt -> attempt.raw("HTTP/1.1 200 OK\r\nCoterie-Index: " + index
          + "\r\nContent-Length: " + json.length() + "\r\n\r\n" + json));
    }

    /** Sets the response to the pending attempt and to all later ones. */
    synchronized void reply(Reply next) {
      if (reply == null) {
        send(next, attempts.get(attempts.size() - 1));
      }
      reply = next;
    }

    /** Gives this response until the client has shown that it retries after it. */
    void expectRetryAfter(Reply next) throws Exception {
      reply(next);
      int before = attempts.size();
      eventually(() -> attempts.size() > before + 1);
    }

    private synchronized void add(Mock.Asked attempt) {
      attempts.add(attempt);
      if (reply != null) {
        send(reply, attempt);
      }
    }
  }

  SessionMock() throws IOException {
    server = beside(() -> {
      while (true) {
        send(this::serve, node.asked.take());
      }
    });
  }

  /** Ignores that the client may have given the attempt up. */
  static void send(Reply reply, Mock.Asked attempt) {
    try {
      reply.to(attempt);
    } catch (IOException e) {
      return;
    }
  }

  Coterie.Builder builder() {
    return Coterie.builder().addresses(node.path.toString()).timeout(LONG);
  }

  /** Returns the next request, whose first line must start with this text after the method. */
  Call expect(String method, String path) throws InterruptedException {
    var call = Kit.next(calls);
    if (!call.first().head().startsWith(method + " /v1/" + path)) {
      throw new AssertionError(call.first().head() + " instead of " + method + " " + path);
    }
    return call;
  }

  void setState(int index, String fields) {
    state = "'index':" + index + ",'active':true," + fields;
  }

  /** Sets the state, and waits until a poll shows that the client has processed it. */
  void awaitState(int index, String fields) throws Exception {
    setState(index, fields);
    eventually(() -> clientIndex == index);
  }

  /** Delivers entries of the queue q, whose messages are their tickets. */
  void deliver(String... tickets) {
    work.addAll(List.of(tickets));
  }

  @Override
  public void close() throws IOException {
    server.cancel(true);
    node.close();
  }

  private void serve(Mock.Asked asked) throws IOException {
    var path = asked.head().split("[ ?]")[1];
    var handle = asked.header("Coterie-Session");
    if (path.equals("/v1/sessions")) {
      open(asked);
    } else if (path.equals("/v1/session/close")) {
      closes.add(asked);
      if (refusesCloses) {
        asked.refuse(503, "no_quorum", "safe", "");
      } else {
        asked.answer("{}");
      }
    } else if (ended.contains(handle)) {
      asked.refuse(410, "session_ended", "no", "");
    } else if (path.equals("/v1/session/renew") && holdsRenewals) {
      heldRenewals.add(asked);
    } else if (path.equals("/v1/session/renew")) {
      asked.answer("{'node_active':true,'valid_ms':" + validMs + "," + state + "}");
    } else if (path.equals("/v1/session/poll")) {
      poll(asked);
    } else {
      var key = handle + asked.header("Coterie-Sequence").split(" ")[0]
          + asked.head().split(" ")[1].replaceAll("[?&]timeout_ms=\\d+", "");
      var call = seen.computeIfAbsent(key, any -> new Call());
      call.add(asked);
      if (call.attempts.size() == 1) {
        calls.add(call);
      }
    }
  }

  private void open(Mock.Asked asked) throws IOException {
    opens.incrementAndGet();
    work.clear();
    if (!available) {
      asked.refuse(503, "no_quorum", "safe", "");
    } else if (supported) {
      asked.answer("{'id':1,'handle':'" + asked.json().text("key") + "','ttl_ms':600,'active':"
          + active + ",'valid_ms':" + validMs + ",'window':" + window + "}");
    } else {
      asked.refuse(404, "not_found", "no", "");
    }
  }

  private void poll(Mock.Asked asked) {
    var body = asked.json();
    clientIndex = body.number("after");
    var tickets = List.copyOf(work);
    var fresh = tickets.stream().filter(ticket -> !body.list("known").contains(ticket))
        .map(ticket -> Map.of("ticket", ticket,
            "entry", Map.of("queue", "q", "message", ticket, "created", Instant.EPOCH))).toList();
    var response = "{'node_active':true,'tickets':" + Json.write(tickets) + ",'work':"
        + Json.write(fresh) + "," + state + "}";
    CompletableFuture.delayedExecutor(body.number("wait_ms"), TimeUnit.MILLISECONDS)
        .execute(() -> send(attempt -> attempt.answer(response), asked));
  }
}
