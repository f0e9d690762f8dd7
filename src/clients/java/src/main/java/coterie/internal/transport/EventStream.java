package coterie.internal.transport;

import coterie.internal.Json;
import java.io.EOFException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** A request whose response is a stream of JSON lines, on a connection of its own. */
public final class EventStream {
  /** A stream that is silent for this long is dead. */
  public static final long SILENCE = TimeUnit.SECONDS.toNanos(15);
  /** The time for a response to begin if another node could be asked. A node may need 5 s. */
  public static final long PATIENCE = TimeUnit.SECONDS.toNanos(7);

  private final Transport transport;
  private final Address node;
  private final Request request;
  private final Receiver receiver;
  private final Exchange exchange;
  private Json endLine;
  private long base;
  private long baseAt;
  private boolean kept;

  /** The response has to begin within `timeout` nanoseconds. Only the loop may use this object. */
  EventStream(Transport transport, Address node, Request request, long timeout,
      long connectTimeout, Receiver receiver) {
    this.transport = transport;
    this.node = node;
    this.request = request;
    this.receiver = receiver;
    var reader = new Reader();
    exchange = new Exchange(transport, node, transport.identify(request), timeout, reader, reader)
        .connectWithin(connectTimeout);
  }

  public Address node() {
    return node;
  }

  /** From now on a failure leaves the socket open until close(), for closing frees what is held. */
  public void keep() {
    kept = true;
  }

  public void pause(boolean is) {
    exchange.pause(is);
  }

  /** The receiver is not called any more, and the socket stays open until close(). */
  public void ignore() {
    exchange.ignore();
  }

  public void close() {
    exchange.close();
  }

  /**
   * Until when the line that has just come is sure, on the clock of System.nanoTime(). The base is
   * the latest time at which the node can have read the request; clocks may drift by a thousandth.
   */
  public long sureUntil(Json line) {
    long sentAt = exchange.sentAt();
    long now = System.nanoTime();
    long at = TimeUnit.MILLISECONDS.toNanos(line.number("at_ms"));
    base = Math.min(base + (now - sentAt - baseAt) / 1000, now - sentAt - at);
    baseAt = now - sentAt;
    return sentAt + base + at + TimeUnit.MILLISECONDS.toNanos(line.number("valid_ms"));
  }

  /** Stops reading, and closes the socket unless it is kept. */
  void abandon() {
    if (kept) {
      ignore();
    } else {
      close();
    }
  }

  /** Returns whether the node has begun a successful response, even one without a line. */
  public boolean wasAdmitted() {
    return exchange.status() == 200;
  }

  private final class Reader implements ResponseParser.Sink, Exchange.Listener {
    private final Bytes line = new Bytes(Bytes.MAX_BODY);
    private boolean hasLines;

    @Override
    public void take(ByteBuffer bytes) throws ProtocolException {
      exchange.allowSilence(SILENCE);
      while (line.addLine(bytes)) {
        var text = line.take();
        if (!exchange.isOver() && endLine == null && (text.length > 1 || text.length == 1
            && text[0] > ' ')) {
          onLine(text);
        }
      }
    }

    @Override
    public void onResponse(Response response) {
      if (endLine != null) {
        end();
      } else if (response.status() == 200 && hasLines) {
        receiver.onFailure(
            Failure.ofCut(node, new EOFException("the stream closed unexpectedly"), true));
      } else {
        receiver.onFailure(Failure.ofStatus(node, response).forRequest(node, request));
      }
    }

    @Override
    public void onFailure(Failure failure) {
      if (endLine != null) {
        end();
      } else {
        abandon();
        receiver.onFailure(failure);
      }
    }

    private void onLine(byte[] text) throws ProtocolException {
      var event = new Response(200, Map.of(), text).json();
      Bytes.require(event != null && event.has("type"), "a line is not an event");
      hasLines = true;
      transport.onAnswer(node);
      if (!event.text("type").equals("end")) {
        receiver.onLine(event, text.length);
        return;
      }
      endLine = event;
      pause(false);
      // A hold's loss does not wait for the last chunk.
      if (event.has("error") && kept) {
        end();
      }
    }

    private void end() {
      close();
      if (endLine.has("error")) {
        receiver.onFailure(Failure.ofProblem(endLine.object("error")).asInterruption());
      } else {
        receiver.onAnswer(new Response(200, Map.of(), new byte[0]));
      }
    }
  }
}
