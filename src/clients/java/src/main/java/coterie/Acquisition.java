package coterie;

import coterie.internal.Problem;
import coterie.internal.transport.Request;
import java.time.Duration;

/**
 * One call that acquires a lock, a permit or a leadership, with a session if one is available.
 *
 * @param requestBound the request to use without a session
 * @param patience how long to wait for other holders, or null to wait indefinitely
 */
record Acquisition(Client client, String name, LockOptions options, Request requestBound,
    Duration patience) {
  Acquisition(Client client, String name, LockOptions options, Duration patience) {
    this(client, name, options, options.request("locks", name), patience);
  }

  Hold acquire() throws InterruptedException {
    var lock = new SessionLock(client, name, options, patience);
    Hold hold;
    try {
      hold = lock.start().get();
    } catch (InterruptedException e) {
      lock.cancel();
      throw e;
    } catch (Problem e) {
      throw Errors.of(e);
    }
    if (hold == null) {
      hold = new Holding(client, requestBound, lock.remaining()).acquire();
    }
    return hold != null ? hold : restOf(lock).acquire();
  }

  Hold acquireUninterruptibly() {
    var lock = new SessionLock(client, name, options, patience);
    var hold = Calls.join(lock.start());
    if (hold == null) {
      hold = new Holding(client, requestBound, lock.remaining()).acquireUninterruptibly();
    }
    return hold != null ? hold : restOf(lock).acquireUninterruptibly();
  }

  /** Returns the rest of a wait that began before the cluster supported sessions. */
  private Acquisition restOf(SessionLock first) {
    return new Acquisition(client, name, options, requestBound, first.remaining());
  }
}
