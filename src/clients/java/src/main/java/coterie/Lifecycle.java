package coterie;

import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.session.Session;
import coterie.internal.session.Sessions;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Drains and reactivates a client as its session's state changes. It runs on the loop. */
final class Lifecycle implements Sessions.Observer {
  /** How long stopped handlers have to return, and revoked locks to be released. */
  static final long GRACE = TimeUnit.SECONDS.toNanos(2);
  private static final long CHECK_INTERVAL = TimeUnit.MILLISECONDS.toNanos(50);

  private final Client client;
  private final Caches caches;
  private final Consumer<Instance.State> listener;
  private final Loop.Timer timer;
  private final Map<Promise<Void>, Long> waiters = new HashMap<>();
  private final CompletableFuture<Void> known = new CompletableFuture<>();
  private volatile Duration drainTime;
  private volatile Instance.State state = Instance.State.ACTIVE;
  private long index;
  private long stepStartedAt;
  private boolean revoked;

  Lifecycle(Client client, Caches caches, Consumer<Instance.State> listener) {
    this.client = client;
    this.caches = caches;
    this.listener = listener;
    timer = client.transport().loop().timer(this::drain);
    drainTime = client.drain();
    client.transport().loop().onRecovery(() -> {
      if (state == Instance.State.PASSIVATING) {
        timer.setIn(0);
      }
    });
    var options = client.options();
    // Other instances always start active.
    if (!options.enabled() || !options.named() && !options.followNode()) {
      known.complete(null);
    }
  }

  /** Returns the state. Any thread may call this. */
  Instance.State state() {
    return state;
  }

  /** Runs the action as soon as state() is no longer an assumption, possibly before returning. */
  void whenKnown(Runnable action) {
    known.thenRun(action);
  }

  /** Sets how long a passivation waits for handlers and locks. Any thread may call this. */
  void setDrainTime(Duration time) {
    drainTime = time;
  }

  /** Completes the future once a state with this log index has been processed. */
  void awaitIndex(long wanted, Promise<Void> future) {
    waiters.put(future, wanted);
    wakeWaiters();
  }

  /** Completes the future once no passivation is in progress. */
  void awaitDrain(Promise<Void> future) {
    waiters.put(future, null);
    wakeWaiters();
  }

  @Override
  public void onState(Session.State next) {
    index = next.index();
    if (next.active() && state != Instance.State.ACTIVE) {
      timer.cancel();
      enter(Instance.State.ACTIVATING);
      caches.clearLocally();
      enter(Instance.State.ACTIVE);
    } else if (!next.active() && state == Instance.State.ACTIVE) {
      enter(Instance.State.PASSIVATING);
      workers().forEach(Worker::requeueWaiting);
      stepStartedAt = System.nanoTime();
      revoked = false;
      timer.setIn(0);
    }
    known.complete(null);
    wakeWaiters();
  }

  @Override
  public void onUnavailable() {
    known.complete(null);
  }

  private void drain() {
    var locks = client.parts(HeldLock.class);
    locks.forEach(HeldLock::signalEnding);
    long elapsed = System.nanoTime() - stepStartedAt;
    long limit = revoked ? GRACE : Threads.nanos(drainTime);
    if (elapsed < limit && (workers().anyMatch(Worker::isBusy)
        || locks.stream().anyMatch(HeldLock::isOutstanding))) {
      timer.setIn(CHECK_INTERVAL);
      return;
    }
    locks.forEach(lock -> lock.revoke(new Problem("passive", "the instance became passive")));
    if (revoked) {
      enter(Instance.State.PASSIVE);
      wakeWaiters();
    } else {
      workers().forEach(Worker::interruptHandlers);
      stepStartedAt = System.nanoTime();
      revoked = true;
      timer.setIn(0);
    }
  }

  private Stream<Worker> workers() {
    return client.parts(Worker.class).stream().filter(Worker::followsInstance);
  }

  private void enter(Instance.State next) {
    state = next;
    listener.accept(next);
  }

  private void wakeWaiters() {
    waiters.forEach((future, wanted) -> {
      if (wanted == null ? state != Instance.State.PASSIVATING : index >= wanted) {
        future.complete(null);
      }
    });
    waiters.keySet().removeIf(Promise::isDone);
  }
}
