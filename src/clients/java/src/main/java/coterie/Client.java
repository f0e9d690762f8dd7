package coterie;

import coterie.internal.Failure;
import coterie.internal.Session;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** What the services share, and what is open and has to be ended by close(). */
final class Client {
  private final Transport transport;
  private final Duration drain;
  private final Producer producer;
  private final Set<Part> parts = new HashSet<>();
  private final Set<CursorTurn.Cursor> claimedCursors = new HashSet<>();
  private final Map<CursorTurn.Cursor, NodeProgress> nodeProgress = new ConcurrentHashMap<>();
  private final ExitHook exitHook;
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

  Client(Transport transport, Duration drain, boolean hasExitHook) {
    this.transport = transport;
    this.drain = drain;
    producer = new Producer(transport);
    exitHook = hasExitHook ? new ExitHook(this) : null;
    setExitHookInstalled(true);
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

  /** Returns the modifiable records of the cursors for which a node's cursor has stood in. */
  Map<CursorTurn.Cursor, NodeProgress> nodeProgress() {
    return nodeProgress;
  }

  /**
   * Notes that a consumer uses its node's cursor, and returns the record for its batches. That is
   * empty unless the consumer will change to its instance's cursor once the cluster supports it.
   */
  Optional<NodeProgress> useNodeCursor(CursorTurn.Cursor cursor) {
    if (!transport.options().named() || !transport.options().enabled()) {
      return Optional.empty();
    }
    return Optional.of(nodeProgress.computeIfAbsent(cursor, first -> new NodeProgress()));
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
    transport.loop().post(transport.sessions()::end);
    closeEndedSessions();
    setExitHookInstalled(false);
    transport.close(drain);
  }

  /** Blocks until the sessions that have ended are closed in the cluster. */
  void closeEndedSessions() {
    transport.onLoop(result -> transport.sessions().close().thenRun(() -> result.complete(null)));
  }

  private void setExitHookInstalled(boolean installed) {
    if (exitHook != null) {
      exitHook.setInstalled(installed);
    }
  }

  private static void end(List<Part> some) {
    some.forEach(Part::beginToEnd);
    some.forEach(Part::end);
  }
}
