package coterie;

import coterie.internal.Context;
import coterie.internal.Log;
import coterie.internal.Threads;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;

/**
 * An executor that accepts tasks only while its instance is active. It is a part of the client for
 * as long as it has tasks, so that passivation and close() wait for them.
 */
final class BoundExecutor extends AbstractExecutorService implements Client.Part {
  static final int MAX_THREADS = 64;
  static final int MAX_WAITING = 10_000;

  private final Client client;
  private final Lifecycle lifecycle;
  private final Deque<Task> waiting = new ArrayDeque<>();
  private final Set<Thread> running = new HashSet<>();
  /** The number of threads that take tasks or are about to. */
  private int threads;
  private boolean isShutDown;

  private record Task(Runnable action, Context context) { }

  BoundExecutor(Client client, Lifecycle lifecycle) {
    this.client = client;
    this.lifecycle = lifecycle;
  }

  @Override
  public void execute(Runnable action) {
    var task = new Task(Objects.requireNonNull(action, "action"), Context.current());
    try {
      if (!lifecycle.isKnown()) {
        client.calls().await(
            client.startWait("reading the instance's state", lifecycle::awaitKnown));
      }
      admit(task);
    } catch (CoterieException e) {
      throw new RejectedExecutionException(e.getMessage(), e);
    }
  }

  @Override
  public synchronized void shutdown() {
    isShutDown = true;
    notifyAll();
  }

  @Override
  public synchronized List<Runnable> shutdownNow() {
    shutdown();
    return interruptAll();
  }

  @Override
  public synchronized boolean isShutdown() {
    return isShutDown;
  }

  @Override
  public synchronized boolean isTerminated() {
    return isShutDown && threads == 0;
  }

  @Override
  public synchronized boolean awaitTermination(long timeout, TimeUnit unit)
      throws InterruptedException {
    long deadline = System.nanoTime() + Threads.nanos(Duration.ofNanos(unit.toNanos(timeout)));
    while (!isTerminated() && deadline - System.nanoTime() > 0) {
      TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
    }
    return isTerminated();
  }

  @Override
  public synchronized boolean awaitIdle(long deadline) {
    int own = running.contains(Thread.currentThread()) ? 1 : 0;
    return Threads.waitOn(this, deadline, () -> threads == own);
  }

  /** Interrupts the running tasks and cancels the others, because the drain time has elapsed. */
  @Override
  public void interrupt() {
    var dropped = interruptAll();
    if (!dropped.isEmpty()) {
      // Cancelling may run the application's code, which must stay off the loop.
      client.transport().threads().execute(() -> {
        dropped.stream().filter(Future.class::isInstance)
            .forEach(task -> ((Future<?>) task).cancel(false));
        Log.warn("a bound executor dropped " + dropped.size()
            + " tasks that had not started within the drain time", null);
      });
    }
  }

  private synchronized void admit(Task task) {
    if (isShutDown) {
      throw new RejectedExecutionException("the executor was shut down");
    }
    if (waiting.size() >= MAX_WAITING) {
      throw Errors.of("limit", MAX_WAITING + " tasks are already waiting for the executor");
    }
    // Adding the part before reading the state ensures that a concurrent drain sees the task.
    client.add(this);
    if (client.state() != Instance.State.ACTIVE) {
      leaveIfIdle();
      throw Errors.of("passive", "the instance is not active, so it accepts no tasks");
    }
    waiting.add(task);
    if (threads < MAX_THREADS) {
      threads++;
      client.transport().threads().execute(this::runTasks);
    }
  }

  private void runTasks() {
    for (var task = next(); task != null; task = next()) {
      Threads.runAndLog(task.context().bind(task.action()));
    }
  }

  private synchronized Task next() {
    // An interrupt of the previous task is not meant for the next.
    Thread.interrupted();
    if (!waiting.isEmpty()) {
      running.add(Thread.currentThread());
      return waiting.remove();
    }
    running.remove(Thread.currentThread());
    threads--;
    leaveIfIdle();
    notifyAll();
    return null;
  }

  private void leaveIfIdle() {
    if (threads == 0) {
      client.remove(this);
    }
  }

  private synchronized List<Runnable> interruptAll() {
    var dropped = waiting.stream().map(Task::action).toList();
    waiting.clear();
    running.forEach(Thread::interrupt);
    return dropped;
  }
}
