package coterie;

import static org.junit.jupiter.api.Assertions.assertTrue;

import coterie.internal.Json;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;

/**
 * A scripted node, in whose JSON an apostrophe stands for a quote. It serves the status and the
 * opens, renewals, polls and closes of sessions by itself, and passes other requests to the test.
 * It is for what a conformance driver cannot express: threads, interrupts, sockets, and calls that
 * only Java has. Behaviour that all clients share belongs in tests/conformance/protocol.
 */
final class Mock implements AutoCloseable {
  private static final String STATE =
      "{'index':1,'active':true,'node_active':true,'valid_ms':600000,'tickets':[],'work':[]}";
  private static int count;

  final Path path = Kit.FOLDER.resolve("mock" + ProcessHandle.current().pid() + "-" + ++count);
  /** Every attempt of every request. */
  final BlockingQueue<Asked> asked = new LinkedBlockingQueue<>();
  /** Each request once, so that the retries of a loaded machine do not disturb a script. */
  final BlockingQueue<Call> calls = new LinkedBlockingQueue<>();
  final AtomicInteger probes = new AtomicInteger();
  volatile boolean available = true;
  volatile boolean answersStatus = true;
  /** If this is set, the node accepts batches, but reads a large one only with a permit. */
  volatile Semaphore batchGate;
  private final ServerSocketChannel listener;
  private final List<SocketChannel> channels = new CopyOnWriteArrayList<>();
  private final Map<String, Call> seen = new ConcurrentHashMap<>();

  record Asked(String head, String body, SocketChannel channel) {
    void raw(String text) throws IOException {
      channel.write(ByteBuffer.wrap(text.replace('\'', '"').getBytes(StandardCharsets.UTF_8)));
    }

    void respond(int status, String headers, String content) throws IOException {
      raw("HTTP/1.1 " + status + " Scripted\r\n" + headers + "Content-Length: " + content.length()
          + "\r\n\r\n" + content);
    }

    void answer(String json) throws IOException {
      respond(200, "", json);
    }

    void refuse(int status, String code, String repeat, String detail) throws IOException {
      respond(status, "Content-Type: application/problem+json\r\n",
          "{'code':'" + code + "','repeat':'" + repeat + "','detail':'" + detail + "'}");
    }

    Asked stream(String... lines) throws IOException {
      raw("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
      return say(lines);
    }

    /** Sends each line in two chunks, as a proxy may do. */
    Asked say(String... lines) throws IOException {
      for (var line : lines) {
        raw("1\r\n{\r\n" + Integer.toHexString(line.length() + 2) + "\r\n" + line + "}\n\r\n");
      }
      return this;
    }

    void cut() throws IOException {
      channel.close();
    }

    String header(String name) {
      return head.lines().filter(line -> line.startsWith(name + ": "))
          .map(line -> line.substring(name.length() + 2)).findAny().orElse("");
    }

    /** Returns a query parameter, or an empty string. */
    String option(String name) {
      var found = Pattern.compile("[?&]" + name + "=([^& ]*)").matcher(head.split("\r")[0]);
      return found.find() ? found.group(1) : "";
    }

    boolean isBatch() {
      return head.startsWith("POST /v1/batch ");
    }

    Json json() {
      return Json.parse(body.getBytes(StandardCharsets.ISO_8859_1));
    }
  }

  interface Reply {
    void to(Asked attempt) throws IOException;
  }

  /** A request and its retries. */
  static final class Call {
    private final List<Asked> attempts = new CopyOnWriteArrayList<>();
    private Reply reply;

    Asked first() {
      return attempts.get(0);
    }

    void commit(int index, String json) {
      reply(attempt -> attempt.respond(200, "Coterie-Index: " + index + "\r\n", json));
    }

    /** Sets the response to the pending attempt and to all later ones. */
    synchronized void reply(Reply next) {
      reply = next;
      send(next, attempts.get(attempts.size() - 1));
    }

