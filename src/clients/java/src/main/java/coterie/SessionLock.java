package coterie;

import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.session.Session;
import coterie.internal.session.Write;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** Waits for, holds and releases a lock of the client's session. Its state belongs to the loop. */
final class SessionLock implements Session.Participant, Client.Part, HeldLock {
  private static final long TIME_TO_RELEASE = TimeUnit.SECONDS.toNanos(10);
  /** How long a node may take to return an unused cached grant. */
  private static final long TIME_TO_RECALL = TimeUnit.SECONDS.toNanos(2);
  /** A limited wait may last this much longer during a failover. */
  private static final long TIME_TO_FAIL_OVER = TimeUnit.SECONDS.toNanos(6);
  private static final long BACKOFF = TimeUnit.MILLISECONDS.toNanos(500);

  private final Client client;
  private final Transport transport;
  private final Thread owner = Thread.currentThread();
  private final String name;
  private final Request request;
  private final Duration delay;
  private final Long waitsUntil;
  private final Runnable onAccepted;
  private final Signal ending;
  private final Loop.Timer retry;
  private final Loop.Timer timeout;
  private final Loop.Timer delayedRelease;
  private final Promise<Hold> granted;
  /** Completes with false if the release showed that the lock was no longer held. */
  private final Promise<Boolean> released;
  private Session session;
  /** The request that the cluster may know, or null. */
  private Write write;
  /** The log index of that request, or null until it is committed. */
  private Long index;
  private long deadline;
  private boolean onlyTries;
  private boolean releasing;
  private volatile Lease lease;
  private volatile Problem lossCause;

  SessionLock(Client client, String name, LockOptions options, Duration patience,
      Runnable onAccepted) {
    this.client = client;
    this.name = name;
    this.onAccepted = onAccepted;
    transport = client.transport();
    request = options.request("session/locks", name);
    delay = options.lockDelay();
    waitsUntil = patience == null ? null : System.nanoTime() + Threads.nanos(patience);
    // A short wait tries first, so that it does not mistake a cached grant for a holder.
    onlyTries = patience != null && Threads.nanos(patience) < TIME_TO_RECALL;
    ending = new Signal(transport.threads());
    retry = transport.loop().timer(this::open);
    timeout = transport.loop().timer(this::onWaitedEnough);
    delayedRelease = transport.loop().timer(this::release);
    granted = transport.loop().<Hold>promise().onAbort(why -> {
      release();
      return why;
    });
    released = transport.loop().promise();
  }

  /** Returns the future hold, which is null if sessions are disabled. */
  Promise<Hold> start() {
    client.add(this);
    transport.loop().post(this::restart);
    return granted;
  }

  void cancel() {
    transport.loop().post(() -> fail(Problem.closed()));
  }

  /** Fails the caller's wait because the client is closing. A granted lock stays held. */
  void failWaiter() {
    granted.fail(Problem.closed());
  }

  /** Returns the rest of the caller's wait, or null if it is unlimited. */
  Duration remaining() {
    return waitsUntil == null ? null : Duration.ofNanos(waitsUntil - System.nanoTime());
  }

  @Override
  public boolean isHeld() {
    return lease != null && lease.isValid();
  }

  @Override
  public Thread owner() {
    return owner;
  }

  @Override
  public boolean isOutstanding() {
    return isHeld() || lease != null && releasing && !released.isDone();
  }

  @Override
  public void signalEnding() {
    if (isHeld()) {
      ending.set();
    }
  }

  // The lock delay ends early if the holder closes its hold.
  @Override
  public void revoke(Problem why) {
    if (isHeld()) {
      lose(why);
      delayedRelease.setIn(Threads.nanos(delay));
    }
  }

  @Override
  public boolean endsLast() {
    return true;
  }

  // Closing the session frees the lock.
  @Override
  public void end() {
    failWaiter();
    if (isHeld()) {
      lose(Problem.closed());
    }
  }

  @Override
  public boolean isWaiting() {
    return index != null && lease == null;
  }

  @Override
  public void onState() {
    var state = session.state();
    if (index == null || state.index() < index) {
      return;
    }
    var fence = state.locks().get(write.sequence());
    if (fence == null) {
      onEnded(new Problem("lock_lost", "an operator broke it"));
    } else if (fence != 0 && lease == null && !state.active()) {
      // The passivation may be complete, and then nothing would revoke this lock.
      fail(new Problem("passive", "the instance became passive while acquiring lock " + name));
    } else if (fence != 0 && lease == null) {
      grant(fence);
    }
  }

  @Override
  public void onEnded(Problem why) {
    // A request that is in flight reports the end of its session through its own outcome.
    if (index != null) {
      forgetRequest();
      if (lease == null) {
        transport.loop().post(this::restart);
      } else {
        lose(why);
        release();
      }
    }
  }

