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
  private CoterieException noQuorum;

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
    new Exchange(transport, attempts.node(), attempts.prepare(request), false, patience, this)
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
    if (request.requiresQuorum() && failure.is("no_quorum")) {
      noQuorum = failure.error();
    }
    if (attempts.lacksQuorum(failure)) {
      attempts.seekQuorum(failure, pause -> retry(failure, pause));
    } else if (attempts.moveOn(failure) && (!isUnsure || request.isRepeatable())
        && !request.shouldSplitAfter(failure)) {
      retry(failure, attempts.pause(failure));
    } else {
      answer.completeExceptionally(verdict(failure.error()));
    }
  }

  private void retry(Failure failure, long pause) {
    long next = System.nanoTime() + pause;
    if (request.isWanted() && deadline - next > 0) {
      transport.loop().timer(this::attempt).setAt(next);
    } else {
      // The nodes that did not respond are the reason why the others have no quorum.
      answer.completeExceptionally(noQuorum != null ? noQuorum : verdict(failure.error()));
    }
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
