package coterie.internal.session;

import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.time.Duration;

/** An application's write. It uses the current session, the next one, or none if disabled. */
final class SessionCall {
  private final Transport transport;
  private final Sessions sessions;
  private final Request request;
  private final long deadline;
  private final Promise<Response> result;
  private Write write;
  /** The unknown outcome in an earlier session, which no later error may hide. */
  private Problem unsure;
  /** The highest log index that the client had seen before the current session's first attempt. */
  private long sentAfter;

  SessionCall(Transport transport, Sessions sessions, Request request) {
    this.transport = transport;
    this.sessions = sessions;
    this.request = request;
    deadline = System.nanoTime() + request.nanosInAll(transport.timeout());
    result = transport.loop().<Response>promise().onAbort(this::stop);
  }

  Promise<Response> start() {
    transport.loop().post(() -> {
      if (!result.isDone()) {
        sessions.open(deadline, request.sessionFeature() != null, this::onSession);
      }
    });
    return result;
  }

  private void onSession(Session session, Failure failure) {
    if (result.isDone()) {
      return;
    }
    if (failure != null) {
      fail(failure.error());
    } else if (session != null) {
      sentAfter = session.highestIndex();
      write = session.write(request, deadline,
          (response, error) -> onOutcome(session, response, error));
    } else if (request.sessionFeature() != null) {
      fail(sessions.missingFor(request.sessionFeature()));
    } else {
      var remaining = Duration.ofNanos(deadline - System.nanoTime());
      result.follow(transport.send(request.within(remaining)), result::settle);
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
      request.divisible(false).resentAfter(sentAfter);
      sessions.awaitClosed(session, deadline, isClosed -> {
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

  private Problem stop(Problem why) {
    if (write != null && write.fail(Failure.safe(why)) && unsure == null) {
      unsure = Problem.indeterminate(request, why);
    }
    return unsure == null ? why : unsure;
  }

  private void fail(Problem error) {
    result.fail(unsure == null || error.is("internal_error") ? error : unsure);
  }
}