    /** Returns whether this is the first attempt. */
    private synchronized boolean add(Asked attempt) {
      attempts.add(attempt);
      if (reply != null) {
        send(reply, attempt);
      }
      return attempts.size() == 1;
    }
  }

  Mock() {
    try {
      listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX)
          .bind(UnixDomainSocketAddress.of(path));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    Kit.beside(() -> {
      while (true) {
        var channel = listener.accept();
        channels.add(channel);
        // close() can miss a connection that is accepted just then, so its thread closes it too.
        Kit.beside(() -> {
          try (channel) {
            return serve(channel);
          }
        });
      }
    });
  }

  /** Sends a response, and ignores that the client may have abandoned the attempt. */
  static void send(Reply reply, Asked attempt) {
    try {
      reply.to(attempt);
    } catch (IOException e) {
      return;
    }
  }

  Coterie.Builder builder() {
    return Coterie.builder().addresses(path.toString()).timeout(Kit.LONG).sessionTtl(Kit.LONG);
  }

  /** Returns how many connections the node has ever accepted. */
  int connections() {
    return channels.size();
  }

  Asked next() throws InterruptedException {
    return Kit.next(asked);
  }

  /** Returns the next request, which must have this method and this start of its path. */
  Call expect(String method, String start) throws InterruptedException {
    var call = Kit.next(calls);
    assertTrue(call.first().head().startsWith(method + " /v1/" + start), call.first().head());
    return call;
  }

  @Override
  public void close() throws IOException {
    listener.close();
    for (var channel : channels) {
      channel.close();
    }
  }

  private Void serve(SocketChannel channel) throws IOException {
    var text = new StringBuilder();
    var bytes = ByteBuffer.allocate(4096);
    while (channel.read(bytes.clear()) > 0) {
      text.append(StandardCharsets.ISO_8859_1.decode(bytes.flip()));
      if (batchGate != null && text.length() >= bytes.capacity()
          && text.indexOf("POST /v1/batch ") == 0) {
        batchGate.acquireUninterruptibly();
        batchGate.release();
      }
      int end = text.indexOf("\r\n\r\n") + 4;
      var length = Pattern.compile("Content-Length: (\\d+)").matcher(text);
      if (end > 3 && text.length() >= end + (length.find() ? Long.parseLong(length.group(1)) : 0)) {
        route(new Asked(text.substring(0, end), text.substring(end), channel));
        text.setLength(0);
      }
    }
    return null;
  }

  private void route(Asked request) throws IOException {
    var target = request.head().split(" ")[1];
    var route = target.split("\\?")[0];
    if (request.isBatch() && batchGate == null) {
      request.respond(403, "", "a proxy refuses batches");
    } else if (request.isBatch() && request.body().isEmpty()) {
      request.answer("");
      probes.incrementAndGet();
    } else if (route.equals("/v1/status") && answersStatus) {
      request.answer("{'node':'n','state':'active','quorum':true}");
    } else if (route.equals("/v1/sessions") && !available) {
      request.refuse(503, "no_quorum", "safe", "");
    } else if (route.equals("/v1/sessions")) {
      request.answer("{'id':1,'handle':'" + request.json().text("key") + "','ttl_ms':600,"
          + "'active':true,'valid_ms':600000,'window':64}");
    } else if (route.equals("/v1/session/close")) {
      request.answer("{}");
    } else if (route.equals("/v1/session/renew")) {
      request.answer(STATE);
    } else if (route.equals("/v1/session/poll")) {
      CompletableFuture.delayedExecutor(request.json().number("wait_ms"), TimeUnit.MILLISECONDS)
          .execute(() -> send(poll -> poll.answer(STATE), request));
    } else {
      var key = request.header("Coterie-Session") + request.header("Coterie-Sequence").split(" ")[0]
          + target.replaceAll("[?&]timeout_ms=\\d+", "");
      var call = seen.computeIfAbsent(key, any -> new Call());
      if (call.add(request)) {
        calls.add(call);
      }
      asked.add(request);
    }
  }
}
