package coterie;

import coterie.internal.Context;
import coterie.internal.Log;
import coterie.internal.Threads;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.function.Consumer;

/** Passes lifecycle events to one listener, in order and on a callback thread. */
final class StateListener implements Subscription, Client.Part {
  /** A listener that falls further behind misses the oldest events. */
  private static final int MAX_WAITING = 1000;

  private final Client client;
  private final Consumer<? super Instance.State> listener;
  private final Signal ended;
  private final Context context = Context.current();
  private final Deque<Instance.State> waiting = new ArrayDeque<>();
  private Thread caller;
  private boolean running;

  StateListener(Client client, Consumer<? super Instance.State> listener) {
    this.client = client;
    this.listener = listener;
    ended = new Signal(client.transport().threads());
  }

  synchronized void offer(Instance.State state) {
    if (waiting.size() == MAX_WAITING) {
      waiting.remove();
    }
    waiting.add(state);
    if (!running) {
      running = true;
      client.transport().threads().execute(context.bind(this::deliver));
    }
  }

  synchronized boolean isIdle() {
    return !running;
  }

  synchronized boolean isCaller() {
    return caller == Thread.currentThread();
  }

  @Override
  public synchronized boolean awaitIdle(long deadline) {
    return isCaller() || Threads.waitOn(this, deadline, () -> !running);
  }

  @Override
  public Signal ended() {
    return ended;
  }

  @Override
  public Optional<CoterieException> failure() {
    return Optional.empty();
  }

  @Override
  public void close() {
    client.end(this);
  }

  @Override
  public synchronized void beginToEnd() {
    ended.set();
    client.remove(this);
  }

  @Override
  public synchronized void interrupt() {
    if (caller != null) {
      caller.interrupt();
    }
  }

  private void deliver() {
    for (var state = next(); state != null; state = next()) {
      try {
        listener.accept(state);
      } catch (Exception | Error e) {
        Log.warn("a state listener threw an exception; it remains subscribed", e);
      }
    }
  }

  private synchronized Instance.State next() {
    running = !waiting.isEmpty() && !ended.isSet();
    caller = running ? Thread.currentThread() : null;
    notifyAll();
    return running ? waiting.remove() : null;
  }
}
