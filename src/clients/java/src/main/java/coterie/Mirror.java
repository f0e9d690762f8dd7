package coterie;

import coterie.internal.Problem;
import coterie.internal.Promise;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;

/**
 * Follows a watch in the background, for a value that is read from memory. The stream reconnects
 * without a time limit, so only the wait for the first value can time out. This class is
 * thread-safe.
 */
final class Mirror implements AutoCloseable {
  private final Client client;
  private final String description;
  private final AtomicBoolean loaded = new AtomicBoolean();
  /** The callers that wait for the first value. Only the loop uses this set. */
  private final Set<Promise<Void>> waiters = new HashSet<>();
  private final Subscription subscription;
  private volatile Problem failure;

  /** `listener` applies an event, and returns true once the value is available. */
  <E> Mirror(Client client, String description, Watch<E> watch, Predicate<E> listener) {
    this.client = client;
    this.description = description;
    subscription = watch.listenInBackground(event -> {
      if (listener.test(event) && !loaded.getAndSet(true)) {
        wakeWaiters();
      }
    });
    subscription.ended().onSet(() -> {
      failure = subscription.failure().map(e -> new Problem(e.code(), e.getMessage(), e))
          .orElseGet(() -> new Problem("client_closed", description + " was closed"));
      wakeWaiters();
    });
  }

  /** Blocks until the first value is available. Afterwards, it returns at once. */
  void awaitLoaded() {
    if (!loaded.get()) {
      client.calls().await(client.startWait("reading " + description, waiter -> {
        waiters.add(waiter);
        waiter.then((none, error) -> waiters.remove(waiter));
        wakeWaiters();
      }));
    }
  }

  @Override
  public void close() {
    subscription.close();
  }

  private void wakeWaiters() {
    client.transport().loop().post(() -> {
      if (loaded.get() || failure != null) {
        List.copyOf(waiters).forEach(one -> one.settle(null, loaded.get() ? null : failure));
      }
    });
  }
}
