package coterie;

import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.session.Session;
import coterie.internal.session.Sessions;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/** Drains and reactivates a client as its session's state changes. It runs on the loop. */
final class Lifecycle implements Sessions.Observer {
  /** How long stopped handlers have to return, and revoked locks to be released. */
  static final long GRACE = TimeUnit.SECONDS.toNanos(2);
  private static final long CHECK_INTERVAL = TimeUnit.MILLISECONDS.toNanos(50);
  private static final long LISTENER_CHECK_INTERVAL = TimeUnit.MILLISECONDS.toNanos(5);
  private static final long SLOW_LISTENER = TimeUnit.SECONDS.toNanos(30);

  private final Client client;
  private final Caches caches;
  private final Loop.Timer timer;
  private final Map<Promise<Void>, BooleanSupplier> waiters = new HashMap<>();
  private final CompletableFuture<Void> known = new CompletableFuture<>();
  private volatile Duration drainTime;
  /** The session's state, which the instance's state follows. */
  private volatile boolean sessionIsActive = true;
  private boolean isConfirmed;
  private long index;
  private long stepStartedAt;
  private boolean revoked;

  Lifecycle(Client client, Caches caches) {
    this.client = client;
    this.caches = caches;
    timer = client.transport().loop().timer(this::advance);
    drainTime = client.drain();
    client.transport().loop().onRecovery(() -> timer.setIn(0));
    var options = client.options();
    // Other instances always start active.
    if (!options.enabled() || !options.named() && !options.followNode()) {
      known.complete(null);
    }
    if (!options.enabled()) {
      client.readiness().enterService();
    }
  }

  /** Returns whether background work may start, which it may not during the drain delay. */
  boolean startsWork() {
    return sessionIsActive && client.state() == Instance.State.ACTIVE;
  }

  /** Returns whether the state is no longer an assumption. Any thread may call this. */
  boolean isKnown() {
    return known.isDone();
  }

  /** Runs the action as soon as the state is known, possibly before returning. */
  void whenKnown(Runnable action) {
    known.thenRun(action);
  }

  /** Sets how long a passivation waits for handlers and locks. Any thread may call this. */
  void setDrainTime(Duration time) {
    drainTime = time;
  }

  /** Completes the future once a state with this log index has been processed. */
  void awaitIndex(long wanted, Promise<Void> future) {
    await(future, () -> index >= wanted);
  }

  /** Completes the future once the state is known. */
  void awaitKnown(Promise<Void> future) {
    await(future, this::isKnown);
  }

  /** Completes the future once no passivation is in progress. */
  void awaitDrain(Promise<Void> future) {
    await(future, () -> sessionIsActive || client.state() == Instance.State.PASSIVE);
  }

  /** Completes the future once no activation is in progress. */
  void awaitActivation(Promise<Void> future) {
    await(future, () -> client.state() != Instance.State.ACTIVATING);
  }

  @Override
  public void onState(Session.State next) {
    client.preview().onSession();
    index = next.index();
    boolean hasChanged = sessionIsActive != next.active();
    sessionIsActive = next.active();
    // A new session at a passive node is active until the client has paused it.
    isConfirmed |= next.fromActiveNode() || !next.active();
    if (!isConfirmed) {
      wakeWaiters();
      return;
    }
    if (sessionIsActive && client.state() == Instance.State.ACTIVE) {
      // This also ends a passivation that has not outlasted its drain delay.
      client.readiness().enterService();
    } else if (hasChanged && sessionIsActive) {
      caches.clearLocally();
      enter(Instance.State.ACTIVATING);
      advance();
    } else if (hasChanged) {
      workers().forEach(Worker::requeueWaiting);
      advance();
    }
    known.complete(null);
    wakeWaiters();
  }

  @Override
  public void onUnavailable() {
    client.readiness().enterService();
    known.complete(null);
    wakeWaiters();
  }

  private void await(Promise<Void> future, BooleanSupplier condition) {
    waiters.put(future, condition);
    wakeWaiters();
  }

  /** Takes the next step towards the session's state, if there is one. */
  private void advance() {
    var state = client.state();
    if (state == Instance.State.PASSIVATING) {
      drain();
    } else if (state == Instance.State.ACTIVATING && sessionIsActive) {
      finishActivation();
    } else if (state != Instance.State.PASSIVE && !sessionIsActive) {
      long delay = client.readiness().leaveService();
      if (delay == 0) {
        revoked = false;
        enter(Instance.State.PASSIVATING);
      }
      timer.setIn(delay);
    }
    wakeWaiters();
  }

  private void finishActivation() {
    if (client.parts(StateListener.class).stream().allMatch(StateListener::isIdle)) {
      client.readiness().enterService();
      enter(Instance.State.ACTIVE);
      workers().forEach(Worker::advance);
      return;
    }
    timer.setIn(LISTENER_CHECK_INTERVAL);
    if (System.nanoTime() - stepStartedAt > SLOW_LISTENER) {
      client.transport().loop().reporter().reportRecurring("the instance is not active yet",
          new Problem("timeout", "a state listener has not returned from ACTIVATING"));
    }
  }

  private void drain() {
    var locks = client.parts(HeldLock.class);
    var executors = client.parts(BoundExecutor.class);
    locks.forEach(HeldLock::signalEnding);
    long elapsed = System.nanoTime() - stepStartedAt;
    long limit = revoked ? GRACE : Threads.nanos(drainTime);
    if (elapsed < limit && (workers().anyMatch(Worker::isBusy) || !executors.isEmpty()
        || locks.stream().anyMatch(HeldLock::isOutstanding))) {
      timer.setIn(CHECK_INTERVAL);
      return;
    }
    locks.forEach(lock -> lock.revoke(new Problem("passive", "the instance became passive")));
    if (revoked) {
      enter(Instance.State.PASSIVE);
    } else {
      workers().forEach(Worker::interruptHandlers);
      executors.forEach(BoundExecutor::interrupt);
      stepStartedAt = System.nanoTime();
      revoked = true;
      timer.setIn(0);
    }
  }

  private Stream<Worker> workers() {
    return client.parts(Worker.class).stream().filter(Worker::followsInstance);
  }

  private void enter(Instance.State next) {
    client.setState(next);
    stepStartedAt = System.nanoTime();
    client.parts(StateListener.class).forEach(listener -> listener.offer(next));
  }

  private void wakeWaiters() {
    for (var future : List.copyOf(waiters.keySet())) {
      if (waiters.get(future).getAsBoolean()) {
        future.complete(null);
      }
    }
    waiters.keySet().removeIf(Promise::isDone);
  }
}
