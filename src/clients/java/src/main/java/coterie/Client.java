package coterie;

import coterie.internal.Attachment;
import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.session.CacheLeases;
import coterie.internal.session.Session;
import coterie.internal.session.SessionOptions;
import coterie.internal.session.Sessions;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** What the services share, and what is open and has to be ended by close(). */
final class Client {
  private final Transport transport;
  private final SessionOptions options;
  private final Settings settings;
  /** The claim on the managed node, or null if the client was created by connect(). */
  private final Attachment attachment;
  private final Sessions sessions;
  private final CacheLeases cacheLeases;
  private final Preview preview;
  private final Calls calls;
  private final Producer producer;
  private final Set<Part> parts = new HashSet<>();
  private final Set<CursorTurn.Cursor> claimedCursors = new HashSet<>();
  private final Map<CursorTurn.Cursor, Long> cursorPositions = new LruMap<>(1000);
  private final Map<CursorTurn.Cursor, Journal.Gap> reportedGaps =
      Collections.synchronizedMap(new LruMap<>(1000));
  /** The cursors whose rewind is over, or null unless they belong to a data directory. */
  private volatile Set<CursorTurn.Cursor> rewound;
  /** The id of the last entry that waitVisible has covered, for each journal. */
  private final Map<String, Long> visible = Collections.synchronizedMap(new LruMap<>(10_000));
  private final Readiness readiness;
  private final Startup startup = new Startup(this);
  private final Stragglers stragglers;
  private final ExitHook exitHook;
  private final AtomicLong lockRefusals = new AtomicLong();
  private volatile Instance.State state = Instance.State.ACTIVE;
  private volatile OptionalLong givenDeadline = OptionalLong.empty();
  private Dispatcher dispatcher;
  /** The number of calls of `withoutNewHolders` in progress. */
  private int lockDrains;
  private boolean closing;
  private boolean closed;

  /** A worker, a listener or a hold. */
  interface Part {
    /** Begins to end, without waiting. */
    default void beginToEnd() { }

    /** Blocks until no callback but the caller is running, or returns false at the deadline. */
    default boolean awaitIdle(long deadline) {
      return true;
    }

    /** Interrupts the callbacks that awaitIdle() has waited for in vain. */
    default void interrupt() { }

    /** Ends whatever has no deadline, and waits for that. */
    default void end() { }

    /** Handlers that finish may still need holds, and take new ones. */
    default boolean endsLast() {
      return false;
    }
  }

  /** The options of Coterie.Builder that concern only the services. */
  record Settings(Duration drain, boolean hasExitHook, boolean interruptible,
      boolean startsInBackground, Duration drainDelay, boolean localCachesOnly,
      List<Middleware> middleware) { }

  Client(Transport transport, SessionOptions options, Settings settings, Attachment attachment) {
    this.transport = transport;
    this.options = options;
    this.settings = settings;
    this.attachment = attachment;
    sessions = new Sessions(transport, options);
    cacheLeases = new CacheLeases(transport);
    preview = new Preview(this);
    calls = new Calls(transport, sessions, preview, settings.interruptible());
    producer = new Producer(transport, sessions);
    readiness = new Readiness(settings.drainDelay());
    stragglers = new Stragglers(transport.loop());
    exitHook = settings.hasExitHook() ? new ExitHook(this, attachment) : null;
    transport.loop().onRecovery(() -> parts(Worker.class).forEach(Worker::recover));
    setExitHookInstalled(true);
  }

  Transport transport() {
    return transport;
  }

  SessionOptions options() {
    return options;
  }

  Sessions sessions() {
    return sessions;
  }

  CacheLeases cacheLeases() {
    return cacheLeases;
  }

  Preview preview() {
    return preview;
  }

  Calls calls() {
    return calls;
  }

  Settings settings() {
    return settings;
  }

  boolean hasManagedNode() {
    return attachment != null;
  }

  Startup startup() {
    return startup;
  }

  Stragglers stragglers() {
    return stragglers;
  }

  Readiness readiness() {
    return readiness;
  }

  /** Returns the instance's state, which counts as ACTIVE until it is known. */
  Instance.State state() {
    return state;
  }

