package coterie.internal;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/**
 * The one thread that serves all sockets and timers. Other threads may post tasks, create timers
 * and promises, and close it.
 *
 * <p>An Error, such as a full heap, can stop a task halfway. The loop then recovers: it aborts all
 * promises, breaks all connections, and lets each long-running activity start over.
 */
public final class Loop {
  /** How many ordinary tasks run before the sockets, timers and urgent tasks get their turn. */
  private static final int TASKS_PER_TURN = 1024;
  /** A recovery waits this long for free memory, so that it is not itself stopped halfway. */
  private static final long MEMORY_WAIT = TimeUnit.SECONDS.toNanos(1);
  private static final int MEMORY_TO_RECOVER = 2 << 20;

  private final Selector selector;
  private final Thread thread = new Thread(null, this::serve, Product.NAME + "-io", 0, false);
  private final Threads threads = new Threads(this::onThreadShortage);
  private final Timer threadRetry = new Timer(threads::startBacklog);
  private final Reporter reporter;
  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
  private final Queue<Runnable> urgentTasks = new ConcurrentLinkedQueue<>();
  private final TreeSet<Timer> timers = new TreeSet<>();
  private final Set<Promise<?>> promises = ConcurrentHashMap.newKeySet();
  private final Set<Runnable> recoveries = ConcurrentHashMap.newKeySet();
  private final ByteBuffer buffer = ByteBuffer.allocate(64 << 10);
  private long lastTimer;
  /** The error from which the loop has yet to recover, or null. */
  private Throwable damage;
  private volatile boolean sleeping;
  private volatile boolean ended;

  /** A connection that the loop serves. */
  public interface Connection {
    /** Writes and reads what is possible without waiting. */
    void pump();

    /** Reports to the connection's user that nothing more is read or written. */
    void fail(IOException why);

    void close();
  }

  /** Runs its task once for each time that it is set. */
  public final class Timer implements Comparable<Timer> {
    private final Runnable task;
    private long due;
    /** Orders timers that are due at the same time. It is 0 for a new or cancelled timer. */
    private long number;

    private Timer(Runnable task) {
      this.task = task;
    }

    /** At that value of System.nanoTime(), in place of any time set before. */
    public void setAt(long time) {
      cancel();
      due = time;
      number = ++lastTimer;
      timers.add(this);
    }

    public void setIn(long nanos) {
      setAt(System.nanoTime() + nanos);
    }

    public void cancel() {
      if (number != 0) {
        timers.remove(this);
        number = 0;
      }
    }

    @Override
    public int compareTo(Timer other) {
      return due == other.due ? Long.compare(number, other.number) : Long.signum(due - other.due);
    }
  }

