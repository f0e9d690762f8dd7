package coterie;

import coterie.internal.Failure;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** What the services share, and what is open and has to be ended by close(). */
final class Client {
  private final Transport transport;
  private final Duration drain;
  private final Set<Part> parts = new HashSet<>();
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
  }

  Transport transport() {
    return transport;
  }

  Duration drain() {
    return drain;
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
    transport.close(drain);
  }

  private static void end(List<Part> some) {
    some.forEach(Part::beginToEnd);
    some.forEach(Part::end);
  }
}
