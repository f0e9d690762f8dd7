package coterie.internal.session;

import coterie.internal.Clock;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.ProcessIdentity;
import coterie.internal.Promise;
import coterie.internal.transport.Address;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Retrier;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** Opens a client's sessions, one at a time and on demand, and closes them. It runs on the loop. */
public final class Sessions {
  /** The JVM normally halts within this time after the exit hook has ended the session. */
  private static final long TIME_TO_HALT = TimeUnit.SECONDS.toNanos(2);
  private static final long CLOSE_BACKOFF = TimeUnit.MILLISECONDS.toNanos(250);
  /** The close of a lapsed session is retried this often in the background. */
  private static final long CLOSE_INTERVAL = TimeUnit.SECONDS.toNanos(1);
  private static final Duration TIME_TO_CLOSE = Duration.ofSeconds(7);
  /** A client that starts in the background waits this long for its first session. */
  private static final long START_TIME = TimeUnit.SECONDS.toNanos(10);

  private final Transport transport;
  private final SessionOptions options;
  private final NodeMonitor monitor;
  private final Map<String, String> process = ProcessIdentity.field();
  private final Set<Waiter> waiters = new LinkedHashSet<>();
  /** The sessions that the client still has to close, each with the callers that wait for that. */
  private final Map<Session, Set<CompletableFuture<Boolean>>> unclosed = new HashMap<>();
  private volatile Observer observer;
  private volatile Session current;
  private Opening opening;
  private long nextOpening = System.nanoTime();
  private Long startEnd;
  private boolean hadSession;
  private boolean closed;

  /** Follows the instance's state across sessions. */
  public interface Observer {
    /** Receives each state before the session's participants do. */
    void onState(Session.State state);

    /** Reports that the client has to work without a session for now. */
    void onUnavailable();
  }

  public Sessions(Transport transport, SessionOptions options) {
    this.transport = transport;
    this.options = options;
    monitor = new NodeMonitor(transport, options.followNode());
    transport.loop().onRecovery(this::recover);
  }

  /** Starts a call, as a numbered write if the request asks for that. Any thread may call this. */
  public Promise<Response> send(Request request) {
    return request.isExactlyOnce()
        ? new SessionCall(transport, this, request).start() : transport.send(request);
  }

  public void observe(Observer next) {
    observer = next;
  }

  /**
   * Passes a valid session or a failure to the callback, possibly before returning. Both are null
   * if sessions are disabled. A gossip-only node counts as unavailable.
   */
  public void open(long deadline, BiConsumer<Session, Failure> callback) {
    open(deadline, false, callback);
  }

  /** If {@code isOptional}, both are also null at a gossip-only node, until the first session. */
  public void open(long deadline, boolean isOptional, BiConsumer<Session, Failure> callback) {
    if (closed) {
      callback.accept(null, new Failure(Problem.closed(), Failure.Kind.FINAL, 0));
    } else if (current != null && current.checkValidity()) {
      callback.accept(current, null);
    } else if (!options.enabled()
        || isOptional && !hadSession && transport.fallbacks().lacksSessions()) {
      callback.accept(null, null);
    } else {
      beginStartTime();
      waiters.add(new Waiter(deadline, isOptional, callback));
      if (opening == null) {
        var next = new Opening(transport);
        opening = next;
        monitor.beforeOpening(() -> next.startIn(nextOpening - System.nanoTime()));
      }
    }
  }

  /** Returns the latest session, or null if it has ended. Any thread may call this. */
  public Session current() {
    return current;
  }

  /** Returns whether the client still expects its first session. */
  public boolean isStarting() {
    return options.enabled() && !hadSession && !closed && !transport.fallbacks().lacksSessions();
  }

  /** Returns the nanoseconds left of the start time, which begins at the first opening. */
  public long startTimeLeft() {
    beginStartTime();
    return Math.max(0, startEnd - System.nanoTime());
  }

  private void beginStartTime() {
    if (startEnd == null) {
      startEnd = System.nanoTime() + START_TIME;
    }
  }

  /** Returns whether the session is paused because of passive nodes. */
  public boolean isPaused() {
    return monitor.isPaused();
  }