  void setState(Instance.State next) {
    state = next;
  }

  /** Notes that a drain has failed one of the client's lock calls. */
  void onLockRefusal() {
    lockRefusals.incrementAndGet();
  }

  /** Returns a condition that becomes true when a drain next refuses the client a lock. */
  BooleanSupplier watchLockRefusals() {
    long earlier = lockRefusals.get();
    return () -> lockRefusals.get() > earlier;
  }

  Duration drain() {
    return settings.drain();
  }

  /** Returns the deadline of a drain that begins now, and for which the caller gives no time. */
  long defaultDeadline() {
    return System.nanoTime() + Threads.nanos(drain());
  }

  /** Returns the deadline of drainAndClose, once that has begun to drain. */
  OptionalLong givenDeadline() {
    return givenDeadline;
  }

  boolean startsInBackground() {
    return settings.startsInBackground();
  }

  /** Blocks until it can return a session, or null if the client has to work without one. */
  Session awaitSession() {
    return calls.await(openSession(false));
  }

  Promise<Session> openSession(boolean isOptional) {
    return calls.start(
        result -> sessions.open(transport.deadline(), isOptional, Failure.completing(result)));
  }

  /** Fails the promise with this error unless it settles in time. Only the loop may call this. */
  void failAtDeadline(Promise<?> promise, Problem error) {
    var timer = transport.loop().timer(() -> promise.fail(error));
    timer.setAt(transport.deadline());
    promise.then((value, thrown) -> timer.cancel());
  }

  /** Runs the task on the loop. Its promise fails unless the task settles it before the timeout. */
  Promise<Void> startWait(String action, Consumer<Promise<Void>> task) {
    return calls.start(result -> {
      failAtDeadline(result, Failure.timedOut(action).error());
      task.accept(result);
    });
  }

  Producer producer() {
    return producer;
  }

  /** Returns the current session's dispatcher. Only the loop may call this. */
  Dispatcher dispatcher(Session session) {
    if (dispatcher == null || dispatcher.session() != session) {
      dispatcher = new Dispatcher(this, session);
    }
    return dispatcher;
  }

  /** Passes a handler's slot to the current session. Only the loop may call this. */
  void onReturned(WorkItem item) {
    if (dispatcher != null) {
      dispatcher.onReturned(item);
    }
  }

  /** Returns the modifiable set of cursors that are in use. Only the loop may call this. */
  Set<CursorTurn.Cursor> claimedCursors() {
    return claimedCursors;
  }

  /** Returns the modifiable map of the gaps that were reported and may not be passed yet. */
  Map<CursorTurn.Cursor, Journal.Gap> reportedGaps() {
    return reportedGaps;
  }

  /** Ties the instance's cursors to the data directory of the managed node. */
  void rewindCursors() {
    rewound = ConcurrentHashMap.newKeySet();
  }

  /** Returns a request with the parameters that every request for this cursor carries. */
  Request cursorRequest(String method, String route, CursorTurn.Cursor cursor) {
    var request = new Request(method, route, cursor.journal())
        .option("consumer", cursor.consumer());
    return rewound == null || rewound.contains(cursor) ? request : request.option("rewind", true);
  }

  /** Records a response about the instance's cursor, and returns the highest position so far. */
  synchronized long onCursorState(CursorTurn.Cursor cursor, Json state) {
    if (rewound != null && !state.flag("rewinding")) {
      rewound.add(cursor);
    }
    return cursorPositions.merge(cursor, state.number("position"), Math::max);
  }

  void onVisible(String journal, long last) {
    visible.merge(journal, last, Math::max);
  }

  /** Returns the request for a page of the journal, from a node that has the visible entries. */
  Request journalPage(String journal, long after, int limit) {
    var request = Request.get("journals", journal).option("after", after).option("limit", limit);
    long last = visible.getOrDefault(journal, 0L);
    // A node may need a quorum to catch up.
    return last == 0 ? request : request.option("visible", last).in(Lane.READ);
  }

  synchronized <T> List<T> parts(Class<T> type) {
    return parts.stream().filter(type::isInstance).map(type::cast).toList();
  }

