package coterie;

import coterie.internal.Context;
import coterie.internal.Json;
import coterie.internal.Log;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.transport.EventStream;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;

/** Runs a handler for the items that its supply delivers. Its state belongs to the loop. */
final class Worker implements Subscription, Client.Part {
  static final String NULL_RESULT = "the handler returned null instead of a Result";
  private static final int MOST_WAITING = 1000;
  private static final int MOST_WAITING_BYTES = 64 << 20;

  private final Client client;
  private final Transport transport;
  private final Request request;
  private final int atATime;
  private final Task task;
  private final Context context = Context.current();
  private final Signal ended;
  private final CountDownLatch over = new CountDownLatch(1);
  private final Promise<Void> ready;
  private final Loop.Timer drain;
  private final Set<WorkItem> unreported = new HashSet<>();
  private final Deque<WorkItem> waiting = new ArrayDeque<>();
  private final Set<WorkItem> running = ConcurrentHashMap.newKeySet();
  private Supply supply;
  private long waitingBytes;
  private boolean closing;
  private boolean handsBack;
  private boolean impatient;
  private volatile CoterieException failure;

  /** Does what a line asks for. */
  interface Task {
    Result run(Json line, Signal stop) throws Exception;
  }

  /** Obtains a worker's items from the cluster. It is called on the loop. */
  interface Supply {
    void start();

    /** Stops the deliveries gracefully. */
    void stop();

    /** Returns whether stop() has taken effect. The supply calls advance() when this changes. */
    boolean isStopped();

    /** Frees what is left after stop(). */
    void close();

    /** Returns whether the worker has to drain when its instance becomes passive. */
    default boolean followsInstance() {
      return false;
    }

    /** Restarts whatever an Error on the loop may have stopped. */
    default void recover() { }
  }
  private Worker(Client client, Request request, int atATime, Task task) {
    this.client = client;
    this.request = request;
    this.atATime = atATime;
    this.task = task;
    transport = client.transport();
    ended = new Signal(transport.threads());
    ready = transport.loop().<Void>promise().onAbort(why -> {
      transport.loop().post(this::stopTaking);
      return why;
    });
    drain = transport.loop().timer(this::onDrained);
  }

  /** Blocks until the worker is ready. `request` names it in logs, and opens its stream if any. */
  static Worker start(Client client, Request request, int atATime,
      Function<Worker, Supply> supplies, Task task) {
    var worker = new Worker(client, request, atATime, task);
    worker.supply = supplies.apply(worker);
    client.add(worker);
    if (client.startsInBackground()) {
      worker.onReady();
    }
    worker.transport.loop().post(worker.supply::start);
    client.calls().await(worker.ready);
    return worker;
  }

  Client client() {
    return client;
  }

  Request request() {
    return request;
  }

  int concurrency() {
    return atATime;
  }

  int freeSlots() {
    return atATime - running.size() - waiting.size();
  }

  /** Returns the items that have a slot or wait for one. */
  Stream<WorkItem> occupants() {
    return Stream.concat(running.stream(), waiting.stream());
  }

  boolean isReady() {
    return ready.isDone();
  }

  void onReady() {
    ready.complete(null);
  }

  /** Adds an item, which the next advance() starts if it can. */
  void offer(WorkItem item) {
    unreported.add(item);
    waiting.add(item);
    waitingBytes += item.length();
  }

  /** Lets a closing worker requeue its waiting items, which no longer return to it. */
  void onUnregistered() {
    handsBack = closing;
    advance();
  }

  void onFailed(Problem why) {
    fail(why, Errors.of(why));
  }

  private void fail(Problem why, CoterieException exception) {
    failure = exception;
    if (!ready.fail(why)) {
      transport.loop().reporter().report("the worker for " + request + " failed permanently", why);
    }
    stopTaking();
  }

  /** Frees the slots of the items whose start or end an Error on the loop has lost. */
  void recover() {
    running.removeIf(item -> !item.isInHandler());
    unreported.removeIf(item -> !running.contains(item) && !waiting.contains(item));
    supply.recover();
    advance();
  }

  boolean followsInstance() {
    return supply.followsInstance();
  }

  /** Returns whether an item is unfinished, other than one whose handler waits for the shutdown. */
  boolean isBusy() {
    return !unreported.stream().allMatch(WorkItem::waitsForClose);
  }

  void requeueWaiting() {
    waiting.forEach(item -> item.lease().lose());
    advance();
  }

  /** Requeues the waiting items that the cluster has stopped, even if all slots are in use. */
  void requeueStopped() {
    for (var item : waiting.stream().filter(WorkItem::wasAskedToStop).toList()) {
      waiting.remove(item);
      waitingBytes -= item.length();
      report(item, Result.requeue());
    }
  }

