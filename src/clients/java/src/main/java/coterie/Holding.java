package coterie;

import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.transport.Attempts;
import coterie.internal.transport.EventStream;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Receiver;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** A {@link Hold} without a session: it waits at one node after another, holds, and gives back. */
final class Holding implements Receiver, Client.Part, HeldLock {
  private static final Duration TIME_TO_RELEASE = Duration.ofSeconds(10);
  /** A limited wait may last this much longer while the cluster elects a leader. */
  private static final Duration ELECTION_TIME = Duration.ofSeconds(2);

  private final Client client;
  private final Transport transport;
  private final Thread owner = Thread.currentThread();
  private final Request request;
  private final Duration patience;
  private final Runnable onAccepted;
  private final long began = System.nanoTime();
  private final Attempts attempts;
  private final Loop.Timer again;
  private final Lease lease;
  private final Signal ending;
  private final Promise<Hold> granted;
  /** Has what the release has shown: a loss, or null. */
  private final Promise<Problem> released;
  private final CompletableFuture<Void> streamEnded = new CompletableFuture<>();
  private EventStream exchange;
  private volatile Hold hold;
  private long openedAt;
  private long triesSince = began;
  private int overdueFailures;
  private boolean releasing;
  private volatile Problem why;

  /** Without patience it waits for ever. */
  Holding(Client client, Request request, Duration patience, Runnable onAccepted) {
    this.client = client;
    this.request = request.option("beats", true);
    this.patience = patience;
    this.onAccepted = onAccepted;
    transport = client.transport();
    attempts = new Attempts(transport, null);
    again = transport.loop().timer(this::open);
    lease = new Lease(transport, () -> transport.avoid(exchange.node()));
    ending = new Signal(transport.threads());
    granted = transport.loop().<Hold>promise().onAbort(cause -> {
      transport.loop().post(this::release);
      return cause;
    });
    released = transport.loop().promise();
  }

  Promise<Hold> start() {
    client.add(this);
    transport.loop().post(this::open);
    return granted;
  }

  void cancel() {
    transport.loop().post(this::release);
  }

  private void close() {
    boolean wasValid = lease.giveBack();
    transport.loop().post(this::release);
    var found = released.joinOr(null);
    if (!wasValid || found != null) {
      var cause = found == null ? why : found;
      throw new LockLostException("lock " + hold.name() + " was lost: "
          + (cause == null ? "its lease expired" : cause.getMessage()), Errors.of(cause));
    }
  }

  @Override
  public boolean endsLast() {
    return true;
  }

  @Override
  public void beginToEnd() {
    if (lease.isValid()) {
      lose(Problem.closed());
    }
    transport.loop().post(this::release);
  }

  @Override
  public void end() {
    released.joinOr(null);
  }

  @Override
  public Thread owner() {
    return owner;
  }

  @Override
  public boolean isHeld() {
    return hold != null && lease.isValid();
  }

  @Override
  public boolean isOutstanding() {
    return hold != null && (lease.isValid() || releasing && !released.isDone());
  }

  @Override
  public void signalEnding() {
    if (hold != null) {
      ending.set();
    }
  }

  // The node applies the lock delay when the connection closes without a release.
  @Override
  public void revoke(Problem cause) {
    if (hold != null && lease.isValid()) {
      lose(cause);
      exchange.close();
      streamEnded.complete(null);
    }
  }

  private void open() {
    if (releasing) {
      return;
    }
    openedAt = System.nanoTime();
    if (patience != null) {
      request.option("wait_ms",
          Math.max(0, Threads.nanos(patience) - (openedAt - began) + 999_999) / 1_000_000);
    }
    long left = Threads.nanos(transport.timeout()) - (openedAt - triesSince);
    exchange = transport.stream(attempts, request, left, this);
  }

  @Override
  public void onLine(Json line, int length) {
    var type = line.text("type");
    if (hold != null && line.has("valid_ms")) {
      lease.renew(exchange.sureUntil(line));
    } else if (hold != null && type.equals("ending")) {
      transport.avoid(exchange.node());
      ending.set();
    } else if (hold == null && (type.equals("held") || type.equals("leading"))) {
      onGranted(line);
    } else if (System.nanoTime() - openedAt > EventStream.PATIENCE) {
      // A long wait at a node that is well is no failure.
      triesSince = System.nanoTime();
      attempts.reset();
    }
  }

  private void onGranted(Json line) {
    long until = exchange.sureUntil(line);
    if (until - System.nanoTime() <= 0) {
      // Nobody has believed in it yet.
      exchange.close();
      onFailure(Failure.safe(new Problem("timeout", "the lock expired before its grant arrived")));
      return;
    }
    exchange.keep();
    lease.renew(until);
    hold = new Hold(new Guard(line.text("name"), line.number("fence")), lease, ending, this::close);
    granted.complete(hold);
  }

  @Override
  public void onAnswer(Response answer) {
    if (releasing) {
      streamEnded.complete(null);
    } else {
      onFailure(Failure.safe(new Problem("lock_lost", "the node closed the lock's connection")));
    }
  }

  // A wait that was cut may be repeated: what it was granted ends with its request.
  @Override
  public void onFailure(Failure failure) {
    boolean helps = attempts.moveOn(failure);
    if (hold != null) {
      lose(failure.error());
      streamEnded.complete(null);
      return;
    }
    if (exchange.wasAdmitted()) {
      onAccepted.run();
    }
    long pause = attempts.pause(failure);
    long next = System.nanoTime() + pause;
    if (patience != null && next - began > Threads.nanos(patience) + ELECTION_TIME.toNanos()) {
      // A silent node may have used up the caller's time, so the others are still asked once.
      helps &= !failure.is("no_quorum") && ++overdueFailures < transport.nodes().size();
    }
    if (helps && next - triesSince < Threads.nanos(transport.timeout())) {
      again.setIn(pause);
    } else {
      granted.fail(failure.error());
      release();
    }
  }

  private void lose(Problem cause) {
    if (why == null) {
      why = cause;
    }
    lease.lose();
  }

  private void release() {
    if (releasing) {
      return;
    }
    releasing = true;
    again.cancel();
    lease.giveBack();
    granted.fail(Problem.closed());
    // A node whose lines were too late would hardly answer.
    if (hold == null || streamEnded.isDone() || lease.lost().isSet() && why == null) {
      finish(null);
      return;
    }
    var free = new Request("DELETE", "locks", hold.name())
        .option("fence", Long.toUnsignedString(hold.fence()));
    transport.send(free.at(exchange.node()).once().within(TIME_TO_RELEASE).in(Lane.RELEASE))
        .then((answer, error) -> {
          if (error == null) {
            streamEnded.thenRun(() -> finish(why != null && why.is("lock_lost") ? why : null));
          } else {
            finish(error.is("lock_lost") ? error : null);
          }
        });
  }

  private void finish(Problem loss) {
    if (exchange != null) {
      exchange.close();
    }
    client.remove(this);
    released.complete(loss);
  }
}
