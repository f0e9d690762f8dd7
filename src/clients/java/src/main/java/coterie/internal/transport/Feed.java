package coterie.internal.transport;

import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import java.util.concurrent.TimeUnit;

/**
 * A stream that is opened again when it ends. Its first line has to come within the client's
 * timeout; after that it tries for ever, unless a node refuses it for good. A stream that follows
 * replicated state moves to a node with a quorum whenever there is one.
 */
public final class Feed implements Receiver {
  private static final long READER_CHECK = TimeUnit.MILLISECONDS.toNanos(100);

  private final Transport transport;
  private final Reader reader;
  private final Attempts attempts;
  private final Loop.Timer again;
  private final Promise<Void> started;
  private final long deadline;
  private final Runnable recheck = this::leaveIfQuorumIsBack;
  private final Runnable recovery = this::recover;
  private final Runnable move = this::moveToMajority;
  private EventStream exchange;
  private long openedAt;
  private boolean hasLines;
  private boolean stopped;

  /** It is called on the loop. */
  public interface Reader {
    Request request();

    void onLine(EventStream from, Json line, int length);

    /** The stream has ended. */
    void onDown();

    /** The stream that has just ended was closed because its node is cut off. */
    default void onMove() { }

    /** No other will follow. */
    void onFailed(Problem why);

    /** Returns whether the reader can use a new stream. Otherwise, the feed asks again soon. */
    default boolean canOpen() {
      return true;
    }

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
    started = transport.loop().<Void>promise().onAbort(why -> {
      transport.loop().post(() -> {
        close();
        reader.onFailed(why);
      });
      return why;
    });
    deadline = System.nanoTime() + Threads.nanos(transport.timeout());
  }

  /** From any thread. The promise completes with the first line. */
  public Promise<Void> start() {
    transport.loop().post(this::open);
    return started;
  }

  /** Starts a stream whose first line has no time limit. */
  public Promise<Void> startInBackground() {
    started.complete(null);
    return start();
  }

  public void resume() {
    if (exchange != null) {
      exchange.pause(false);
    }
  }

  /** The stream that is open goes on, but no other follows it. */
  public void stopOpening() {
    stopped = true;
    transport.loop().cancelRecovery(recovery);
    again.cancel();
    transport.addresses().cancel(move);
    transport.fallbacks().cancel(recheck);
    started.fail(Problem.closed());
  }

  public void close() {
    stopOpening();
    if (exchange != null) {
      exchange.close();
    }
  }

  /** Goes on with another stream. Closing this one is the caller's. */
  public void reopen(Problem why) {
    onFailure(Failure.safe(why));
  }

  private void open() {
    if (!stopped && exchange == null) {
      transport.loop().onRecovery(recovery);
      if (!reader.canOpen()) {
        again.setIn(READER_CHECK);
        return;
      }
      var request = reader.request();
      transport.addresses().route(request, attempts, () -> send(request));
    }
  }

  private void send(Request request) {
    if (!stopped && exchange == null) {
      openedAt = System.nanoTime();
      hasLines = false;
      long left = started.isDone() ? Long.MAX_VALUE : deadline - openedAt;
      exchange = transport.stream(attempts, request, left, this);
      if (transport.addresses().followsMajority(request)) {
        transport.addresses().onCutOff(attempts.node(), move);
      }
      if (request.followsState() && !request.requiresQuorum()) {
        transport.fallbacks().announce(Fallbacks.Kind.NO_QUORUM);
        transport.fallbacks().atNextCheck(recheck);
      }
    }
  }

  private void recover() {
    if (exchange == null) {
      again.setIn(0);
    } else {
      exchange.abandon();
      reopen(new Problem("unavailable", "the client has reset its connections"));
    }
  }

  private void moveToMajority() {
    transport.addresses().cancel(move);
    exchange.close();
    exchange = null;
    reader.onDown();
    reader.onMove();
    open();
  }

  private void leaveIfQuorumIsBack() {
    var local = exchange;
    transport.addresses().findQuorum(found -> {
      if (stopped || exchange != local) {
        return;
      }
      if (found == null || !reader.canMove()) {
        transport.fallbacks().atNextCheck(recheck);
        return;
      }
      local.close();
      exchange = null;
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
    reopen(new Problem("unavailable", "the node closed the stream"));
  }

  @Override
  public void onFailure(Failure told) {
    exchange = null;
    transport.addresses().cancel(move);
    transport.fallbacks().cancel(recheck);
    reader.onDown();
    if (stopped) {
      return;
    }
    if (hasLines && System.nanoTime() - openedAt > EventStream.PATIENCE) {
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
      // These two refusals are normal for a standby.
      if (started.isDone() && !told.is("exists") && !told.is("passive")) {
        attempts.reportIfRecurring("a stream cannot reconnect", failure);
      }
      return;
    }
    stopped = true;
    transport.loop().cancelRecovery(recovery);
    started.fail(failure.error());
    reader.onFailed(failure.error());
  }
}
