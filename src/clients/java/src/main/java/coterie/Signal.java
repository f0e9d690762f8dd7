package coterie;

import coterie.internal.Threads;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** Something that happens once, and stays so. */
public final class Signal {
  private final CountDownLatch latch = new CountDownLatch(1);
  private final List<Runnable> actions = new ArrayList<>();
  private final Executor executor;
  private final Runnable look;

  /** `look` sets it if that is due, so that the answer does not depend on another thread. */
  Signal(Executor executor, Runnable look) {
    this.executor = executor;
    this.look = look;
  }

  Signal(Executor executor) {
    this(executor, () -> { });
  }

  public boolean isSet() {
    look.run();
    return latch.getCount() == 0;
  }

  /** Waits until it is set. */
  public void await() throws InterruptedException {
    latch.await();
  }

  /** False when it is not set after so long. */
  public boolean await(Duration most) throws InterruptedException {
    return isSet() || latch.await(Threads.nanos(most), TimeUnit.NANOSECONDS) || isSet();
  }

  /** The action runs on a thread of the client's callbacks; if it is set already, here and now. */
  public void onSet(Runnable action) {
    synchronized (actions) {
      if (latch.getCount() > 0) {
        actions.add(action);
        return;
      }
    }
    action.run();
  }

  void set() {
    synchronized (actions) {
      latch.countDown();
      actions.forEach(executor::execute);
      actions.clear();
    }
  }
}
