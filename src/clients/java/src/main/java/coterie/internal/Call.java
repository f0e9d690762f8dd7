package coterie.internal;

import coterie.CoterieException;
import coterie.IndeterminateException;
import java.util.concurrent.CompletableFuture;

/** A request with one answer, repeated where that can't do anything twice. */
final class Call implements Exchange.Receiver {
  private final Transport transport;
  private final Request request;
  private final Attempts attempts;
  private final long deadline;
  private final CompletableFuture<Response> answer;
  /** Of the first attempt that may have changed something. */
  private volatile CoterieException unsure;

  Call(Transport transport, Request request) {
    this.transport = transport;
    this.request = request;
    attempts = new Attempts(transport, request.node());
    deadline = System.nanoTime() + request.nanosInAll(transport.timeout());
    answer = transport.promise(() -> verdict(Failure.closed()));
  }

  CompletableFuture<Response> start() {
    if (!answer.isDone()) {
      transport.loop().post(this::attempt);
    }
    return answer;
  }

  private void attempt() {
    long patience = deadline - System.nanoTime();
    if (request.isRepeatable() && request.node() == null && transport.options().enabled()) {
      patience = Math.min(patience, attempts.timeout(request));
      if (request.onlyReads()) {
        request.respondWithin(patience);
      }
    } else if (request.isRepeatable() && attempts.choices() > 1) {
      patience = Math.min(patience, Exchange.PATIENCE + request.nanosTaken());
    }
    // A node reports an incomplete upgrade only when the request's timeout has elapsed.
    if (request.feature() != null && patience < Exchange.PATIENCE) {
      request.respondWithin(patience);
    }
    new Exchange(transport, attempts.node(), request, false, patience, this)
        .connectWithin(attempts.connectTimeout());
  }

  @Override
  public void onAnswer(Response response) {
    answer.complete(response);
  }

  @Override
  public void onFailure(Failure failure) {
    boolean isUnsure = failure.kind() == Failure.Kind.UNSURE;
    if (isUnsure && !request.onlyReads() && unsure == null) {
      unsure = failure.error();
    }
    if (attempts.moveOn(failure) && request.isWanted() && (!isUnsure || request.isRepeatable())
        && !request.shouldSplitAfter(failure)) {
      long next = System.nanoTime() + attempts.pause(failure);
      if (deadline - next > 0) {
        transport.loop().timer(this::attempt).setAt(next);
        return;
      }
    }
    answer.completeExceptionally(verdict(failure.error()));
  }

  // A later refusal says nothing of an earlier attempt.
  CoterieException verdict(CoterieException last) {
    if (unsure == null) {
      return last;
    }
    var message = request + " may or may not have been applied: " + unsure.getMessage();
    return new IndeterminateException(message, last);
  }
}