  /** `onError` receives the background errors, on a callback thread. */
  public Loop(Consumer<Problem> onError) {
    reporter = new Reporter(threads, onError);
    try {
      selector = Selector.open();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    thread.setDaemon(true);
    thread.start();
  }

  public Threads threads() {
    return threads;
  }

  public Reporter reporter() {
    return reporter;
  }

  /** Tasks run in this order. After close they are dropped. */
  public void post(Runnable task) {
    add(tasks, task);
  }

  /** Posts a task that runs in this turn or the next, however many ordinary tasks are waiting. */
  public void postUrgent(Runnable task) {
    add(urgentTasks, task);
  }

  public Timer timer(Runnable task) {
    return new Timer(task);
  }

  /** Returns a new promise, which has already failed if the loop has ended. */
  public <T> Promise<T> promise() {
    return track(new Promise<T>(this));
  }

  /**
   * Returns a new promise that is about to follow a step which has already started. The step may
   * have been sent even if another thread has closed the loop since then.
   */
  public <T> Promise<T> promiseAfter(Promise<?> step) {
    return track(new Promise<T>(this).onAbort(step::errorOrIndeterminate));
  }

  /** Runs the action after each Error on the loop, to restart whatever that may have stopped. */
  public void onRecovery(Runnable action) {
    recoveries.add(action);
  }

  public void cancelRecovery(Runnable action) {
    recoveries.remove(action);
  }

  /** For one read. What it holds is used up before the next. */
  public ByteBuffer buffer() {
    return buffer.clear();
  }

  public SelectionKey register(SocketChannel channel, Connection connection) throws IOException {
    return channel.register(selector, 0, connection);
  }

  /** Runs what was posted, ends all connections and promises, and waits for all threads. */
  public void close(Duration patience) {
    post(() -> ended = true);
    Threads.join(thread, System.nanoTime() + TimeUnit.MINUTES.toNanos(1));
    threads.close(patience);
  }

  boolean isCurrent() {
    return Thread.currentThread() == thread;
  }

  boolean hasEnded() {
    return ended;
  }

  /** Runs the task now if the loop is the caller, and otherwise posts it. */
  void run(Runnable task) {
    if (isCurrent()) {
      guarded(task);
    } else {
      post(task);
    }
  }

  void forget(Promise<?> promise) {
    promises.remove(promise);
  }

  private <T> Promise<T> track(Promise<T> promise) {
    promises.add(promise);
    if (ended) {
      promise.abort(Problem.closed());
    }
    return promise;
  }

  private void add(Queue<Runnable> queue, Runnable task) {
    if (!ended) {
      queue.add(task);
      if (sleeping) {
        selector.wakeup();
      }
    }
  }

  private void onThreadShortage() {
    postUrgent(() -> threadRetry.setIn(Threads.RETRY_INTERVAL));
  }

  private void serve() {
    while (!ended) {
      try {
        if (damage != null) {
          guarded(this::recover);
        }
        turn();
      } catch (Throwable e) {
        damage = e;
      }
    }
    guarded(() -> abortAll(Problem.closed()));
    guarded(() -> connections().forEach(Connection::close));
    try {
      selector.close();
    } catch (IOException e) {
      Log.warn("the client cannot close its selector", e);
    }
  }

  private void turn() throws IOException {
    select();
    serveReady();
    long now = System.nanoTime();
    // A response that arrived during a pause of this process must be read before its timeout runs.
    if (hasDueTimer(now)) {
      selector.selectNow();
      serveReady();
    }
    while (hasDueTimer(now)) {
      guarded(timers.pollFirst().task);
    }
    runTasks(urgentTasks);
  }

  private void serveReady() {
    for (var key : selector.selectedKeys()) {
      guarded(((Connection) key.attachment())::pump);
    }
    selector.selectedKeys().clear();
    runTasks(tasks);
  }

  private boolean hasDueTimer(long now) {
    return damage == null && !timers.isEmpty() && timers.first().due - now <= 0;
  }

  // The first task always runs, so that close() succeeds even if every recovery fails.
  private void runTasks(Queue<Runnable> queue) {
    for (int left = TASKS_PER_TURN; left > 0 && !queue.isEmpty(); left--) {
      guarded(queue.remove());
      if (damage != null) {
        return;
      }
    }
  }

  private void select() throws IOException {
    // Whoever interrupts all threads of a plugin would make this spin.
    Thread.interrupted();
    // The flag is set first, so either post() sees it or the check below sees the task.
    sleeping = true;
    if (!tasks.isEmpty() || !urgentTasks.isEmpty() || damage != null) {
      selector.selectNow();
    } else if (timers.isEmpty()) {
      selector.select();
    } else {
      selector.select(Math.max(1, (timers.first().due - System.nanoTime()) / 1_000_000 + 1));
    }
    sleeping = false;
  }

  private void guarded(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException e) {
      threads.execute(() -> Log.warn("unexpected error on the client's I/O thread", e));
    } catch (Throwable e) {
      damage = e;
    }
  }

  private void recover() {
    long deadline = System.nanoTime() + MEMORY_WAIT;
    do {
      LockSupport.parkNanos(Threads.RETRY_INTERVAL);
    } while (!hasFreeMemory() && deadline - System.nanoTime() > 0);
    var why = new Problem("unavailable", "the client's I/O thread encountered " + damage, damage);
    damage = null;
    abortAll(why);
    for (var action : List.copyOf(recoveries)) {
      guarded(action);
    }
    threads.startBacklog();
    reporter.reportRecurring("the client has reset its connections and its session", why);
  }

  private static boolean hasFreeMemory() {
    try {
      Reference.reachabilityFence(new byte[MEMORY_TO_RECOVER]);
      return true;
    } catch (OutOfMemoryError e) {
      return false;
    }
  }

  private void abortAll(Problem why) {
    for (var promise : List.copyOf(promises)) {
      guarded(() -> promise.abort(why));
      if (!promise.isDone()) {
        // The operation could not even be stopped, so nothing is known about its effect.
        promise.fail(Problem.indeterminate("the call", why));
      }
    }
    for (var connection : connections()) {
      guarded(() -> connection.fail(new IOException(why.getMessage())));
    }
  }

  private List<Connection> connections() {
    return selector.keys().stream().map(key -> (Connection) key.attachment()).toList();
  }
}
