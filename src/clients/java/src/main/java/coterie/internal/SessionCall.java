package coterie.internal;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** An application's write. It uses the current session, the next one, or none on older nodes. */
final class SessionCall {
  private final Transport transport;
  private final Request request;
  private final long deadline;
  private final CompletableFuture<Response> result;
  private volatile Call fallback;

  SessionCall(Transport transport, Request request) {
    this.transport = transport;
    this.request = request;
    deadline = transport.deadline();
    result = transport.promise(
        () -> fallback == null ? Failure.closed() : fallback.verdict(Failure.closed()));
  }

  CompletableFuture<Response> start() {
    transport.loop().post(() -> transport.sessions().open(deadline, this::onSession));
    return result;
  }

  private void onSession(Session session, Failure failure) {
    if (failure != null) {
      result.completeExceptionally(failure.error());
    } else if (session != null) {
      session.write(request, deadline, this::onOutcome);
    } else if (request.sessionFeature() != null) {
      result.completeExceptionally(Sessions.unsupported(request.sessionFeature()));
    } else {
      var remaining = Duration.ofNanos(deadline - System.nanoTime());
      fallback = new Call(transport, request.within(remaining));
      fallback.start().handle((response, error) ->
          error == null ? result.complete(response) : result.completeExceptionally(error));
    }
  }

  private void onOutcome(Response response, Failure failure) {
    if (failure == null) {
      result.complete(response);
    } else if (failure.is("session_ended") && deadline - System.nanoTime() > 0) {
      start();
    } else {
      result.completeExceptionally(failure.error());
    }
  }
}
