package coterie.internal;

import coterie.CoterieException;
import java.util.concurrent.CompletableFuture;

/**
 * A stream that is opened again when it ends. Its first line has to come within the client's
 * timeout; after that it tries for ever, unless a node refuses it for good. A stream that follows
 * replicated state moves to a node with a quorum whenever there is one.
 */
public final class Feed implements Exchange.Receiver {
  private final Transport transport;
  private final Reader reader;
  private final Attempts attempts;
  private final Loop.Timer again;
  private final CompletableFuture<Void> started;
  private final long deadline;
  private final Runnable recheck = this::leaveIfQuorumIsBack;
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

    /** Returns whether the open stream can be replaced now without any loss. */
    default boolean canMove() {
      return true;
    }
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
    transport.fallbacks().cancel(recheck);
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
      var request = reader.request();
      exchange = transport.stream(attempts, request, left, this);
      if (request.followsState() && !request.requiresQuorum()) {
        transport.fallbacks().announce(
            "until an address has a quorum, watches continue locally and may miss recent changes");
        transport.fallbacks().atNextCheck(recheck);
      }
    }
  }

  private void leaveIfQuorumIsBack() {
    var local = exchange;
    transport.quorum().find(found -> {
      if (stopped || exchange != local) {
        return;
      }
      if (found == null || !reader.canMove()) {
        transport.fallbacks().atNextCheck(recheck);
        return;
      }
      local.close();
      reader.onDown();
      attempts.moveTo(found);
      open();
    });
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
    transport.fallbacks().cancel(recheck);
    reader.onDown();
    if (stopped) {
      return;
    }
    if (hasLines && System.nanoTime() - openedAt > Exchange.PATIENCE) {
      attempts.reset();
    }
    if (attempts.lacksQuorum(told) && (started.isDone() || deadline - System.nanoTime() > 0)) {
      attempts.seekQuorum(told, again::setIn);
      return;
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
