package coterie;

import coterie.internal.Json;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;

/**
 * A node that does what the test says. In its JSON an apostrophe stands for a quote. By default, it
 * lacks the routes for batches and for the shared cache poll.
 */
final class Mock implements AutoCloseable {
  private static int count;

  final Path path = Kit.FOLDER.resolve("mock" + ProcessHandle.current().pid() + "-" + ++count);
  final BlockingQueue<Asked> asked = new LinkedBlockingQueue<>();
  final AtomicInteger probes = new AtomicInteger();
  volatile boolean acceptsBatches;
  volatile boolean sharesCachePolls;
  /** If this is set, the node stops reading each large batch until a permit is available. */
  volatile Semaphore batchGate;
  private final ServerSocketChannel door = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
  private final List<SocketChannel> channels = new CopyOnWriteArrayList<>();

  record Asked(String head, String body, SocketChannel channel) {
    void raw(String text) throws IOException {
      channel.write(ByteBuffer.wrap(text.replace('\'', '"').getBytes(StandardCharsets.UTF_8)));
    }

    void answer(String json) throws IOException {
      raw("HTTP/1.1 200 OK\r\nContent-Length: " + json.length() + "\r\n\r\n" + json);
    }

    void refuse(int status, String code, String repeat, String more) throws IOException {
      refuse(status, code, repeat, more, "");
    }

    void refuse(int status, String code, String repeat, String more, String detail)
        throws IOException {
      var json = "{'code':'" + code + "','repeat':'" + repeat + "','detail':'" + detail + "'}";
      raw("HTTP/1.1 " + status + " Failed\r\nContent-Type: application/problem+json\r\n" + more
          + "Content-Length: " + json.length() + "\r\n\r\n" + json);
    }

    Asked stream(String... lines) throws IOException {
      raw("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
      return say(lines);
    }

    /** Each line in two chunks, as a proxy may pass it on. */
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

    /** Returns the items of a batch, with their fields as headers. */
    List<Asked> items() {
      var items = new ArrayList<Asked>();
      for (int at = 0; at < body.length();) {
        int begin = body.indexOf('\n', at) + 1;
        var line = body.substring(at, begin - 1);
        at = begin + Integer.parseInt(line.split("[ \t]")[2]);
        items.add(new Asked(line.replace("\t", "\r\n"), body.substring(begin, at), channel));
      }
      return items;
    }

    Json json() {
      return Json.parse(body.getBytes(StandardCharsets.ISO_8859_1));
    }

    String key() {
      return head.lines().filter(line -> line.startsWith("Idempotency-Key")).findAny().get();
    }
  }

  Mock() throws IOException {
    door.bind(UnixDomainSocketAddress.of(path));
    Kit.beside(() -> {
      while (true) {
        var channel = door.accept();
        channels.add(channel);
        Kit.beside(() -> serve(channel));
      }
    });
  }

  Coterie connect() {
    return Coterie.builder().addresses(path.toString()).sessions(false).connect();
  }

  /** Returns how many connections the node has ever accepted. */
  int connections() {
    return channels.size();
  }

  Asked next() throws InterruptedException {
    return Kit.next(asked);
  }

  @Override
  public void close() throws IOException {
    door.close();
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
    channel.close();
    return null;
  }

  private void route(Asked request) throws IOException {
    boolean isProbe = request.isBatch() && request.body().isEmpty();
    if (request.isBatch() && !acceptsBatches
        || request.head().startsWith("POST /v1/leases/caches ") && !sharesCachePolls) {
      request.refuse(404, "not_found", "no", "", "there is no such route");
    } else if (isProbe) {
      request.answer("");
    } else {
      asked.add(request);
    }
    probes.addAndGet(isProbe ? 1 : 0);
  }
}
