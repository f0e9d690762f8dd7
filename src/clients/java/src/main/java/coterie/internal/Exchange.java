package coterie.internal;

import java.io.EOFException;
import java.io.IOException;
import java.net.SocketAddress;
import java.nio.ByteBuffer;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** One request to one node, and its answer or stream. It lives on the loop. */
public final class Exchange implements Link.User {
  /** A stream that says nothing for so long is dead. */
  public static final long SILENCE = TimeUnit.SECONDS.toNanos(15);
  /** For an answer to begin, where another node could be asked: a node waits 5 s for a majority. */
  public static final long PATIENCE = TimeUnit.SECONDS.toNanos(7);

  private final Transport transport;
  private final Address node;
  private final Request request;
  private final Receiver receiver;
  private final boolean streams;
  private final long timeout;
  private final Loop.Timer timer;
  private final Loop.Timer connectTimer;
  private long connectTimeout = Long.MAX_VALUE;
  private long connectDue;
  /** The remaining addresses of the node's host, and the error of its first address. */
  private Iterator<SocketAddress> untried;
  private IOException connectError;
  private ResponseParser parser;
  private boolean sendsClientId;
  private Link link;
  private Json endLine;
  private long due;
  private long base;
  private long baseAt;
  private boolean reused;
  private boolean heard;
  private boolean paused;
  private boolean kept;
  private boolean over;

  /** Gets lines, and then one of the others, unless the exchange is closed before. */
  public interface Receiver {
    default void onLine(Json line, int length) { }

    /** The answer, or the end of a stream without an error. */
    void onAnswer(Response answer);

    void onFailure(Failure failure);
  }

  /** The answer has to begin within so many nanoseconds. */
  Exchange(Transport transport, Address node, Request request, boolean streams, long patience,
      Receiver receiver) {
    this.transport = transport;
    this.node = node;
    this.request = request;
    this.receiver = receiver;
    this.streams = streams;
    timeout = Math.max(0, patience);
    // A stream always tries, because it would otherwise stay anonymous on an upgraded node.
    sendsClientId = request.isIdentified() && transport.options().enabled()
        && (streams || transport.clientId().isAcceptedBy(node));
    parser = new ResponseParser(streams ? this::onLine : null);
    timer = transport.loop().timer(this::onTime);
    connectTimer = transport.loop().timer(this::onConnectTime);
    due = System.nanoTime() + patience;
    timer.setAt(due);
    transport.loop().post(this::begin);
  }

  /** Limits the nanoseconds for connecting, including the TLS handshake. */
  Exchange connectWithin(long nanos) {
    connectTimeout = nanos;
    return this;
  }

  public Address node() {
    return node;
  }

  /** From now on a cut leaves the socket open until close(), for closing frees what is held. */
  public void keep() {
    kept = true;
  }

  public void pause(boolean is) {
    if (!over && link != null && paused != is) {
      paused = is;
      due = System.nanoTime() + SILENCE;
      link.pause(is);
    }
  }

  /** The receiver hears no more, and the socket stays open until close(). */
  public void ignore() {
    over = true;
    timer.cancel();
    connectTimer.cancel();
  }

  public void close() {
    ignore();
    if (link != null) {
      link.close();
      link = null;
    }
  }

  /**
   * Until when the line that has just come is sure, on the clock of System.nanoTime(). The base is
   * the latest time at which the node can have read the request; clocks may drift by a thousandth.
   */
  public long sureUntil(Json line) {
    long now = System.nanoTime();
    long at = TimeUnit.MILLISECONDS.toNanos(line.number("at_ms"));
    base = Math.min(base + (now - link.sentAt() - baseAt) / 1000, now - link.sentAt() - at);
    baseAt = now - link.sentAt();
    return link.sentAt() + base + at + TimeUnit.MILLISECONDS.toNanos(line.number("valid_ms"));
  }

  /** Returns whether the node may have received the whole request. */
  boolean wasSent() {
    return link != null && link.hasSentAll();
  }

  private void begin() {
    if (over) {
      return;
    }
    link = transport.pool().take(node);
    reused = link != null;
    if (reused) {
      send();
      return;
    }
    transport.threads().execute(() -> {
      try {
        var to = node.resolve();
        transport.loop().post(() -> connect(to));
      } catch (IOException e) {
        transport.loop().post(() -> onBroken(e));
      }
    });
  }

  private void connect(List<SocketAddress> addresses) {
    long now = System.nanoTime();
    connectDue = now + Math.min(connectTimeout, due - now);
    untried = addresses.iterator();
    connectToNext();
  }

