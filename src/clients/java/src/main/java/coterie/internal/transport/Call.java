package coterie.internal.transport;

import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;

/** A request with one answer, repeated where that can't do anything twice. */
final class Call implements Receiver {
  private final Transport transport;
  private final Request request;
  private final Attempts attempts;
  private final long deadline;
  private final Promise<Response> answer;
  private Attempt attempt;
  private Loop.Timer backoff;
  /** Of the first attempt that may have changed something. */
  private Problem unsure;
  private Problem noQuorum;
  /** The most informative error of the attempts so far. */
  private Problem reason;

  Call(Transport transport, Request request) {
    this.transport = transport;
    this.request = request;
    attempts = new Attempts(transport, request.node());
    deadline = System.nanoTime() + request.nanosInAll(transport.timeout());
    answer = transport.loop().<Response>promise().onAbort(this::stop);
  }

  Promise<Response> start() {
    transport.loop().post(this::attempt);
    return answer;
  }

  private void attempt() {
    transport.addresses().route(request, attempts, this::send);
  }

  private void send() {
    if (answer.isDone()) {
      return;
    }
    long patience = deadline - System.nanoTime();
    if (request.isRepeatable() && request.node() == null
        && transport.options().failsOverQuickly()) {
      patience = Math.min(patience, attempts.timeout(request));
    } else if (request.isRepeatable() && attempts.choices() > 1) {
      patience = Math.min(patience, EventStream.PATIENCE + request.nanosTaken());
    }
    // A long call that cannot be repeated has its own limit at the node.
    if (request.isRepeatable() || request.nanosTaken() == 0) {
      request.respondWithin(patience);
    }
    attempt = new Attempt(transport, attempts.node(), attempts.prepare(request), patience, deadline,
        this).connectWithin(attempts.connectTimeout());
  }

  @Override
  public void onAnswer(Response response) {
    answer.complete(response.from(attempts.node()));
  }

  @Override
  public void onFailure(Failure failure) {
    boolean isUnsure = failure.kind() == Failure.Kind.UNSURE;
    if (isUnsure && !request.onlyReads() && unsure == null) {
      unsure = failure.error();
    }
    attempt = null;
    // The last attempt may have too little time to leave, or to get the earlier error again.
    boolean hidesResponse = reason != null && failure.is("unreachable")
        && (reason.is("bad_answer") || reason.is("no_quorum"));
    if (reason == null || !failure.neverLeft() && !hidesResponse) {
      reason = failure.error();
    }
    if (request.requiresQuorum() && failure.is("no_quorum")) {
      noQuorum = failure.error();
    }
    if (attempts.lacksQuorum(failure)) {
      attempts.seekQuorum(failure, this::retry);
    } else if (attempts.moveOn(failure) && (!isUnsure || request.isRepeatable())
        && !request.shouldSplitAfter(failure)) {
      retry(attempts.pause(failure));
    } else {
      answer.fail(verdict(failure.error()));
    }
  }

  private void retry(long pause) {
    long next = System.nanoTime() + pause;
    if (request.isWanted() && deadline - next > transport.shortestAttempt()) {
      backoff = transport.loop().timer(this::attempt);
      backoff.setAt(next);
    } else if (noQuorum != null) {
      // The nodes that did not respond are the reason why the others have no quorum.
      answer.fail(noQuorum);
    } else {
      answer.fail(verdict(reason));
    }
  }

  private Problem stop(Problem why) {
    if (backoff != null) {
      backoff.cancel();
    }
    if (attempt != null && attempt.cancel() && !request.onlyReads() && unsure == null) {
      unsure = why;
    }
    return verdict(why);
  }

  // A later refusal says nothing of an earlier attempt.
  private Problem verdict(Problem last) {
    return unsure == null || last.is("internal_error") ? last
        : new Problem("indeterminate", Problem.indeterminate(request, unsure).getMessage(), last);
  }
}