  /** Sets whether later sessions start passive. The cluster keeps that only for named instances. */
  public void setStaysPassive(boolean stays) {
    monitor.setStaysPassive(stays && !options.named());
  }

  /** Returns the error for a feature that needs a session, if open() has yielded none. */
  public Problem missingFor(String feature) {
    return options.enabled()
        ? new Problem("unavailable", feature + " requires client sessions, which a gossip-only node"
            + " lacks: connect to a node that has a data directory")
        : new Problem("not_found", feature + " requires client sessions: enable them");
  }

  public boolean hasPendingWrites() {
    return current != null && !current.window().isEmpty();
  }

  /** Ends the session. Later calls fail. */
  public void end() {
    closed = true;
    endCurrent("the client was closed");
  }

  /** Ends the session. Later calls get a new one, but only if the JVM has not halted by then. */
  public void endForExit() {
    nextOpening = System.nanoTime() + TIME_TO_HALT;
    endCurrent("the JVM is exiting");
  }

  private void endCurrent(String reason) {
    var session = current;
    current = null;
    if (session != null) {
      session.end(new Problem("session_ended", reason));
    }
    finishOpening(null);
  }

  /** Tries to close the ended sessions in the cluster, and then runs the action. */
  public void close(Runnable then) {
    var remaining = new AtomicInteger(unclosed.size());
    if (unclosed.isEmpty()) {
      then.run();
    }
    for (var session : List.copyOf(unclosed.keySet())) {
      sendClose(session).then((response, error) -> {
        if (remaining.decrementAndGet() == 0) {
          then.run();
        }
      });
    }
  }

  Map<String, String> process() {
    return process;
  }

  NodeMonitor monitor() {
    return monitor;
  }

  void onState(Session.State state) {
    if (observer != null) {
      observer.onState(state);
    }
  }

  void onLapsed(Session session) {
    current = null;
    transport.loop().timer(() -> sendClose(session)).setIn(TimeUnit.SECONDS.toNanos(1));
  }

  /**
   * Reports whether the cluster confirms before the deadline that a session, which has just ended
   * for the client, is closed. No delayed write of that session can take effect afterwards.
   */
  void awaitClosed(Session session, long deadline, Consumer<Boolean> callback) {
    var callers = unclosed.get(session);
    if (callers == null) {
      callback.accept(false);
      return;
    }
    var confirmed = new CompletableFuture<Boolean>();
    var timer = transport.loop().timer(() -> confirmed.complete(false));
    timer.setAt(deadline);
    callers.add(confirmed);
    confirmed.thenAccept(isClosed -> {
      timer.cancel();
      callers.remove(confirmed);
      callback.accept(isClosed);
    });
  }

  private Promise<Response> sendClose(Session session) {
    var attempts = new AtomicInteger(transport.attemptsPerRound());
    var request = session.closeRequest().within(TIME_TO_CLOSE)
        .repeatedWhile(() -> attempts.decrementAndGet() > 0);
    var closing = transport.send(request);
    closing.then((response, error) -> onCloseOutcome(session, error));
    return closing;
  }

  // An Error may have lost a grant or a delivery, which only the end of the session frees.
  private void recover() {
    if (current != null) {
      current.lapse(new Problem("session_ended",
          "the client ended its session after an error on its I/O thread"));
    } else if (opening != null) {
      opening.cancel();
      opening.startIn(0);
    }
  }

  // After an attempt without a response, the refusal is the cause of an indeterminate outcome.
  private static boolean hasEnded(Throwable error) {
    return error instanceof Problem e
        && (e.code().equals("session_ended") || hasEnded(e.getCause()));
  }

  private void onCloseOutcome(Session session, Problem error) {
    var callers = List.copyOf(unclosed.getOrDefault(session, Set.of()));
    if (error == null || hasEnded(error) || callers.isEmpty()) {
      unclosed.remove(session);
      callers.forEach(caller -> caller.complete(true));
      keepClosing(session, transport.nodes().get(0), error);
    } else {
      transport.loop().timer(() -> sendClose(session)).setIn(CLOSE_BACKOFF);
    }
  }

