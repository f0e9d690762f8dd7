package coterie.internal.transport;

import coterie.internal.Loop;
import java.io.IOException;
import java.net.ProtocolException;
import java.net.SocketAddress;
import java.nio.ByteBuffer;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** One HTTP request on a pooled or new connection. It runs on the loop. */
final class Exchange implements Link.User {
  private final Transport transport;
  private final Address node;
  private final Request request;
  private final Listener listener;
  private final ResponseParser parser;
  private final Loop.Timer timer;
  private final Loop.Timer connectTimer;
  private long silence;
  private long connectTimeout = Long.MAX_VALUE;
  private long connectDue;
  /** The remaining addresses of the node's host, and the error of its first address. */
  private Iterator<SocketAddress> untried;
  private IOException connectError;
  private Link link;
  private long activeAt = System.nanoTime();
  private boolean wasSent;
  private boolean reused;
  private boolean heard;
  private boolean paused;
  private boolean over;

  /** Receives one outcome, unless the exchange is closed or ignored before. */
  interface Listener {
    /** Receives a complete response with any status. The exchange is closed by then. */
    void onResponse(Response response);

    /** Receives a failure. The listener has to close the exchange. */
    void onFailure(Failure failure);
  }

  /**
   * Starts the request, which fails after `silence` nanoseconds without a byte sent or received.
   * The body of a response with status 200 goes to the sink, unless that is null.
   */
  Exchange(Transport transport, Address node, Request request, long silence,
      ResponseParser.Sink sink, Listener listener) {
    this.transport = transport;
    this.node = node;
    this.request = request;
    this.silence = silence;
    this.listener = listener;
    parser = new ResponseParser(sink);
    timer = transport.loop().timer(this::onTime);
    connectTimer = transport.loop().timer(this::onConnectTime);
    timer.setIn(silence);
    transport.loop().postUrgent(this::begin);
  }

  /** Limits the nanoseconds for connecting, including the TLS handshake. */
  Exchange connectWithin(long nanos) {
    connectTimeout = nanos;
    return this;
  }

  /** Changes the limit for silence. It takes effect when the previous limit would have. */
  void allowSilence(long nanos) {
    silence = nanos;
  }

  void pause(boolean is) {
    if (!over && link != null && paused != is) {
      paused = is;
      onProgress();
      link.pause(is);
    }
  }

  /** The listener is not called any more, and the socket stays open until close(). */
  void ignore() {
    over = true;
    timer.cancel();
    connectTimer.cancel();
  }

  void close() {
    ignore();
    if (link != null) {
      wasSent = link.hasSentAll();
      link.close();
      link = null;
    }
  }

  boolean isOver() {
    return over;
  }

  /** Returns the status of the response, or 0 before it has arrived. */
  int status() {
    return parser.status();
  }

  /** Returns whether the node may have received the whole request. */
  boolean wasSent() {
    return link == null ? wasSent : link.hasSentAll();
  }

  boolean hasHeard() {
    return heard;
  }

  /** Returns a System.nanoTime() that is not later than the time at which the first byte left. */
  long sentAt() {
    return link.sentAt();
  }

  /** Returns the System.nanoTime() of the start, or of the latest byte sent or received. */
  long activeAt() {
    return activeAt;
  }

  /** Returns the error for a timeout after this many nanoseconds. */
  IOException timeoutError(long nanos) {
    if (link == null || !link.hasConnected()) {
      return new IOException("the connection attempt timed out");
    }
    if (node.tls() && !link.hasSentAny()) {
      return new IOException("the TLS handshake timed out");
    }
    return new IOException(heard ? "the node stopped responding"
        : "the node did not respond within " + TimeUnit.NANOSECONDS.toMillis(nanos) + " ms");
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
        transport.loop().postUrgent(() -> connect(to));
      } catch (IOException e) {
        transport.loop().postUrgent(() -> onBroken(e));
      }
    });
  }

  private void connect(List<SocketAddress> addresses) {
    connectDue = System.nanoTime() + Math.min(connectTimeout, silence);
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
      transport.loop().postUrgent(this::connectToNext);
    } else {
      onBroken(connectError);
    }
  }

  private void onConnectTime() {
    if (link.hasConnected() && connectDue - System.nanoTime() > 0) {
      connectTimer.setAt(connectDue);
    } else if (!link.hasSentAny()) {
      link.fail(timeoutError(silence));
    }
  }

  private void send() {
    link.giveTo(this);
    link.send(request.encode(node, transport.options().token()));
  }

  private void onTime() {
    if (paused) {
      timer.setIn(silence);
    } else if (activeAt + silence - System.nanoTime() > 0) {
      timer.setAt(activeAt + silence);
    } else {
      reused = false;
      if (link != null) {
        link.fail(timeoutError(silence));
      } else {
        onBroken(timeoutError(silence));
      }
    }
  }

  @Override
  public void onProgress() {
    activeAt = System.nanoTime();
  }

  @Override
  public void onBytes(ByteBuffer bytes) throws IOException {
    heard = true;
    if (parser.take(bytes)) {
      finish(parser.takeResponse(), parser.keepsAlive() && !bytes.hasRemaining());
    }
  }

  @Override
  public void onEnd() throws IOException {
    if (parser.endsWithClose()) {
      finish(parser.takeResponse(), false);
    }
  }

  private void finish(Response response, boolean reusable) {
    if (over) {
      return;
    }
    if (reusable && link.hasSentAll() && link.isUsable()) {
      wasSent = true;
      transport.pool().put(node, link);
      link = null;
    }
    close();
    listener.onResponse(response);
  }

  @Override
  public void onBroken(IOException why) {
    if (over) {
      return;
    }
    if (link != null && !link.hasConnected()) {
      link.close();
      link = null;
      onConnectFailed(why);
    } else if (reused && !heard && !wasSent()) {
      link.close();
      link = null;
      transport.loop().postUrgent(this::begin);
    } else {
      ignore();
      // A proxy may reset the connection before its refusal of a large body is complete.
      boolean hasStatus =
          parser.status() == 413 || why instanceof ProtocolException && parser.status() != 0;
      listener.onFailure(hasStatus
          ? Failure.foreign(node, parser.status(), why.getMessage(), 0)
          : Failure.ofCut(node, why, wasSent()));
    }
  }
}
