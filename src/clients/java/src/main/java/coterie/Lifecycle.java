package coterie;

import coterie.internal.Failure;
import coterie.internal.Loop;
import coterie.internal.Session;
import coterie.internal.Threads;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Drains and reactivates a client as its session's state changes. It runs on the loop. */
final class Lifecycle {
  /** How long holders have to release their locks, and stopped handlers to return. */
  static final long GRACE = TimeUnit.SECONDS.toNanos(2);
  private static final long CHECK_INTERVAL = TimeUnit.MILLISECONDS.toNanos(50);

  private final Client client;
  private final Caches caches;
  private final Consumer<Instance.State> listener;
  private final Loop.Timer timer;
  private final Map<CompletableFuture<Void>, Long> waiters = new HashMap<>();
  private volatile Instance.State state = Instance.State.ACTIVE;
  private long index;
  private long stepStartedAt;
  private boolean revoked;

  Lifecycle(Client client, Caches caches, Consumer<Instance.State> listener) {
    this.client = client;
    this.caches = caches;
    this.listener = listener;
    timer = client.transport().loop().timer(this::drain);
  }

  /** Returns the state. Any thread may call this. */
  Instance.State state() {
    return state;
  }

  /** Completes the future once a state with this log index has been processed. */
  void awaitIndex(long wanted, CompletableFuture<Void> future) {
    waiters.put(future, wanted);
    wakeWaiters();
  }

  /** Completes the future once no passivation is in progress. */
  void awaitDrain(CompletableFuture<Void> future) {
    waiters.put(future, null);
    wakeWaiters();
  }

  void onState(Session.State next) {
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
    wakeWaiters();
  }

  private void drain() {
    var locks = client.parts(SessionLock.class);
    locks.forEach(SessionLock::signalEnding);
    long elapsed = System.nanoTime() - stepStartedAt;
    long limit = revoked ? GRACE : Threads.nanos(client.drain());
    if (elapsed < limit && (workers().anyMatch(Worker::isBusy)
        || elapsed < GRACE && locks.stream().anyMatch(SessionLock::isOutstanding))) {
      timer.setIn(CHECK_INTERVAL);
      return;
    }
    locks.forEach(lock -> lock.revoke(Failure.error("passive", "the instance became passive")));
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
    waiters.keySet().removeIf(CompletableFuture::isDone);
  }
}