  void interruptHandlers() {
    for (var item : running) {
      item.interrupt();
      client.stragglers().add(item, item.name().orElse(request.toString()));
    }
  }

  @Override
  public Signal ended() {
    return ended;
  }

  @Override
  public Optional<CoterieException> failure() {
    return Optional.ofNullable(failure);
  }

  @Override
  public void close() {
    beginToEnd();
    if (running.stream().noneMatch(WorkItem::isCaller)) {
      end();
    }
  }

  @Override
  public void beginToEnd() {
    transport.loop().post(this::stopTaking);
  }

  @Override
  public void end() {
    running.stream().filter(WorkItem::isCaller).forEach(item -> {
      item.onClosesClient();
      transport.loop().post(this::advance);
    });
    Threads.waitUntil(System.nanoTime() + Threads.nanos(ChronoUnit.FOREVER.getDuration()),
        () -> over.getCount() == 0, nanos -> over.await(nanos, TimeUnit.NANOSECONDS));
  }

  /** Starts or requeues waiting items, and finishes a closing worker that has nothing left. */
  void advance() {
    while (!waiting.isEmpty()) {
      var item = waiting.peek();
      boolean goesBack = handsBack || !item.lease().isValid()
          || waiting.size() > Math.max(MOST_WAITING, atATime) || waitingBytes > MOST_WAITING_BYTES;
      boolean awaitsActivation = client.state() == Instance.State.ACTIVATING && followsInstance();
      if (!goesBack && (running.size() >= atATime || awaitsActivation || closing)) {
        break;
      }
      waitingBytes -= waiting.remove().length();
      if (goesBack) {
        report(item, Result.requeue());
      } else {
        running.add(item);
        item.start(client.watchLockRefusals());
        transport.threads().execute(context.bind(() -> run(item)));
        item.onDispatched();
      }
    }
    if (closing && (unreported.isEmpty() ? supply.isStopped()
        : unreported.stream().allMatch(WorkItem::closesClient))) {
      finish();
    }
  }

  private void stopTaking() {
    var given = client.givenDeadline();
    // The time that the caller gives to close() also applies to a drain that has already begun.
    if (!closing || given.isPresent() && !impatient) {
      drain.setAt(given.orElse(client.defaultDeadline()));
    }
    if (!closing) {
      closing = true;
      ready.fail(Problem.closed());
      supply.stop();
      advance();
    }
  }

  private void onDrained() {
    // Closing the stream or session would give running work to another worker.
    if (impatient && !running.stream().allMatch(WorkItem::waitsForClose)) {
      drain.setIn(EventStream.SILENCE);
      return;
    }
    if (impatient || unreported.isEmpty()) {
      finish();
      return;
    }
    impatient = true;
    drain.setIn(Threads.nanos(client.drain()));
    interruptHandlers();
  }

  private void run(WorkItem item) {
    var result = Result.retry("the handler failed");
    var lease = item.lease();
    item.runsOn(Thread.currentThread());
    boolean begins = lease.isValid();
    try {
      result = Objects.requireNonNull(
          begins ? task.run(item.line(), lease.lost()) : Result.requeue(), NULL_RESULT);
    } catch (Exception | Error e) {
      result = Result.retry(e.toString()).causedBy(e);
      if (item.isGap()) {
        var why = e instanceof CoterieException known ? known
            : new CoterieException("retention_gap", "onGap() failed to handle a journal gap", e);
        transport.loop().post(() -> fail(new Problem(why.code(), why.getMessage(), why), why));
      } else if (lease.isValid()) {
        Log.warn("a handler for " + request + " threw an exception", e);
      }
    } finally {
      item.runsOn(null);
      // A failure after a stop is none.
      boolean interrupted = begins && !lease.isValid()
          && (result.is("requeue") || result.is("retry") && result.upto() == null)
          && !item.keepsFailure(result);
      var said = interrupted ? item.resultOfInterruption()
          : item.line().has("run") ? result.withFailure() : result;
      transport.loop().post(() -> {
        running.remove(item);
        client.stragglers().remove(item);
        if (impatient) {
          // The result needs time to reach the node.
          drain.setIn(EventStream.PATIENCE);
        }
        report(item, said);
        advance();
        client.onReturned(item);
      });
    }
  }

  private void report(WorkItem item, Result result) {
    item.report(result, () -> {
      unreported.remove(item);
      advance();
    });
  }

  private void finish() {
    drain.cancel();
    supply.close();
    client.remove(this);
    ended.set();
    over.countDown();
  }
}
