package coterie.internal;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * Completes the application's futures outside the loop, because their dependent stages may block.
 * One callback thread is normally enough. Another one joins whenever the queue stalls.
 */
public final class Completions implements Executor {
  private static final int MAX_THREADS = 256;
  private static final long STALL = TimeUnit.MILLISECONDS.toNanos(10);

  private final Loop loop;
  private final Loop.Timer check;
  private final Deque<Runnable> tasks = new ArrayDeque<>();
  private int threads;
  private long takenAt;
  private boolean checking;

  public Completions(Loop loop) {
    this.loop = loop;
    check = loop.timer(this::check);
    loop.onRecovery(this::check);
  }

  /** Queues the task if the loop is the caller, and otherwise runs it at once. */
  @Override
  public void execute(Runnable task) {
    if (!loop.isCurrent()) {
      task.run();
    } else if (loop.hasEnded()) {
      // No timer can add threads any more, so this task must not wait behind a blocked one.
      enqueue(task, MAX_THREADS);
    } else {
      enqueue(task, 1);
    }
  }

  private synchronized void enqueue(Runnable task, int wantedThreads) {
    tasks.add(task);
    if (threads < wantedThreads) {
      addThread();
    }
    if (!checking) {
      checking = true;
      check.setIn(STALL);
    }
  }

  private synchronized void check() {
    checking = !tasks.isEmpty();
    if (checking) {
      if (threads < MAX_THREADS && System.nanoTime() - takenAt >= STALL) {
        addThread();
      }
      check.setIn(STALL);
    }
  }

  private void addThread() {
    takenAt = System.nanoTime();
    loop.threads().execute(this::drain);
    threads++;
  }

  private void drain() {
    for (var task = take(); task != null; task = take()) {
      Threads.runAndLog(task);
      // An interrupt that one stage leaves behind is not meant for the next.
      Thread.interrupted();
    }
  }

  private synchronized Runnable take() {
    takenAt = System.nanoTime();
    threads -= tasks.isEmpty() ? 1 : 0;
    return tasks.poll();
  }
}
