package coterie.internal;

import coterie.CoterieException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** An application's write. It uses the current session, the next one, or none on older nodes. */
final class SessionCall {
  private final Transport transport;
  private final Request request;
  private final long deadline;
  private final CompletableFuture<Response> result;
  private volatile Call fallback;
  /** The unknown outcome in an earlier session, which no later error may hide. */
  private volatile CoterieException unsure;
  /** The highest log index that the client had seen before the current session's first attempt. */
  private long sentAfter;

  SessionCall(Transport transport, Request request) {
    this.transport = transport;
    this.request = request;
    deadline = System.nanoTime() + request.nanosInAll(transport.timeout());
    result = transport.promise(() -> unsure != null ? unsure
        : fallback == null ? Failure.closed() : fallback.verdict(Failure.closed()));
  }

  CompletableFuture<Response> start() {
    transport.loop().post(() -> transport.sessions().open(deadline, this::onSession));
    return result;
  }

  private void onSession(Session session, Failure failure) {
    if (failure != null) {
      fail(failure.error());
    } else if (session != null) {
      sentAfter = session.highestIndex();
      session.write(request, deadline, (response, error) -> onOutcome(session, response, error));
    } else if (request.sessionFeature() != null) {
      fail(Sessions.unsupported(request.sessionFeature()));
    } else {
      var remaining = Duration.ofNanos(deadline - System.nanoTime());
      fallback = new Call(transport, request.within(remaining));
      fallback.start().handle((response, error) ->
          error == null ? result.complete(response) : fail(error));
    }
  }

  private void onOutcome(Session session, Response response, Failure failure) {
    boolean hasTime = deadline - System.nanoTime() > 0;
    if (failure == null) {
      result.complete(response);
    } else if (hasTime && failure.is("session_ended")) {
      start();
    } else if (hasTime && failure.is("indeterminate") && !session.isValid()
        && request.isRepeatable()) {
      // The cluster refuses the write if it may have forgotten the key. That proves nothing about a
      // delayed copy of an earlier attempt, which only closing its session rules out.
      unsure = failure.error();
      request.automaticKey(false).divisible(false).resentAfter(sentAfter);
      transport.sessions().awaitClosed(session, deadline, isClosed -> {
        if (isClosed) {
          start();
        } else {
          fail(unsure);
        }
      });
    } else {
      fail(failure.error());
    }
  }

  private boolean fail(Throwable error) {
    return result.completeExceptionally(unsure == null ? error : unsure);
  }
}