  private void connectToNext() {
    if (over) {
      return;
    }
    try {
      link = new Link(transport, node, untried.next());
      // An address that drops packets must leave time for the host's other addresses.
      connectTimer.setIn((connectDue - System.nanoTime()) / (untried.hasNext() ? 2 : 1));
      send();
    } catch (IOException e) {
      onConnectFailed(e);
    }
  }

  private void onConnectFailed(IOException why) {
    connectTimer.cancel();
    if (connectError == null) {
      connectError = why;
    }
    if (untried.hasNext() && connectDue - System.nanoTime() > 0) {
      transport.loop().post(this::connectToNext);
    } else {
      onBroken(connectError);
    }
  }

  private void onConnectTime() {
    if (link.hasConnected() && connectDue - System.nanoTime() > 0) {
      connectTimer.setAt(connectDue);
    } else if (!link.hasSentAny()) {
      link.fail(timeoutError());
    }
  }

  private IOException timeoutError() {
    if (link == null || !link.hasConnected()) {
      return new IOException("the connection attempt timed out");
    }
    if (node.tls() && !link.hasSentAny()) {
      return new IOException("the TLS handshake timed out");
    }
    return new IOException(heard ? "the node stopped responding"
        : "the node did not respond within " + TimeUnit.NANOSECONDS.toMillis(timeout) + " ms");
  }

  private void send() {
    link.giveTo(this);
    var sent = sendsClientId ? transport.clientId().addTo(request) : request;
    link.send(sent.encode(node, transport.token()));
  }

  private void onTime() {
    if (paused) {
      timer.setIn(SILENCE);
    } else if (due - System.nanoTime() > 0) {
      timer.setAt(due);
    } else {
      reused = false;
      var why = timeoutError();
      if (link != null) {
        link.fail(why);
      } else {
        onBroken(why);
      }
    }
  }

  @Override
  public void onBytes(ByteBuffer bytes) throws IOException {
    heard = true;
    if (parser.take(bytes)) {
      finish(parser.keepsAlive() && !bytes.hasRemaining());
    } else if (parser.isStream()) {
      due = System.nanoTime() + SILENCE;
      if (sendsClientId) {
        transport.clientId().onAccepted(node);
      }
    } else if (transport.options().enabled()) {
      // A node that is still sending a large response is not silent.
      due += bytes.position() * 10_000L;
    }
  }

  private void onLine(byte[] bytes) {
    if (over || endLine != null) {
      return;
    }
    var line = Json.parse(bytes);
    if (!line.text("type").equals("end")) {
      receiver.onLine(line, bytes.length);
      return;
    }
    endLine = line;
    pause(false);
    // A hold's loss does not wait for the last chunk.
    if (line.has("error") && kept) {
      finish(false);
    }
  }

  private void finish(boolean reusable) {
    if (over) {
      return;
    }
    var answer = parser.response();
    Failure failure = null;
    if (parser.isStream() && endLine == null) {
      failure = Failure.ofCut(node, new EOFException("the stream closed unexpectedly"), true);
    } else if (parser.isStream() && endLine.has("error")) {
      var problem = endLine.object("error");
      failure = Failure.ofProblem(problem,
          problem.has("retry_after") ? problem.number("retry_after") : 0).asInterruption();
    } else if (answer.status() >= 300) {
      failure = Failure.ofAnswer(node, answer)
          .forFeature(request.feature(), request.featureVersion());
    }
    if (reusable && link.hasSentAll() && link.isUsable()) {
      transport.pool().put(node, link);
      link = null;
    }
    close();
    if (sendsClientId && failure != null && transport.clientId().isRefusal(node, failure)) {
      restartWithoutClientId();
    } else if (failure == null) {
      receiver.onAnswer(answer);
    } else {
      receiver.onFailure(failure);
    }
  }

  private void restartWithoutClientId() {
    sendsClientId = false;
    over = false;
    heard = false;
    parser = new ResponseParser(streams ? this::onLine : null);
    timer.setAt(due);
    transport.loop().post(this::begin);
  }

  @Override
  public void onBroken(IOException why) {
    if (over) {
      return;
    }
    boolean hasLeft = wasSent();
    if (link != null && !link.hasConnected()) {
      link.close();
      link = null;
      onConnectFailed(why);
    } else if (endLine != null || why instanceof EOFException && parser.endsWithClose()) {
      finish(false);
    } else if (reused && !heard && !hasLeft) {
      link.close();
      link = null;
      transport.loop().post(this::begin);
    } else {
      ignore();
      if (!kept) {
        close();
      }
      receiver.onFailure(Failure.ofCut(node, why, hasLeft));
    }
  }
}
