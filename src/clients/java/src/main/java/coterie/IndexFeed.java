package coterie;

import coterie.internal.Context;
import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Threads;
import coterie.internal.transport.Addresses;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Passes a journal's entries to a local {@link Index} in the background, until it or its client is
 * closed. Create it with {@link Journal#indexFeed}. This class is thread-safe.
 */
public final class IndexFeed implements AutoCloseable {
  /** This bounds the time that a frozen node can cost. */
  private static final Duration POLL = Duration.ofSeconds(5);
  /** A feed is current for this long after a read, which lets the next poll's response arrive. */
  private static final long CURRENT_TIME = POLL.plusMillis(500).toNanos();
  /** A poll that starts later than this after a read might outlast CURRENT_TIME. */
  private static final long LATEST_POLL = TimeUnit.MILLISECONDS.toNanos(250);
  private static final long CHECK_INTERVAL = TimeUnit.SECONDS.toNanos(1);
  private static final long MIN_BACKOFF = TimeUnit.SECONDS.toNanos(1);
  private static final long MAX_BACKOFF = TimeUnit.MINUTES.toNanos(1);
  private static final long FOREVER = Long.MAX_VALUE / 2;

  private final Client client;
  private final String journal;
  private final Index index;
  private final int batchSize;
  private final Signal stop;
  private final Object lock = new Object();
  private final Client.Part part = new Client.Part() {
    @Override
    public void beginToEnd() {
      update(stop::set);
    }

    @Override
    public boolean awaitIdle(long deadline) {
      synchronized (lock) {
        return runner == Thread.currentThread()
            || Threads.waitOn(lock, deadline, () -> progress.state() == State.STOPPED);
      }
    }

    @Override
    public void interrupt() {
      synchronized (lock) {
        if (runner != null) {
          runner.interrupt();
        }
      }
    }
  };

  // The lock guards these fields.
  private Progress progress = new Progress(State.CATCHING_UP, 0, 0, Optional.empty());
  private Thread runner;
  /** Whether the node has found no gap after the position. */
  private boolean isVerified;
  /** This names the cluster of that node. */
  private long history;
  /** The number of calls of rebuild(), and how many of them a finished rebuild covers. */
  private long requested;
  private long served;
  /** This is null unless a method of the index is running or the feed is backing off. */
  private Monitor monitor;
  /** Whether the node lacked a quorum at the latest check since the last successful step. */
  private boolean lacksQuorum;
  /** Whether the node has regained its quorum since the latest step began. */
  private boolean regainedQuorum;

  // Only the feed's thread uses these fields.
  /** This is null while there is no index. */
  private Long position;
  /** Whether only the index knows its position. */
  private boolean mustAsk = true;
  /** Whether the previous step was a rebuild. */
  private boolean wasRebuilt;
  /** The System.nanoTime() at which the latest step was read. */
  private long readAt;

  /**
   * The methods through which a feed maintains your index. They all run on the feed's thread. If
   * one throws, the feed reports that to {@link Coterie.Builder#onError} and backs off, at most
   * until its node regains a quorum. It then calls {@link #position} to find out where to resume.
   */
  public interface Index {
    /** Returns the id that is stored with the index, or 0 if there is no index. */
    long position() throws Exception;

    /** Adds the entries, and stores the last one's id with them. Entries may be repeated. */
    void add(List<Journal.Entry> entries) throws Exception;

    /**
     * Builds the index from your own data, and then stores {@link Rebuild#position} with it. Until
     * then, keep the old index or store 0. To replay the retained entries instead, clear the index
     * and store 0.
     */
    void rebuild(Rebuild rebuild) throws Exception;
  }

  /**
   * The argument of {@link Index#rebuild}.
   *
   * @param position the id to store with an index that you build from your own data
   * @param gap whether entries have expired, or the index is from before a restore or from another
   *     cluster, so that a replay of the journal may be incomplete
   * @param stop a signal that is set when the feed closes
   */
  public record Rebuild(long position, boolean gap, Signal stop) { }

  /**
   * The current activity of a feed. {@code CURRENT} and {@code CATCHING_UP} are healthy, and a busy
   * feed alternates between them. While {@code REBUILDING}, the index may be incomplete.
   * {@code RETRYING} follows a failure, and {@code STOPPED} is final.
   *
   * <p>A feed is not {@code CURRENT} while a method of the index runs, or if no node has responded
   * for about five seconds.
   */
  public enum State { REBUILDING, CATCHING_UP, CURRENT, RETRYING, STOPPED }

  /**
   * The status of a feed.
   *
   * @param position the id of the last indexed entry
   * @param behind the number of entries that follow it, which is updated about once a second while
   *     a method of the index runs or the feed backs off
   * @param error the latest failure, until the feed has recovered
   */
  public record Progress(State state, long position, long behind, Optional<String> error) { }

  /** Checks the backlog and the node's quorum on the loop, while the feed's thread cannot read. */
  private final class Monitor {
    private final Loop loop = client.transport().loop();
    private final Loop.Timer timer = loop.timer(this::check);
    /** The backlog consists of the entries after this id. */
    private final long after;

    Monitor(long after) {
      this.after = after;
    }

    /** The caller must hold the lock. */
    void start(long delay) {
      monitor = this;
      loop.post(() -> timer.setIn(delay));
    }

    /** The caller must hold the lock. */
    void stop() {
      monitor = null;
      loop.post(timer::cancel);
    }

    private void check() {
      fetch(Addresses.briefStatus(), status -> {
        boolean hasQuorum = status != null && status.flag("quorum");
        regainedQuorum |= lacksQuorum && hasQuorum;
        lacksQuorum = !hasQuorum;
        count();
      });
    }

    private void count() {
      var request = Request.get("journals", journal).option("after", after);
      fetch(request.option("limit", 1), page -> {
        if (page != null) {
          long behind = page.list("items").size() + page.number("behind");
          show(progress.state(), progress.position(), behind);
        }
        timer.setIn(CHECK_INTERVAL);
      });
    }

    /** Passes the response or null to the callback, under the lock and unless this has stopped. */
    private void fetch(Request request, Consumer<Json> callback) {
      var limit = Duration.ofNanos(client.options().attemptTimeout());
      client.transport().fetch(request.once().within(limit), (response, error) -> update(() -> {
        if (monitor == this) {
          callback.accept(response);
        }
      }));
    }
  }

  IndexFeed(Client client, String journal, Index index, int batchSize) {
    this.client = client;
    this.journal = journal;
    this.index = index;
    this.batchSize = batchSize;
    var threads = client.transport().loop().threads();
    stop = new Signal(threads);
    client.add(part);
    threads.execute(Context.current().bind(this::run));
  }

  /** Returns the feed's status, without contacting a node. */
  public Progress progress() {
    synchronized (lock) {
      return progress;
    }
  }

  /** Requests a rebuild and returns at once. A running method of the index finishes first. */
  public void rebuild() {
    update(() -> requested++);
  }

  /**
   * Blocks until the index has every entry that was acknowledged anywhere before this call. Returns
   * false if the timeout elapses first. This needs a quorum.
   *
   * @throws CoterieException with the code {@code closed} if the feed is closed
   * @throws IllegalStateException if a method of the index is the caller
   */
  public boolean waitCurrent(Duration timeout) throws InterruptedException {
    long deadline = System.nanoTime() + Threads.nanos(timeout);
    synchronized (lock) {
      if (runner == Thread.currentThread()) {
        throw new IllegalStateException("a method of the index cannot wait for its own feed");
      }
    }
    var cursor = new Journal(client, journal).currentCursor(timeout).orElse(null);
    if (cursor == null) {
      return false;
    }
    synchronized (lock) {
      while (!stop.isSet()) {
        if (isVerified && history == cursor.number("history")
            && served == requested && progress.position() >= cursor.number("last")) {
          return true;
        } else if (deadline - System.nanoTime() <= 0) {
          return false;
        }
        TimeUnit.NANOSECONDS.timedWait(lock, deadline - System.nanoTime());
      }
    }
    throw Errors.of("closed", "the index feed is closed");
  }

  /**
   * Stops the feed, and waits for a running method of the index unless that is the caller. A method
   * that outlasts {@link Coterie.Builder#drain} is interrupted, and gets as long again.
   */
  @Override
  public void close() {
    client.end(part);
  }

  private void run() {
    update(() -> runner = Thread.currentThread());
    try {
      for (long backoff = 0; !stop.isSet(); ) {
        try {
          step();
          backoff = wasRebuilt ? backoff : 0;
        } catch (Problem e) {
          backoff = Math.min(Math.max(2 * backoff, MIN_BACKOFF), MAX_BACKOFF);
          backOff(e, backoff);
        }
      }
    } finally {
      update(() -> {
        stop.set();
        runner = null;
        show(State.STOPPED, progress.position(), progress.behind());
      });
      client.remove(part);
    }
  }

  private void backOff(Problem error, long nanos) {
    if (stop.isSet()) {
      return;
    }
    wasRebuilt = false;
    client.transport().loop().reporter()
        .report("cannot update the index of journal " + journal, error);
    synchronized (lock) {
      isVerified = false;
      progress = new Progress(State.RETRYING, progress.position(), progress.behind(),
          Optional.of(error.getMessage()));
      long seen = requested;
      new Monitor(progress.position()).start(0);
      await(nanos, () -> stop.isSet() || requested > seen || regainedQuorum);
      monitor.stop();
    }
  }

  private void step() throws Problem {
    update(() -> regainedQuorum = false);
    if (mustAsk) {
      long stored = storedPosition();
      boolean isReplaying = position != null && position < 0;
      position = stored == 0 ? null : Long.valueOf(isReplaying ? -stored - 1 : stored);
      mustAsk = false;
      update(() -> show(progress.state(), stored, progress.behind()));
    }
    long seen;
    boolean isRequested;
    synchronized (lock) {
      seen = requested;
      isRequested = requested > served;
    }
    var step = nextStep(isRequested ? null : position, seen);
    if (step == null) {
      return;
    } else if (!step.has("rebuild")) {
      add(step);
    } else if (wasRebuilt && !isRequested) {
      throw new Problem("index_failed", "the rebuilt index already has a gap: store the position"
          + " that rebuild receives, and keep the retention longer than a rebuild");
    } else {
      rebuildIndex(step.object("rebuild"));
      update(() -> served = seen);
    }
  }

  private void add(Json step) throws Problem {
    List<Journal.Entry> entries = step.objects("items", Journal.Entry::of);
    long after = step.number("after");
    long behind = step.number("behind");
    if (!entries.isEmpty()) {
      update(() -> show(State.CATCHING_UP, progress.position(), entries.size() + behind));
      invoke("add", progress().position(), () -> {
        index.add(entries);
        return null;
      });
    }
    position = after;
    wasRebuilt = false;
    update(() -> {
      isVerified = true;
      lacksQuorum = false;
      history = step.number("history");
      // The monitor may have counted entries that arrived during the call.
      long left = entries.isEmpty() ? behind : Math.max(behind, progress.behind() - entries.size());
      var state = left == 0 && sinceRead() < CURRENT_TIME ? State.CURRENT : State.CATCHING_UP;
      // A replay may have negative positions.
      progress = new Progress(state, Math.max(after, -after - 1), left, Optional.empty());
    });
  }

  private void rebuildIndex(Json order) throws Problem {
    update(() -> {
      isVerified = false;
      show(State.REBUILDING, 0, 0);
    });
    invoke("rebuild", order.number("position"), () -> {
      index.rebuild(new Rebuild(order.number("position"), order.flag("gap"), stop));
      return null;
    });
    if (!stop.isSet()) {
      long stored = storedPosition();
      position = stored == 0 ? order.number("oldest") : stored;
      wasRebuilt = true;
    }
  }

  private long storedPosition() throws Problem {
    return invoke("position", progress().position(), () -> {
      long stored = index.position();
      if (stored < 0) {
        throw new IllegalStateException("it returned " + stored + " instead of an id or 0");
      }
      return stored;
    });
  }

  private <T> T invoke(String name, long after, Callable<T> method) throws Problem {
    update(() -> new Monitor(after).start(CHECK_INTERVAL));
    try {
      return method.call();
    } catch (Throwable e) {
      mustAsk = true;
      throw new Problem("index_failed", "the index's method " + name + " failed: " + e, e);
    } finally {
      update(() -> monitor.stop());
    }
  }

  /** Returns null if the feed has to stop or to rebuild instead, or is no longer current. */
  private Json nextStep(Long after, long seen) throws Problem {
    var request = Request.get("index-feeds", journal).option("after", after)
        .option("limit", batchSize);
    boolean isCurrent = progress().state() == State.CURRENT;
    if (after != null && isCurrent && sinceRead() < LATEST_POLL) {
      request.option("wait_ms", POLL).taking(POLL).followingState();
    }
    var reading = client.calls().send(request);
    var isSettled = new boolean[1];
    reading.onSettled((response, error) -> update(() -> isSettled[0] = true));
    synchronized (lock) {
      long limit = isCurrent ? CURRENT_TIME - sinceRead() : FOREVER;
      if (!await(limit, () -> isSettled[0] || stop.isSet() || requested > seen)) {
        show(State.CATCHING_UP, progress.position(), progress.behind());
      }
      if (!isSettled[0] || stop.isSet()) {
        client.calls().abort(reading, Problem.interrupted());
        return null;
      }
    }
    readAt = System.nanoTime();
    return reading.join().json();
  }

  private long sinceRead() {
    return System.nanoTime() - readAt;
  }

  /** The caller must hold the lock. */
  private void show(State state, long at, long behind) {
    progress = new Progress(state, at, behind, progress.error());
  }

  /** The caller must hold the lock. */
  private boolean await(long nanos, BooleanSupplier condition) {
    return Threads.waitOn(lock, System.nanoTime() + nanos, condition);
  }

  private void update(Runnable change) {
    synchronized (lock) {
      change.run();
      lock.notifyAll();
    }
  }
}