  // After an outage, the session would otherwise keep its locks and work for another TTL.
  private void keepClosing(Session session, Address node, Problem last) {
    if (closed || last == null || hasEnded(last)
        || !Problem.isOutage(last.code()) && !last.is("limit")) {
      return;
    }
    transport.loop().timer(() -> transport.probe(node, session.closeRequest(),
        (body, error) -> keepClosing(session, transport.after(node), error))).setIn(CLOSE_INTERVAL);
  }

  private void finishOpening(Failure failure) {
    if (opening != null) {
      opening.cancel();
      opening = null;
    }
    var all = List.copyOf(waiters);
    waiters.clear();
    for (var waiter : all) {
      waiter.timer.cancel();
      if (failure == null) {
        open(waiter.deadline, waiter.isOptional, waiter.callback);
      } else {
        waiter.callback.accept(null, failure);
      }
    }
  }

  /** Lets the callers that need no session continue, after a gossip-only node has refused one. */
  private void fallBack() {
    var optional = waiters.stream().filter(waiter -> waiter.isOptional).toList();
    // After a session, a fallback would lose the instance's passive state.
    if (hadSession || optional.isEmpty()) {
      return;
    }
    optional.forEach(waiters::remove);
    if (waiters.isEmpty()) {
      finishOpening(null);
    }
    transport.fallbacks().onSessionsRefused();
    if (observer != null) {
      observer.onUnavailable();
    }
    for (var waiter : optional) {
      waiter.timer.cancel();
      waiter.callback.accept(null, null);
    }
  }

  private final class Waiter {
    private final long deadline;
    private final boolean isOptional;
    private final BiConsumer<Session, Failure> callback;
    private final Loop.Timer timer = transport.loop().timer(this::expire);

    Waiter(long deadline, boolean isOptional, BiConsumer<Session, Failure> callback) {
      this.deadline = deadline;
      this.isOptional = isOptional;
      this.callback = callback;
      timer.setAt(deadline);
    }

    private void expire() {
      var failure = opening.last == null ? Failure.timedOut("opening a session") : opening.last;
      waiters.remove(this);
      if (waiters.isEmpty()) {
        finishOpening(failure);
      }
      callback.accept(null, failure);
    }
  }

  private final class Opening extends Retrier {
    private Request request;
    private long firstSentAt;
    private int refusals;
    private Failure last;

    Opening(Transport transport) {
      super(transport);
    }

    @Override
    protected void attempt() {
      if (opening != this) {
        return;
      }
      // Validity counts from a key's first attempt, so an old key would yield an expiring session.
      if (request == null || Clock.now() - firstSentAt > options.ttl().toNanos() / 2) {
        request = options.openRequest(ProcessIdentity.randomHex(32), monitor.isPaused(), process);
        firstSentAt = Clock.now();
      }
      long timeout = attempts().timeout(request);
      send(request.respondWithin(timeout), timeout);
    }

    @Override
    public void onAnswer(Response response) {
      var body = response.json();
      if (!body.text("handle").matches("[!-~]+")) {
        onError(new Failure(new Problem("bad_answer",
            "received no session handle: check the API address"), Failure.Kind.UNSURE, 0));
        return;
      }
      current = new Session(transport, Sessions.this, body, firstSentAt);
      unclosed.put(current, new LinkedHashSet<>());
      hadSession = true;
      monitor.onOpened(current);
      onState(current.state());
      finishOpening(null);
    }

    @Override
    protected void onError(Failure failure) {
      var kind = failure.kind();
      if (failure.is("not_found")) {
        fallBack();
        if (opening == this) {
          onError(Failure.safe(
              new Problem("unavailable", failure.error().getMessage(), failure.error())));
        }
      } else if (failure.is("session_ended")) {
        request = null;
        retry(failure);
      } else if (kind == Failure.Kind.FINAL || kind == Failure.Kind.FULL
          || kind == Failure.Kind.ELSEWHERE && ++refusals >= transport.nodes().size()) {
        finishOpening(failure);
      } else {
        // The callers have sent nothing yet, so their outcome is never indeterminate.
        if (!failure.is("indeterminate") && (last == null || !failure.is("unreachable"))) {
          last = Failure.safe(failure.error());
        }
        retry(failure, "the client cannot open a session");
      }
    }
  }
}
