import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.net.URI;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiConsumer;

/**
 * The Redis side of the Java benchmark. Each thread writes commands to its own socket, which is
 * cheaper than any library. The queue is a stream, of which each thread is one consumer.
 */
final class RedisStore implements Driver.Store {
  private final List<SocketChannel> sockets = new ArrayList<>();
  private final List<BufferedReader> readers = new ArrayList<>();
  private final String prefix;
  private final int replicas;
  private final Object unlockScript;

  RedisStore(String address, String prefix, int threads, int replicas) throws IOException {
    this.prefix = prefix;
    this.replicas = replicas;
    for (int i = 0; i < threads; i++) {
      var socket = connect(address);
      sockets.add(socket);
      readers.add(new BufferedReader(
          new InputStreamReader(Channels.newInputStream(socket), StandardCharsets.ISO_8859_1)));
    }
    send(0, "XGROUP CREATE " + prefix + " workers 0 MKSTREAM");
    unlockScript = send(0, "SCRIPT LOAD \"return redis.call('get', KEYS[1]) == ARGV[1]"
        + " and redis.call('del', KEYS[1]) or 0\"").get(0);
  }

  @Override
  public String get(int thread) {
    return (String) send(thread, "GET " + prefix + thread).get(0);
  }

  @Override
  public void put(int thread) {
    write(thread, "SET " + prefix + thread + " " + Driver.VALUE);
  }

  @Override
  public void lockAndUnlock(int thread) {
    var keyAndOwner = prefix + "lock" + thread + " " + ThreadLocalRandom.current().nextLong();
    write(thread, "SET " + keyAndOwner + " NX PX 30000");
    var released = write(thread, "EVALSHA " + unlockScript + " 1 " + keyAndOwner);
    Driver.verify(released.equals("1"), "a lock was not held");
  }

  @Override
  public void add(int thread) {
    write(thread, addCommand());
  }

  @Override
  public void fill(int count) {
    write(0, Collections.nCopies(count, addCommand()).toArray(String[]::new));
  }

  /** Acknowledges an entry and takes the next in one round trip. */
  @Override
  public void work(int count, int threads, BiConsumer<Object, String> handler) throws Exception {
    Driver.inParallel(threads, thread -> {
      var take = "XREADGROUP GROUP workers c" + thread + " COUNT 1 STREAMS " + prefix + " >";
      for (var streams = write(thread, take); streams != null;) {
        var id = at(streams, 0, 1, 0, 0);
        handler.accept(id, (String) at(streams, 0, 1, 0, 1, 1));
        streams = write(thread, "XACK " + prefix + " workers " + id, "XDEL " + prefix + " " + id,
            take);
      }
    });
  }

  @Override
  public long backlog() {
    return Long.parseLong((String) send(0, "XLEN " + prefix).get(0));
  }

  @Override
  public void close() {
    send(0, "DEL " + prefix);
  }

  /** Connects to a URL, or to the path of a Unix socket. */
  private static SocketChannel connect(String address) throws IOException {
    if (!address.contains("://")) {
      return SocketChannel.open(UnixDomainSocketAddress.of(address));
    }
    var url = URI.create(address);
    return SocketChannel.open(new InetSocketAddress(url.getHost(), url.getPort()))
        .setOption(StandardSocketOptions.TCP_NODELAY, true);
  }

  private String addCommand() {
    return "XADD " + prefix + " * message " + Driver.VALUE;
  }

  /** Waits for the replicas in the same round trip, and returns the last command's reply. */
  private Object write(int thread, String... commands) {
    var all = new ArrayList<>(List.of(commands));
    if (replicas > 0) {
      all.add("WAIT " + replicas + " 0");
    }
    return send(thread, all.toArray(String[]::new)).get(commands.length - 1);
  }

  private List<Object> send(int thread, String... commands) {
    try {
      var text = String.join("\r\n", commands) + "\r\n";
      sockets.get(thread).write(ByteBuffer.wrap(text.getBytes(StandardCharsets.ISO_8859_1)));
      return read(readers.get(thread), commands.length);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Reads replies whose strings contain no line break. */
  private static List<Object> read(BufferedReader reader, int count) throws IOException {
    var replies = new ArrayList<>();
    while (replies.size() < count) {
      var line = reader.readLine();
      var rest = line.substring(1);
      replies.add(switch (line.charAt(0)) {
        case '-' -> throw new IOException(rest);
        case '$' -> rest.equals("-1") ? null : reader.readLine();
        case '*' -> rest.equals("-1") ? null : read(reader, Integer.parseInt(rest));
        default -> rest;
      });
    }
    return replies;
  }

  private static Object at(Object reply, int... path) {
    for (int index : path) {
      reply = ((List<?>) reply).get(index);
    }
    return reply;
  }
}
