package coterie;

import coterie.internal.Failure;
import coterie.internal.Session;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** What the services share, and what is open and has to be ended by close(). */
final class Client {
  private final Transport transport;
  private final Duration drain;
  private final Producer producer;
  private final Set<Part> parts = new HashSet<>();
  private final ExitHook exitHook = new ExitHook(this);
  private final Set<CursorTurn.Cursor> claimedCursors = new HashSet<>();
  private Dispatcher dispatcher;
  private boolean closing;
  private boolean closed;

  /** A worker, a listener or a hold. */
  interface Part {
    /** Begins to end, without waiting. */
    default void beginToEnd() { }

    /** Ends, and waits for that. */
    void end();

    /** Handlers that finish may still need holds, and take new ones. */
    default boolean endsLast() {
      return false;
    }
  }

  Client(Transport transport, Duration drain) {
    this.transport = transport;
    this.drain = drain;
    producer = new Producer(transport);
    exitHook.setInstalled(transport.options().enabled());
  }

  Transport transport() {
    return transport;
  }

  Duration drain() {
    return drain;
  }

  Producer producer() {
    return producer;
  }

  /** Returns the current session's dispatcher. Only the loop may call this. */
  Dispatcher dispatcher(Session session) {
    if (dispatcher == null || dispatcher.session() != session) {
      dispatcher = new Dispatcher(transport, session);
    }
    return dispatcher;
  }

  /** Returns the modifiable set of cursors that are in use. Only the loop may call this. */
  Set<CursorTurn.Cursor> claimedCursors() {
    return claimedCursors;
  }

  synchronized <T> List<T> parts(Class<T> type) {
    return parts.stream().filter(type::isInstance).map(type::cast).toList();
  }

  synchronized void add(Part part) {
    if (part.endsLast() ? closed : closing) {
      throw Failure.closed();
    }
    parts.add(part);
  }

  synchronized void remove(Part part) {
    parts.remove(part);
  }

  void close() {
    List<Part> some;
    synchronized (this) {
      if (closing) {
        return;
      }
      closing = true;
      some = parts.stream().filter(part -> !part.endsLast()).toList();
    }
    end(some);
    synchronized (this) {
      closed = true;
      some = parts.stream().filter(Part::endsLast).toList();
    }
    end(some);
    closeSessions(true);
    exitHook.setInstalled(false);
    transport.close(drain);
  }

  /** Blocks until the sessions are closed. Unless `isFinal`, the client continues without them. */
  void closeSessions(boolean isFinal) {
    transport.onLoop(result -> {
      transport.sessions().end(isFinal);
      transport.sessions().close().thenRun(() -> result.complete(null));
    });
  }

  private static void end(List<Part> some) {
    some.forEach(Part::beginToEnd);
    some.forEach(Part::end);
  }
}
