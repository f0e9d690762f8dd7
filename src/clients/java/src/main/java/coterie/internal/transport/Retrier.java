package coterie.internal.transport;

import coterie.internal.Loop;

/** Sends a request of the session protocol to one node after another. It runs on the loop. */
public abstract class Retrier implements Receiver {
  protected final Transport transport;
  /** No other node is asked, unless this is null. */
  protected final Address only;
  private final Loop.Timer timer;
  private Attempts attempts;
  private Attempt attempt;

  protected Retrier(Transport transport) {
    this(transport, null);
  }

  protected Retrier(Transport transport, Address only) {
    this.transport = transport;
    this.only = only;
    timer = transport.loop().timer(this::attempt);
    attempts = new Attempts(transport, only);
  }

  /** Makes the next attempt by calling send(). */
  protected abstract void attempt();

  protected abstract void onError(Failure failure);

  protected final Attempts attempts() {
    return attempts;
  }

  /** Sends the request, which fails after `silence` nanoseconds without progress. */
  protected final void send(Request request, long silence) {
    send(request, silence, null);
  }

  /** Sends the request, which also fails at the deadline unless that is null. */
  protected final void send(Request request, long silence, Long deadline) {
    attempt = new Attempt(transport, attempts.node(), request, silence,
        deadline == null ? System.nanoTime() + Long.MAX_VALUE / 2 : deadline, this);
  }

  /** Starts over at the preferred node after this many nanoseconds. */
  public final void startIn(long nanos) {
    attempts = new Attempts(transport, only);
    timer.setIn(nanos);
  }

  /** Schedules an attempt at the next node, and returns the backoff in nanoseconds. */
  protected final long retry(Failure failure) {
    attempts.moveOn(
        failure.kind() == Failure.Kind.ELSEWHERE ? failure : Failure.safe(failure.error()));
    long backoff = attempts.pause(failure);
    // A long backoff would use up the session's validity while the cluster elects a leader.
    if (!failure.is("limit")) {
      backoff = Math.min(backoff, transport.options().attemptTimeout() / 4);
    }
    timer.setIn(backoff);
    return backoff;
  }

  /** Retries a background activity, which `what` describes in reports of recurring failures. */
  protected final long retry(Failure failure, String what) {
    long backoff = retry(failure);
    attempts.reportIfRecurring(what, failure);
    return backoff;
  }

  /** Stops trying, and returns whether the latest attempt may arrive and has not failed. */
  public final boolean cancel() {
    timer.cancel();
    boolean mayArrive = attempt != null && attempt.cancel();
    attempt = null;
    return mayArrive;
  }

  @Override
  public final void onFailure(Failure failure) {
    attempt = null;
    onError(failure);
  }
}
