package coterie.internal;

import coterie.CoterieException;

/** Sends a request of the session protocol to one node after another. It runs on the loop. */
abstract class Retrier implements Exchange.Receiver {
  final Transport transport;
  private final Loop.Timer timer;
  private Attempts attempts;
  private Exchange exchange;

  Retrier(Transport transport) {
    this.transport = transport;
    timer = transport.loop().timer(this::attempt);
    attempts = new Attempts(transport, null);
  }

  /** Makes the next attempt by calling send(). */
  abstract void attempt();

  /** Handles a successful response. It may throw CoterieException if the body is malformed. */
  abstract void onResponse(Response response);

  abstract void onError(Failure failure);

  final Attempts attempts() {
    return attempts;
  }

  final void send(Request request, long timeout) {
    exchange = new Exchange(transport, attempts.node(), request, false, timeout, this);
  }

  /** Starts over at the preferred node after this many nanoseconds. */
  final void startIn(long nanos) {
    attempts = new Attempts(transport, null);
    timer.setIn(nanos);
  }

  /** Schedules an attempt at the next node, and returns the backoff in nanoseconds. */
  final long retry(Failure failure) {
    attempts.moveOn(failure.kind() == Failure.Kind.ELSEWHERE ? failure
        : new Failure(failure.error(), Failure.Kind.SAFE, 0));
    long backoff = attempts.pause(failure);
    // A long backoff would use up the session's validity while the cluster elects a leader.
    if (!failure.is("limit")) {
      backoff = Math.min(backoff, transport.options().attemptTimeout() / 4);
    }
    timer.setIn(backoff);
    return backoff;
  }

  /** Stops trying, and returns whether an unanswered attempt may have reached a node. */
  final boolean cancel() {
    timer.cancel();
    if (exchange == null) {
      return false;
    }
    boolean wasSent = exchange.wasSent();
    exchange.close();
    exchange = null;
    return wasSent;
  }

  @Override
  public final void onAnswer(Response response) {
    exchange = null;
    try {
      onResponse(response);
    } catch (CoterieException e) {
      onError(new Failure(e, Failure.Kind.UNSURE, 0));
    }
  }

  @Override
  public final void onFailure(Failure failure) {
    exchange = null;
    onError(failure);
  }
}
