package coterie.internal;

import coterie.CoterieException;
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
  private static final String FEATURE = "sessions";
  /** The JVM normally halts within this time after the exit hook has ended the session. */
  private static final long TIME_TO_HALT = TimeUnit.SECONDS.toNanos(2);
  private static final long CLOSE_BACKOFF = TimeUnit.MILLISECONDS.toNanos(250);
  private static final Duration TIME_TO_CLOSE = Duration.ofSeconds(7);

  private final Transport transport;
  private final NodeMonitor monitor;
  private final Map<String, String> process = ProcessIdentity.field();
  private final Set<Waiter> waiters = new LinkedHashSet<>();
  /** The sessions that the client still has to close, each with the callers that wait for that. */
  private final Map<Session, Set<CompletableFuture<Boolean>>> unclosed = new HashMap<>();
  private volatile Observer observer;
  private Session current;
  private Opening opening;
  private long nextOpening = System.nanoTime();
  private boolean hadSession;
  private boolean closed;

  /** Follows the instance's state across sessions. */
  public interface Observer {
    /** Receives each state before the session's participants do. */
    void onState(Session.State state);

    /** Reports that the client has to work without a session for now. */
    void onUnavailable();
  }

  Sessions(Transport transport) {
    this.transport = transport;
    monitor = new NodeMonitor(transport);
  }

  /** Returns the error for a feature that has no request-bound equivalent. */
  public static CoterieException unsupported(String feature) {
    return Failure.error("not_found", feature + " requires client sessions: enable them, and"
        + " upgrade all nodes to 0.4.0 or later");
  }

  public void observe(Observer next) {
    observer = next;
  }

  /**
   * Passes a valid session or a failure to the callback, possibly before returning. Both are null
   * if the caller has to work without a session, which is never the case after the first session.
   */
  public void open(long deadline, BiConsumer<Session, Failure> callback) {
    if (closed) {
      callback.accept(null, new Failure(Failure.closed(), Failure.Kind.FINAL, 0));
    } else if (current != null && current.checkValidity()) {
      callback.accept(current, null);
    } else if (!transport.options().enabled() || transport.fallbacks().isMissing(FEATURE)) {
      callback.accept(null, null);
    } else {
      waiters.add(new Waiter(deadline, callback));
      if (opening == null) {
        var next = new Opening(transport);
        opening = next;
        monitor.beforeOpening(() -> next.startIn(nextOpening - System.nanoTime()));
      }
    }
  }

  /** Blocks a thread other than the loop until it can return a session, or null as open() does. */
  public Session await() {
    return transport.onLoop(result -> open(transport.deadline(), Failure.completing(result)));
  }

  /** Returns whether the session is paused because of passive nodes. */
  public boolean isPaused() {
    return monitor.isPaused();
  }

  public boolean isOpen() {
    return current != null;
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
      session.end(Failure.error("session_ended", reason));
    }
    finishOpening(null);
  }

  /** Closes the ended sessions in the cluster. */
  public CompletableFuture<Void> close() {
    return CompletableFuture.allOf(
        List.copyOf(unclosed.keySet()).stream().map(this::sendClose)
            .toArray(CompletableFuture<?>[]::new));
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

  // A session that cannot be closed expires, so the client only persists for waiting callers.
  private CompletableFuture<?> sendClose(Session session) {
    var attempts = new AtomicInteger(transport.attemptsPerRound());
    var request = session.closeRequest().within(TIME_TO_CLOSE)
        .repeatedWhile(() -> attempts.decrementAndGet() > 0);
    return transport.send(request)
        .handle((response, error) -> error == null || hasEnded(error))
        .thenAcceptAsync(isClosed -> onCloseOutcome(session, isClosed), transport.loop()::post);
  }

  // After an attempt without a response, the refusal is the cause of an indeterminate outcome.
  private static boolean hasEnded(Throwable error) {
    return error instanceof CoterieException e
        && (e.code().equals("session_ended") || hasEnded(e.getCause()));
  }

  private void onCloseOutcome(Session session, boolean isClosed) {
    var callers = List.copyOf(unclosed.getOrDefault(session, Set.of()));
    if (isClosed || callers.isEmpty()) {
      unclosed.remove(session);
      callers.forEach(caller -> caller.complete(true));
    } else {
      transport.loop().timer(() -> sendClose(session)).setIn(CLOSE_BACKOFF);
    }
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
        open(waiter.deadline, waiter.callback);
      } else {
        waiter.callback.accept(null, failure);
      }
    }
  }

  private final class Waiter {
    private final long deadline;
    private final BiConsumer<Session, Failure> callback;
    private final Loop.Timer timer = transport.loop().timer(this::expire);

    Waiter(long deadline, BiConsumer<Session, Failure> callback) {
      this.deadline = deadline;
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
    void attempt() {
      if (opening != this) {
        return;
      }
      // Validity counts from a key's first attempt, so an old key would yield an expiring session.
      var options = transport.options();
      if (request == null || Clock.now() - firstSentAt > options.ttl().toNanos() / 2) {
        request = options.openRequest(ProcessIdentity.randomHex(32), monitor.isPaused(), process);
        firstSentAt = Clock.now();
      }
      long timeout = attempts().timeout(request);
      send(request.respondWithin(timeout), timeout);
    }

    @Override
    void onResponse(Response response) {
      var body = response.json();
      if (!body.text("handle").matches("[!-~]+")) {
        throw Failure.error("bad_answer", "received no session handle: check the API address");
      }
      current = new Session(transport, Sessions.this, body, firstSentAt);
      unclosed.put(current, new LinkedHashSet<>());
      hadSession = true;
      onState(current.state());
      finishOpening(null);
    }

    @Override
    void onError(Failure failure) {
      var kind = failure.kind();
      if (failure.is("not_found") && hadSession) {
        // A cluster never loses a feature, and a fallback would change the client's guarantees.
        onError(new Failure(new CoterieException("unavailable", "the node is not ready for client"
            + " sessions: check that it belongs to the cluster", failure.error()),
            Failure.Kind.SAFE, 0));
      } else if (failure.is("not_found")) {
        transport.fallbacks().markMissing(FEATURE);
        transport.fallbacks().announce("until the cluster supports client sessions, locks and work"
            + " depend on one connection, and named instances share their node's journal cursors");
        if (observer != null) {
          observer.onUnavailable();
        }
        finishOpening(null);
      } else if (failure.is("session_ended")) {
        request = null;
        retry(failure);
      } else if (kind == Failure.Kind.FINAL || kind == Failure.Kind.FULL
          || kind == Failure.Kind.ELSEWHERE && ++refusals >= transport.nodes().size()) {
        finishOpening(failure);
      } else {
        // The callers have sent nothing yet, so their outcome is never indeterminate.
        if (!failure.is("indeterminate") && (last == null || !failure.is("unreachable"))) {
          last = new Failure(failure.error(), Failure.Kind.SAFE, 0);
        }
        retry(failure);
      }
    }
  }
}
