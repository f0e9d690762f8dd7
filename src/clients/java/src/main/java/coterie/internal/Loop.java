package coterie.internal;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.util.Queue;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;

/** The one thread that serves all sockets and timers. Only post and close are for other threads. */
public final class Loop {
  /** How many generations of tasks run before the sockets and timers get their next turn. */
  private static final int TASK_ROUNDS = 4;

  private final Selector selector;
  private final Thread thread = new Thread(null, this::run, "coterie-io", 0, false);
  private final Threads threads;
  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
  private final TreeSet<Timer> timers = new TreeSet<>();
  private final ByteBuffer buffer = ByteBuffer.allocate(64 << 10);
  private long lastTimer;
  private volatile boolean sleeping;
  private volatile boolean ended;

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

  Loop(Threads threads) {
    this.threads = threads;
    try {
      selector = Selector.open();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    thread.setDaemon(true);
    thread.start();
  }

  /** Tasks run in this order. After close they are dropped. */
  public void post(Runnable task) {
    if (!ended) {
      tasks.add(task);
      if (sleeping) {
        selector.wakeup();
      }
    }
  }

  public Timer timer(Runnable task) {
    return new Timer(task);
  }

  /** For one read. What it holds is used up before the next. */
  ByteBuffer buffer() {
    return buffer.clear();
  }

  SelectionKey register(SocketChannel channel, Link link) throws IOException {
    return channel.register(selector, 0, link);
  }

  /** Runs what was posted, breaks all links, and waits for the thread. */
  void close() {
    post(() -> ended = true);
    Threads.join(thread, System.nanoTime() + TimeUnit.MINUTES.toNanos(1));
  }

  // Sockets come before timers: after a pause of this process a stream is not silent.
  private void run() {
    try (selector) {
      while (!ended) {
        select();
        for (var key : selector.selectedKeys()) {
          guarded(((Link) key.attachment())::pump);
        }
        selector.selectedKeys().clear();
        runTasks();
        long now = System.nanoTime();
        while (!timers.isEmpty() && timers.first().due - now <= 0) {
          guarded(timers.pollFirst().task);
        }
      }
      for (var key : selector.keys().toArray(new SelectionKey[0])) {
        var link = (Link) key.attachment();
        guarded(() -> link.fail(new IOException("the client was closed")));
        link.close();
      }
    } catch (IOException e) {
      Log.warn("the client's I/O thread stopped because it cannot poll its sockets", e);
    }
  }

  private void runTasks() {
    for (int round = 0; round < TASK_ROUNDS; round++) {
      for (int left = tasks.size(); left > 0; left--) {
        guarded(tasks.remove());
      }
    }
  }

  private void select() throws IOException {
    // Whoever interrupts all threads of a plugin would make this spin.
    Thread.interrupted();
    // The flag is set first, so either post() sees it or the check below sees the task.
    sleeping = true;
    if (!tasks.isEmpty()) {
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
    } catch (RuntimeException | OutOfMemoryError e) {
      threads.warn("unexpected error on the client's I/O thread", e);
    }
  }
}