  private void restart() {
    deadline = transport.deadline();
    if (waitsUntil != null && deadline - waitsUntil > TIME_TO_FAIL_OVER) {
      deadline = waitsUntil + TIME_TO_FAIL_OVER;
    }
    open();
  }

  private void open() {
    client.sessions().open(deadline, (opened, failure) -> {
      if (failure != null) {
        fail(failure.error());
      } else if (opened == null) {
        granted.complete(null);
        release();
      } else if (!releasing) {
        session = opened;
        session.join(this);
        write = session.write(request.option("try", onlyTries), deadline, this::onOutcome);
      }
    });
  }

  private void onOutcome(Response response, Failure failure) {
    if (releasing) {
      return;
    }
    if (!session.isValid()) {
      // Whatever the request achieved ends with its session.
      forgetRequest();
      open();
    } else if (failure != null) {
      onRefused(failure);
    } else {
      index = response.index();
      onAccepted.run();
      if (waitsUntil != null) {
        timeout.setAt(onlyTries ? System.nanoTime() + TIME_TO_RECALL : waitsUntil);
      }
      long fence = response.json().number("fence");
      if (fence != 0 && session.state().index() < index) {
        grant(fence);
      } else {
        onState();
      }
      if (isWaiting()) {
        session.join(this);
      }
    }
  }

  private void onRefused(Failure failure) {
    if (failure.is("internal_error")) {
      // The request may have been granted, so the release must still know it.
      fail(failure.error());
      return;
    }
    if (failure.is("indeterminate")) {
      // The release voids the request, so the caller's outcome is definite.
      fail(failure.error().getCause() instanceof Problem cause && !cause.is("indeterminate")
          ? cause : Failure.timedOut("acquiring lock " + name).error());
      return;
    }
    forgetRequest();
    long now = System.nanoTime();
    boolean nodesArePassive = failure.is("passive") && !client.options().followNode()
        && (!failure.committed() || client.sessions().isPaused());
    if (failure.is("held") && onlyTries && waitsUntil - now > 0) {
      onlyTries = false;
      open();
    } else if (nodesArePassive && deadline - now > 2 * BACKOFF) {
      // Polling lets the client notice when a node becomes active.
      session.join(this);
      retry.setIn(BACKOFF);
    } else {
      fail(failure.error());
    }
  }

  private void grant(long fence) {
    timeout.cancel();
    lease = new Lease(transport, session);
    granted.complete(new Hold(new Guard(name, fence), lease, ending, this::close));
  }

  // The caller learns of the timeout after the cancellation, so that it is no longer a waiter then.
  private void onWaitedEnough() {
    var held = new Problem("held", "lock " + name + " is held by another owner");
    releaseWithin(TIME_TO_RECALL);
    released.then((wasHeld, error) -> granted.fail(held));
  }

  private void fail(Problem why) {
    granted.fail(why);
    release();
  }

  private void lose(Problem why) {
    if (lossCause == null) {
      lossCause = why;
    }
    lease.lose();
  }

  private void forgetRequest() {
    timeout.cancel();
    write = null;
    index = null;
    if (session != null) {
      session.leave(this);
    }
  }

  private void close() {
    boolean wasValid = lease.giveBack();
    transport.loop().postUrgent(this::release);
    if (!released.joinOr(true) || !wasValid) {
      var reason = lossCause != null ? lossCause.getMessage()
          : wasValid ? "an operator broke it" : "the client's session expired";
      throw new LockLostException("lock " + name + " was lost: " + reason, Errors.of(lossCause));
    }
  }

  private void release() {
    releaseWithin(Math.min(TIME_TO_RELEASE, Threads.nanos(transport.timeout())));
  }

  /** Releases or cancels the request. After `limit`, that continues in the background. */
  private void releaseWithin(long limit) {
    if (releasing) {
      return;
    }
    releasing = true;
    retry.cancel();
    delayedRelease.cancel();
    released.then((wasHeld, error) -> client.remove(this));
    var pending = write;
    boolean wasAccepted = index != null;
    forgetRequest();
    if (pending != null) {
      pending.abandon();
    }
    if (pending == null || pending.sequence() == 0) {
      released.complete(true);
      return;
    }
    var timer = transport.loop().timer(() -> released.complete(true));
    timer.setIn(limit);
    var free = new Request("DELETE", "session/locks", name).option("request", pending.sequence())
        .in(Lane.RELEASE);
    session.write(free, null, (response, failure) -> {
      timer.cancel();
      if (failure != null && !failure.committed() && wasAccepted) {
        session.abandon(free, failure);
      }
      released.complete(failure != null || response.json().flag("released"));
    });
  }
}
