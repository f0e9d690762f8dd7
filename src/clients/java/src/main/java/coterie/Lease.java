package coterie;

import coterie.internal.Loop;
import coterie.internal.session.Session;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.Optional;

/** Counts the validity of a hold or of a piece of work down. Once lost, it is lost for good. */
final class Lease {
  private final Signal lost;
  private final Loop loop;
  private final Loop.Timer timer;
  private final Session session;
  private long until;
  private boolean counts;
  private boolean over;

  /** `then` runs on the loop when the time has run out. Until the first renewal none does. */
  Lease(Transport transport, Runnable then) {
    this(transport, null, then);
  }

  /** Creates a lease that lasts no longer than the session. */
  Lease(Transport transport, Session session) {
    this(transport, session, () -> { });
  }

  private Lease(Transport transport, Session session, Runnable then) {
    this.session = session;
    lost = new Signal(transport.threads(), this::isValid);
    loop = transport.loop();
    timer = loop.timer(() -> {
      if (!isValid()) {
        then.run();
      }
    });
  }

  Signal lost() {
    return lost;
  }

  /** Returns the session that the lease was granted to, unless that has ended. */
  Optional<Session> validSession() {
    return Optional.ofNullable(session).filter(Session::isValid);
  }

  synchronized boolean isValid() {
    if (counts && until - System.nanoTime() <= 0 || session != null && !session.isValid()) {
      lose();
    }
    return !over;
  }

  /** Returns the time until a hold's lease expires, or zero if it has ended. */
  synchronized Duration left() {
    long nanos = session == null ? until - System.nanoTime() : session.nanosLeft();
    return isValid() ? Duration.ofNanos(Math.max(nanos, 0)) : Duration.ZERO;
  }

  /** On the loop. What an earlier line has promised stays. */
  synchronized void renew(long time) {
    if (isValid() && (!counts || time - until > 0)) {
      counts = true;
      until = time;
      timer.setAt(time);
    }
  }

  synchronized void lose() {
    if (!over) {
      over = true;
      lost.set();
    }
  }

  /** Ends it without a signal. False when it was lost before. */
  synchronized boolean giveBack() {
    boolean was = isValid();
    over = true;
    if (counts) {
      loop.post(timer::cancel);
    }
    return was;
  }
}
