package coterie;

import coterie.internal.Address;
import coterie.internal.Exchange;
import coterie.internal.Failure;
import coterie.internal.Feed;
import coterie.internal.Json;
import coterie.internal.Log;
import coterie.internal.Loop;
import coterie.internal.Request;
import coterie.internal.Threads;
import coterie.internal.Transport;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Takes work of any kind from one node after another. Its state belongs to the loop. */
final class Worker implements Feed.Reader, Subscription, Client.Part {
  private static final int MOST_WAITING = 1000;
  private static final int MOST_WAITING_BYTES = 64 << 20;

  private final Client client;
  private final Transport transport;
  private final Request request;
  private final int atATime;
  private final Task task;
  private final Feed feed;
  private final Signal ended;
  private final CountDownLatch over = new CountDownLatch(1);
  private final Loop.Timer drain;
  private final Set<Shift> shifts = new HashSet<>();
  private final Deque<Piece> waiting = new ArrayDeque<>();
  private final Set<Piece> running = ConcurrentHashMap.newKeySet();
  private Shift current;
  private long waitingBytes;
  private boolean hasBegun;
  private boolean closing;
  private boolean handsBack;
  private boolean impatient;
  private volatile CoterieException failure;

  /** Does what a line asks for. */
  interface Task {
    Result run(Json line, Signal stop) throws Exception;
  }

  /** One stream. Closing it gives its work to others, so it stays open while a handler runs. */
  private static final class Shift {
    private final Exchange exchange;
    private final Map<String, Piece> pieces = new HashMap<>();
    private String ticket;
    private boolean down;

    Shift(Exchange exchange) {
      this.exchange = exchange;
    }

    boolean hasOnlyClosingHandler() {
      return !pieces.isEmpty() && pieces.values().stream().allMatch(piece -> piece.closesClient);
    }
  }

  /** From its line until its result was answered. A gap has no ticket. */
  private final class Piece {
    private final Shift shift;
    private final Json line;
    private final int length;
    private final Lease lease = new Lease(transport, () -> { });
    private Thread thread;
    private volatile boolean stoppedByNode;
    private volatile boolean closesClient;

    Piece(Shift shift, Json line, int length) {
      this.shift = shift;
      this.line = line;
      this.length = length;
    }

    synchronized void runsOn(Thread now) {
      thread = now;
    }

    synchronized boolean isCaller() {
      return thread == Thread.currentThread();
    }

    /** Whether the handler waits for close() itself, directly or through a shutdown hook. */
    synchronized boolean waitsForClose() {
      return closesClient || thread != null && Arrays.stream(thread.getStackTrace()).anyMatch(
          at -> at.getClassName().equals("java.lang.Runtime") && at.getMethodName().equals("exit"));
    }

    synchronized void interrupt() {
      if (thread != null) {
        thread.interrupt();
      }
    }
  }

  private Worker(Client client, Address only, Request request, int atATime, Task task) {
    this.client = client;
    this.request = request;
    this.atATime = atATime;
    this.task = task;
    transport = client.transport();
    feed = new Feed(transport, only, this);
    ended = new Signal(transport.threads());
    drain = transport.loop().timer(this::onDrained);
  }

  /** Returns when a node has the worker. With an address no other node is asked. */
  static Worker start(Client client, Address only, Request request, int atATime, Task task) {
    var worker = new Worker(client, only, request, atATime, task);
    client.add(worker);
    Transport.await(worker.feed.start());
    return worker;
  }

  @Override
  public Request request() {
    return request;
  }

  @Override
  public void onLine(Exchange from, Json line, int length) {
    if (current == null) {
      hasBegun = true;
      from.keep();
      current = new Shift(from);
      shifts.add(current);
    }
    var shift = current;
    var type = line.text("type");
    var ticket = line.text("ticket");
    if (type.equals("ready")) {
      shift.ticket = ticket;
    } else if (type.equals("work") || type.equals("gap")) {
      var piece = new Piece(shift, line, length);
      shift.pieces.put(ticket, piece);
      waiting.add(piece);
      waitingBytes += length;
    } else if (type.equals("stop") && shift.pieces.containsKey(ticket)) {
      shift.pieces.get(ticket).stoppedByNode = true;
      shift.pieces.get(ticket).lease.lose();
    }
    if (line.has("valid_ms")) {
      long until = from.sureUntil(line);
      shift.pieces.values().forEach(piece -> piece.lease.renew(until));
      // Lines that are this late would only bring work that is over before it begins.
      if (type.equals("work") && until - System.nanoTime() <= 0) {
        abandon(shift, Failure.error("timeout", "a work item's lease expired before it arrived"));
      }
    }
    advance();
  }

  @Override
  public void onDown() {
    if (current != null) {
      current.down = true;
      current.pieces.values().forEach(piece -> piece.lease.lose());
      current = null;
      advance();
    }
  }

  @Override
  public void onFailed(CoterieException why) {
    failure = why;
    if (hasBegun) {
      transport.threads().warn("the worker for " + request + " failed permanently", why);
    }
    stopTaking();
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
    if (running.stream().noneMatch(Piece::isCaller)) {
      end();
    }
  }

  @Override
  public void beginToEnd() {
    transport.loop().post(this::stopTaking);
  }

