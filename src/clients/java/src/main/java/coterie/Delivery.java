package coterie;

import coterie.internal.Context;
import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.transport.EventStream;
import coterie.internal.transport.Feed;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.concurrent.Flow;

/** Carries the events of one stream from the loop to one subscriber, as it asks for them. */
final class Delivery<T> implements Feed.Reader, Flow.Subscription, Subscription, Client.Part {
  private static final int MOST_WAITING = 1 << 20;

  private final Client client;
  private final Transport transport;
  private final Source<T> source;
  private final Flow.Subscriber<? super T> subscriber;
  private final Feed feed;
  private final Signal ended;
  private final Context context = Context.current();
  private final Deque<T> waiting = new ArrayDeque<>();
  /** Of the lines since nothing was waiting. */
  private long bytes;
  private long demand;
  /** The subscriber is being called, or is about to be. */
  private boolean running = true;
  private Thread caller;
  private boolean cancelled;
  private boolean complete;
  /** Whether the subscriber relies on the client to report a permanent failure. */
  private boolean isListener;
  private boolean inBackground;
  private boolean established;
  private RuntimeException failure;
  Delivery(Client client, Source<T> source, Flow.Subscriber<? super T> subscriber) {
    this.client = client;
    this.source = source;
    this.subscriber = subscriber;
    transport = client.transport();
    inBackground = client.startsInBackground();
    feed = new Feed(transport, null, this);
    ended = new Signal(transport.threads());
  }

  /** Starts delivering to a subscriber, which receives every error itself. */
  void subscribe() {
    try {
      register();
    } catch (CoterieException | IllegalArgumentException e) {
      cancel();
      subscriber.onError(e);
      return;
    }
    start();
  }

  /** Starts delivering to a listener, and blocks until the stream is open if it must. */
  void listen(boolean startsInBackground) {
    isListener = true;
    inBackground = startsInBackground;
    register();
    client.calls().await(start());
  }

  private void register() {
    subscriber.onSubscribe(this);
    source.request();
    client.add(this);
  }

  private Promise<Void> start() {
    synchronized (this) {
      running = false;
      if (cancelled) {
        client.remove(this);
      }
      wake();
    }
    return inBackground ? feed.startInBackground() : feed.start();
  }

  @Override
  public Request request() {
    return source.request();
  }

  @Override
  public synchronized void request(long count) {
    if (count <= 0) {
      waiting.clear();
      failure = new IllegalArgumentException("a subscriber must request at least 1 item: " + count);
    } else {
      demand = demand + count < 0 ? Long.MAX_VALUE : demand + count;
    }
    wake();
  }

  @Override
  public void onLine(EventStream from, Json line, int length) {
    source.onLine(line, this::offer);
    synchronized (this) {
      established = true;
      bytes += length;
      if (bytes > MOST_WAITING && !waiting.isEmpty()) {
        from.pause(true);
      }
    }
  }

  @Override
  public void onMove() {
    source.onMove();
  }

  @Override
  public void onDown() {
    source.onDown(this::offer);
  }

  @Override
  public synchronized void onFailed(Problem why) {
    failure = Errors.of(why);
    if (isListener && (established || inBackground)) {
      transport.loop().reporter().report("a listener receives no more events", why);
    }
    wake();
  }

  @Override
  public synchronized void cancel() {
    cancelled = true;
    waiting.clear();
    transport.loop().post(feed::close);
    client.remove(this);
    ended.set();
  }

  @Override
  public Signal ended() {
    return ended;
  }

  @Override
  public synchronized Optional<CoterieException> failure() {
    return failure instanceof CoterieException why ? Optional.of(why) : Optional.empty();
  }

  @Override
  public void close() {
    cancel();
    client.end(this);
  }

  @Override
  public synchronized void beginToEnd() {
    complete = true;
    waiting.clear();
    wake();
  }

  @Override
  public synchronized boolean awaitIdle(long deadline) {
    return caller == Thread.currentThread() || Threads.waitOn(this, deadline, () -> !running);
  }

  @Override
  public synchronized void interrupt() {
    if (caller != null) {
      caller.interrupt();
    }
  }

  private synchronized void offer(T event) {
    if (!cancelled && !complete && failure == null) {
      waiting.add(event);
      // The events of one turn of the loop share a switch to the callback thread.
      if (waiting.size() == 1) {
        transport.loop().postUrgent(this::wake);
      }
    }
  }

  private boolean hasNews() {
    return !cancelled && (waiting.isEmpty() ? complete || failure != null : demand > 0);
  }

  private synchronized void wake() {
    if (!running && hasNews()) {
      running = true;
      transport.threads().execute(context.bind(this::deliver));
    }
  }

  private void deliver() {
    boolean broke = true;
    try {
      for (var call = next(); call != null; call = next()) {
        call.run();
      }
      broke = false;
    } finally {
      if (broke) {
        cancel();
        next();
      }
    }
  }

  /** Null when there is nothing to tell. */
  private synchronized Runnable next() {
    running = hasNews();
    caller = running ? Thread.currentThread() : null;
    if (!running) {
      notifyAll();
      return null;
    }
    var event = waiting.poll();
    if (event == null) {
      cancel();
      var why = failure;
      return why == null ? subscriber::onComplete : () -> subscriber.onError(why);
    }
    demand--;
    if (waiting.isEmpty()) {
      if (bytes > MOST_WAITING) {
        transport.loop().post(feed::resume);
      }
      bytes = 0;
    }
    return () -> subscriber.onNext(event);
  }
}
