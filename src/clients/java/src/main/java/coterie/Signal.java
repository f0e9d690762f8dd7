package coterie;

import coterie.internal.Context;
import coterie.internal.Threads;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** A thread-safe flag that the client sets at most once, e.g. when a lock is lost. */
public final class Signal {
  private final CountDownLatch latch = new CountDownLatch(1);
  private final List<Runnable> actions = new ArrayList<>();
  private final Executor executor;
  private final Runnable look;
  private volatile QueueTask.Context context;

  /** `look` sets it if that is due, so that the answer does not depend on another thread. */
  Signal(Executor executor, Runnable look) {
    this.executor = executor;
    this.look = look;
  }

  Signal(Executor executor) {
    this(executor, () -> { });
  }

  /** Returns whether the signal has been set, without blocking. */
  public boolean isSet() {
    look.run();
    return latch.getCount() == 0;
  }

  /** Blocks until the signal is set. */
  public void await() throws InterruptedException {
    latch.await();
  }

  /** Blocks until the signal is set and returns true, or returns false after the given timeout. */
  public boolean await(Duration most) throws InterruptedException {
    return isSet() || latch.await(Threads.nanos(most), TimeUnit.NANOSECONDS) || isSet();
  }

  /**
   * Runs the action on a callback thread when the signal is set. If it is already set, the action
   * runs immediately on the calling thread.
   */
  public void onSet(Runnable action) {
    synchronized (actions) {
      if (latch.getCount() > 0) {
        actions.add(Context.current().bind(action));
        return;
      }
    }
    action.run();
  }

  void attach(QueueTask.Context delivery) {
    context = delivery;
  }

  /** Returns null unless this is the stop signal of a queue entry's delivery. */
  QueueTask.Context context() {
    return context;
  }

  void set() {
    synchronized (actions) {
      latch.countDown();
      actions.forEach(executor::execute);
      actions.clear();
    }
  }
}