  @Override
  public void end() {
    running.stream().filter(Piece::isCaller).forEach(piece -> {
      piece.closesClient = true;
      transport.loop().post(this::advance);
    });
    Threads.waitUntil(System.nanoTime() + Threads.nanos(ChronoUnit.FOREVER.getDuration()),
        () -> over.getCount() == 0, nanos -> over.await(nanos, TimeUnit.NANOSECONDS));
  }

  private void stopTaking() {
    if (closing) {
      return;
    }
    closing = true;
    feed.stopOpening();
    drain.setIn(Threads.nanos(client.drain()));
    var shift = current;
    if (shift == null || shift.ticket == null) {
      feed.close();
      onDown();
    } else {
      // What is handed back before the node has this would come here again.
      tell(shift, Result.done().request(shift.ticket), () -> handsBack = true);
    }
    advance();
  }

  private void onDrained() {
    // Closing the stream would give running work to another worker.
    if (impatient && !running.stream().allMatch(Piece::waitsForClose)) {
      transport.threads().warn("close() is still waiting for a handler for " + request
          + " that is ignoring its stop signal", null);
      drain.setIn(Exchange.SILENCE);
      return;
    }
    if (impatient || running.isEmpty() && shifts.stream().allMatch(one -> one.pieces.isEmpty())) {
      finish();
      return;
    }
    impatient = true;
    drain.setIn(Threads.nanos(client.drain()));
    for (var piece : running) {
      piece.lease.lose();
      piece.interrupt();
    }
  }

  /** Begins what may begin, and closes what is over. */
  private void advance() {
    while (!waiting.isEmpty()) {
      var piece = waiting.peek();
      // The node tells a gap once.
      boolean isGap = !piece.line.has("ticket");
      boolean goesBack = !isGap && (handsBack || !piece.lease.isValid()
          || waiting.size() > Math.max(MOST_WAITING, atATime) || waitingBytes > MOST_WAITING_BYTES);
      if (!goesBack && (running.size() >= atATime || closing && !isGap)) {
        break;
      }
      waitingBytes -= waiting.remove().length;
      if (goesBack) {
        report(piece, Result.requeue());
      } else {
        running.add(piece);
        transport.threads().execute(() -> run(piece));
      }
    }
    for (var shift : List.copyOf(shifts)) {
      if (shift.down && shift.pieces.isEmpty()) {
        shift.exchange.close();
        shifts.remove(shift);
      }
    }
    if (closing && shifts.stream().allMatch(Shift::hasOnlyClosingHandler)) {
      finish();
    }
  }

  private void run(Piece piece) {
    var result = Result.retry("the handler failed");
    piece.runsOn(Thread.currentThread());
    boolean begins = piece.lease.isValid() || !piece.line.has("ticket");
    try {
      result = Objects.requireNonNull(
          begins ? task.run(piece.line, piece.lease.lost()) : Result.requeue(),
          "the handler returned null instead of a Result");
    } catch (Exception e) {
      result = Result.retry(e.toString());
      if (!piece.line.has("ticket")) {
        var why = e instanceof CoterieException known ? known
            : new CoterieException("retention_gap", "onGap() failed to handle a journal gap", e);
        transport.loop().post(() -> onFailed(why));
      } else if (piece.lease.isValid()) {
        Log.warn("a handler for " + request + " threw an exception", e);
      }
    } finally {
      piece.runsOn(null);
      // A failure after a stop is none.
      boolean interrupted = begins && !piece.lease.isValid()
          && (result.is("back") || result.is("again") && result.upto() == null);
      var said = interrupted ? resultOfInterruption(piece) : result;
      transport.loop().post(() -> {
        running.remove(piece);
        if (impatient) {
          // The result needs time to reach the node.
          drain.setIn(Exchange.PATIENCE);
        }
        report(piece, said);
        advance();
      });
    }
  }

  /** A started run is never handed back, because another node would start it again. */
  private static Result resultOfInterruption(Piece piece) {
    if (!piece.line.has("run")) {
      return Result.requeue();
    }
    return piece.stoppedByNode ? Result.reject("") : Result.lost();
  }

  private void report(Piece piece, Result result) {
    var ticket = piece.line.text("ticket");
    piece.lease.giveBack();
    if (piece.shift.down || ticket.isEmpty()) {
      piece.shift.pieces.remove(ticket);
    } else {
      tell(piece.shift, result.request(ticket), () -> piece.shift.pieces.remove(ticket));
    }
  }

  // Work whose result does not arrive would stay out for as long as its stream is open.
  private void tell(Shift shift, Request result, Runnable then) {
    transport.send(result.at(shift.exchange.node()).repeatedWhile(() -> !shift.down))
        .whenComplete((answer, error) -> transport.loop().post(() -> {
          then.run();
          if (error instanceof CoterieException why && !(why instanceof LockLostException)) {
            transport.threads().warn("cannot report the outcome of a work item for " + request
                + "; it may be redelivered", why);
            abandon(shift, why);
          }
          advance();
        }));
  }

  private void abandon(Shift shift, CoterieException why) {
    if (shift == current) {
      shift.exchange.ignore();
      feed.reopen(why);
    }
  }

  private void finish() {
    drain.cancel();
    feed.close();
    shifts.forEach(shift -> shift.exchange.close());
    shifts.clear();
    client.remove(this);
    ended.set();
    over.countDown();
  }
}
