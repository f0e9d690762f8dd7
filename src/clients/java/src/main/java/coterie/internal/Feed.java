package coterie.internal;

import coterie.CoterieException;
import java.util.concurrent.CompletableFuture;

/**
 * A stream that is opened again when it ends. Its first line has to come within the client's
 * timeout; after that it tries for ever, unless a node refuses it for good.
 */
public final class Feed implements Exchange.Receiver {
  private final Transport transport;
  private final Reader reader;
  private final Attempts attempts;
  private final Loop.Timer again;
  private final CompletableFuture<Void> started;
  private final long deadline;
  private Exchange exchange;
  private long openedAt;
  private boolean hasLines;
  private boolean stopped;

  /** It is called on the loop. */
  public interface Reader {
    Request request();

    void onLine(Exchange from, Json line, int length);

    /** The stream has ended. */
    void onDown();

    /** No other will follow. */
    void onFailed(CoterieException why);
  }

  /** With an address no other node is asked. */
  public Feed(Transport transport, Address only, Reader reader) {
    this.transport = transport;
    this.reader = reader;
    attempts = new Attempts(transport, only);
    again = transport.loop().timer(this::open);
    started = transport.promise(Failure::closed);
    deadline = System.nanoTime() + Threads.nanos(transport.timeout());
  }

  /** From any thread. The future is done with the first line. */
  public CompletableFuture<Void> start() {
    transport.loop().post(this::open);
    return started;
  }

  /** Starts a stream whose first line has no time limit. */
  public void startInBackground() {
    started.complete(null);
    start();
  }

  public void resume() {
    if (exchange != null) {
      exchange.pause(false);
    }
  }

  /** The stream that is open goes on, but no other follows it. */
  public void stopOpening() {
    stopped = true;
    again.cancel();
    started.completeExceptionally(Failure.closed());
  }

  public void close() {
    stopOpening();
    if (exchange != null) {
      exchange.close();
    }
  }

  /** Goes on with another stream. Closing this one is the caller's. */
  public void reopen(CoterieException why) {
    onFailure(new Failure(why, Failure.Kind.SAFE, 0));
  }

  private void open() {
    if (!stopped) {
      openedAt = System.nanoTime();
      hasLines = false;
      long left = started.isDone() ? Long.MAX_VALUE : deadline - openedAt;
      exchange = transport.stream(attempts, reader.request(), left, this);
    }
  }

  @Override
  public void onLine(Json line, int length) {
    hasLines = true;
    reader.onLine(exchange, line, length);
    started.complete(null);
  }

  @Override
  public void onAnswer(Response answer) {
    reopen(Failure.error("unavailable", "the node closed the stream"));
  }

  @Override
  public void onFailure(Failure told) {
    exchange = null;
    reader.onDown();
    if (stopped) {
      return;
    }
    if (hasLines && System.nanoTime() - openedAt > Exchange.PATIENCE) {
      attempts.reset();
    }
    // A node has one runner of a name, which may be this one's last stream.
    boolean passes = told.is("exists") || started.isDone() && told.kind() == Failure.Kind.FULL;
    var failure = passes ? new Failure(told.error(), Failure.Kind.ELSEWHERE, 0) : told;
    boolean helps = attempts.moveOn(failure);
    long next = System.nanoTime() + attempts.pause(failure);
    if (started.isDone() ? failure.kind() != Failure.Kind.FINAL : helps && deadline - next > 0) {
      again.setAt(next);
      return;
    }
    stopped = true;
    started.completeExceptionally(failure.error());
    reader.onFailed(failure.error());
  }
}
