package coterie;

import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.Optional;

/**
 * One call that acquires a lock, a permit or a leadership, with a session if one is available.
 *
 * @param requestBound the request to use without a session
 * @param patience how long to wait for other holders, or null to wait indefinitely
 * @param onAccepted runs on the loop before the call fails, if the cluster had accepted it
 */
record Acquisition(Client client, String name, LockOptions options, Request requestBound,
    Duration patience, Runnable onAccepted) {
  Acquisition(Client client, String name, LockOptions options, Duration patience) {
    this(client, name, options, options.request("locks", name), patience, () -> { });
  }

  /** Blocks until a lock is granted. `cancel` gives up the request. */
  private interface Wait<E extends Exception> {
    Hold await(Promise<Hold> granted, Runnable cancel) throws E;
  }

  Hold acquire() throws InterruptedException {
    return acquire((granted, cancel) -> {
      try {
        return granted.get();
      } catch (InterruptedException e) {
        cancel.run();
        throw e;
      } catch (Problem e) {
        throw Errors.of(e);
      }
    });
  }

  Hold acquireUninterruptibly() {
    return acquire((granted, cancel) -> Calls.join(granted));
  }

  Optional<Hold> tryAcquire() throws InterruptedException {
    try {
      return Optional.of(acquire());
    } catch (CoterieException e) {
      return emptyIfHeld(e);
    }
  }

  /** Rethrows any other error. */
  static Optional<Hold> emptyIfHeld(CoterieException e) {
    if (e.code().equals("held")) {
      return Optional.empty();
    }
    throw e;
  }

  private <E extends Exception> Hold acquire(Wait<E> wait) throws E {
    try {
      return request(wait);
    } catch (CoterieException e) {
      if (e.code().equals("passive")) {
        client.onLockRefusal();
      }
      throw e;
    }
  }

  private <E extends Exception> Hold request(Wait<E> wait) throws E {
    var lock = new SessionLock(client, name, options, patience, onAccepted);
    var hold = wait.await(lock.start(), lock::cancel);
    if (hold != null) {
      return hold;
    }
    var holding = new Holding(client, requestBound, lock.remaining(), onAccepted);
    return wait.await(holding.start(), holding::cancel);
  }
}
