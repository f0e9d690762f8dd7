package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.transport.Address;
import coterie.internal.transport.EventStream;
import coterie.internal.transport.Feed;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/** Receives request-bound work from one node after another. */
final class StreamSupply implements Worker.Supply, Feed.Reader {
  private final Worker worker;
  private final Transport transport;
  private final Request request;
  private final Feed feed;
  private final Set<Shift> shifts = new HashSet<>();
  private Shift current;
  private boolean stopping;

  /** One stream. Closing it gives its work to others, so it stays open while a handler runs. */
  private final class Shift implements WorkItem.Origin {
    private final EventStream exchange;
    private final Map<String, WorkItem> items = new HashMap<>();
    private String ticket;
    private boolean down;
    private boolean closesWhenIdle;

    Shift(EventStream exchange) {
      this.exchange = exchange;
    }

    @Override
    public void report(WorkItem item, Result result, Runnable then) {
      var key = item.line().text("ticket");
      Runnable forget = () -> {
        items.remove(key);
        closeIfOver();
        then.run();
      };
      if (down) {
        transport.loop().post(forget);
      } else {
        tell(this, key, result, forget);
      }
    }

    void closeIfOver() {
      if ((down || closesWhenIdle) && items.isEmpty()) {
        exchange.close();
        shifts.remove(this);
      }
    }
  }

  /** With an address no other node is asked. */
  StreamSupply(Worker worker, Address only, Request request) {
    this.worker = worker;
    this.request = request;
    transport = worker.client().transport();
    feed = new Feed(transport, only, this);
  }

  @Override
  public void start() {
    if (worker.isReady()) {
      startInBackground();
    } else {
      feed.start().then((none, error) -> {
        if (error == null) {
          worker.onReady();
        }
      });
    }
  }

  /** Starts a stream that the worker does not depend on, and waits for a node that accepts it. */
  void startInBackground() {
    feed.startInBackground();
  }

  @Override
  public void stop() {
    if (stopping) {
      return;
    }
    stopping = true;
    feed.stopOpening();
    if (current == null || current.ticket == null) {
      feed.close();
      onDown();
    } else {
      // What is handed back before the node has this would come here again.
      tell(current, current.ticket, Result.done(), worker::onUnregistered);
    }
  }

  @Override
  public boolean isStopped() {
    return stopping && shifts.isEmpty();
  }

  @Override
  public void close() {
    feed.close();
    shifts.forEach(shift -> shift.exchange.close());
    shifts.clear();
  }

  @Override
  public Request request() {
    return request;
  }

  @Override
  public void onLine(EventStream from, Json line, int length) {
    if (current == null) {
      from.keep();
      current = new Shift(from);
      shifts.add(current);
    }
    var shift = current;
    var type = line.text("type");
    var ticket = line.text("ticket");
    if (type.equals("ready")) {
      shift.ticket = ticket;
    } else if (type.equals("gap") && !line.has("ticket")) {
      worker.onFailed(GapHandling.passedGap(line));
    } else if (type.equals("work") || type.equals("gap")) {
      var item = new WorkItem(line, length, new Lease(transport, () -> { }), shift);
      shift.items.put(ticket, item);
      worker.offer(item);
    } else if (type.equals("stop") && shift.items.containsKey(ticket)) {
      shift.items.get(ticket).onStopRequest();
      worker.requeueStopped();
    }
    if (line.has("valid_ms")) {
      long until = from.sureUntil(line);
      shift.items.values().forEach(item -> item.lease().renew(until));
      // Lines that are this late would only bring work that is over before it begins.
      if (type.equals("work") && until - System.nanoTime() <= 0) {
        abandon(shift, new Problem("timeout", "a work item's lease expired before it arrived"));
      }
    }
    worker.advance();
  }

  @Override
  public void onDown() {
    if (current != null) {
      current.down = true;
      current.items.values().forEach(item -> item.lease().lose());
      current.closeIfOver();
      current = null;
      worker.advance();
    }
  }

  @Override
  public void onFailed(Problem why) {
    worker.onFailed(why);
  }

  @Override
  public boolean canOpen() {
    return worker.freeSlots() > 0;
  }

  @Override
  public boolean canMove() {
    return current == null || current.items.isEmpty();
  }

  // Work whose result does not arrive would stay out for as long as its stream is open.
  private void tell(Shift shift, String key, Result result, Runnable then) {
    transport.send(result.request(key).at(shift.exchange.node()).repeatedWhile(() -> !shift.down))
        .then((answer, error) -> transport.loop().post(() -> {
          if (error != null && !error.is("lock_lost")) {
            transport.loop().reporter().report("cannot report the outcome of a work item for "
                + request + ", so it may be redelivered", error);
            abandon(shift, error);
          } else if (error != null && stopping) {
            // A load balancer chose another node, so the stream's own node will never end it.
            shift.closesWhenIdle = true;
            shift.closeIfOver();
          }
          then.run();
        }));
  }

  private void abandon(Shift shift, Problem why) {
    if (shift == current) {
      shift.exchange.ignore();
      feed.reopen(why);
    }
  }
}