  synchronized void add(Part part) {
    if (part instanceof HeldLock lock) {
      admit(lock.owner());
    }
    if (part.endsLast() ? closed : closing) {
      throw Errors.of(Problem.closed());
    }
    parts.add(part);
  }

  synchronized void remove(Part part) {
    parts.remove(part);
  }

  /** Runs the action. Meanwhile, a thread that has no lock blocks if it requests one. */
  void withoutNewHolders(Runnable action) {
    changeLockDrains(1);
    try {
      action.run();
    } finally {
      changeLockDrains(-1);
    }
  }

  /** Asks for the release of the selected locks, and blocks until that or the deadline. */
  void drainLocks(long deadline, Predicate<HeldLock> selected) {
    drainLocks(deadline, selected, () -> { });
  }

  /** The action runs in the step of the loop that finds the last lock released. */
  private void drainLocks(long deadline, Predicate<HeldLock> selected, Runnable onDrained) {
    Threads.waitUntil(deadline, () -> parts(HeldLock.class).isEmpty() || calls.<Boolean>onLoop(
        isDrained -> {
          var locks = parts(HeldLock.class).stream().filter(HeldLock::isOutstanding)
              .filter(selected).toList();
          locks.forEach(HeldLock::signalEnding);
          if (locks.isEmpty()) {
            onDrained.run();
          }
          isDrained.complete(locks.isEmpty());
        }), remaining -> Thread.sleep(20));
  }

  /** `time` is null if the caller has given none. */
  void close(Duration time) {
    readiness.close();
    long deadline = System.nanoTime() + Threads.nanos(time == null ? drain() : time);
    List<Part> some;
    synchronized (this) {
      if (closing) {
        return;
      }
      closing = true;
      givenDeadline = time == null ? OptionalLong.empty() : OptionalLong.of(deadline);
      some = parts.stream().filter(part -> !part.endsLast()).toList();
    }
    var closer = Thread.currentThread();
    Predicate<HeldLock> isAwaited = lock -> time != null
        || attachment != null && lock.owner() != closer && ExitHook.isRunning(lock.owner());
    transport.loop().post(
        () -> parts(HeldLock.class).stream().filter(isAwaited).forEach(HeldLock::signalEnding));
    end(some, deadline);
    withoutNewHolders(() -> {
      // A lock that was granted after the drain would be taken from its holder at once.
      drainLocks(deadline, isAwaited,
          () -> parts(SessionLock.class).forEach(SessionLock::failWaiter));
      synchronized (this) {
        closed = true;
      }
    });
    end(parts(Part.class).stream().filter(Part::endsLast).toList(), deadline);
    transport.loop().post(sessions::end);
    try {
      startup.discardDeferred();
      closeEndedSessions();
    } finally {
      transport.loop().close(drain());
      if (attachment != null) {
        attachment.close();
      }
      // If the JVM begins to exit before this point, the hook waits for the node's handover.
      setExitHookInstalled(false);
    }
  }

  /** Ends one part, whose callbacks get the default drain time. */
  void end(Part part) {
    end(List.of(part), defaultDeadline());
  }

  /** Blocks until the sessions that have ended are closed in the cluster. */
  void closeEndedSessions() {
    calls.onLoop(result -> sessions.close(() -> result.complete(null)));
  }

  private synchronized void admit(Thread owner) {
    if (lockDrains > 0
        && parts(HeldLock.class).stream().noneMatch(one -> one.owner() == owner && one.isHeld())) {
      Threads.waitOn(this, transport.deadline(), () -> lockDrains == 0);
    }
  }

  private synchronized void changeLockDrains(int change) {
    lockDrains += change;
    notifyAll();
  }

  private void setExitHookInstalled(boolean installed) {
    if (exitHook != null) {
      exitHook.setInstalled(installed);
    }
  }

  /** Callbacks that outlast the deadline are interrupted, and then get the default drain time. */
  private void end(List<Part> some, long deadline) {
    some.forEach(Part::beginToEnd);
    var busy = some.stream().filter(part -> !part.awaitIdle(deadline)).toList();
    busy.forEach(Part::interrupt);
    long limit = defaultDeadline();
    some.forEach(Part::end);
    busy.forEach(part -> part.awaitIdle(limit));
  }
}
