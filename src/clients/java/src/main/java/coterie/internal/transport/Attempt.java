package coterie.internal.transport;

import coterie.internal.Loop;
import coterie.internal.Problem;
import java.util.Set;

/**
 * One attempt of a call at one node. It waits in a lane of the node's endpoint, and then travels
 * alone or as an item of a batch. It runs on the loop.
 */
final class Attempt {
  /** With these statuses, a call may return instead of throwing. */
  private static final Set<Integer> ORDINARY_REFUSALS = Set.of(404, 409, 412);

  private final Transport transport;
  private final Endpoint endpoint;
  private final Request request;
  private final Lane lane;
  private final Receiver receiver;
  private final long silence;
  private final long deadline;
  private final long createdAt = System.nanoTime();
  private final Loop.Timer timer;
  private long connectTimeout = Long.MAX_VALUE;
  private boolean isAlone;
  private Flight flight;
  private boolean mayArrive;
  private boolean over;

  /**
   * Starts the attempt. The receiver is called later, unless the attempt is cancelled.
   *
   * @param silence the nanoseconds without any progress after which the node counts as failed
   * @param deadline the System.nanoTime() at which the attempt fails in any case
   */
  Attempt(Transport transport, Address node, Request request, long silence, long deadline,
      Receiver receiver) {
    this.transport = transport;
    this.request = request;
    this.receiver = receiver;
    this.silence = Math.max(0, silence);
    this.deadline = deadline;
    lane = request.lane();
    isAlone = !lane.batches();
    endpoint = transport.endpoint(node);
    timer = transport.loop().timer(this::onTime);
    timer.setAt(earlier(createdAt + this.silence, deadline));
    endpoint.submit(this);
  }

  /** Limits the nanoseconds for connecting, including the TLS handshake. */
  Attempt connectWithin(long nanos) {
    connectTimeout = nanos;
    return this;
  }

  Request request() {
    return request;
  }

  Lane lane() {
    return lane;
  }

  /** Returns whether the attempt needs a request of its own. */
  boolean isAlone() {
    return isAlone;
  }

  long silence() {
    return silence;
  }

  long connectTimeout() {
    return Math.min(connectTimeout, silence);
  }

  /**
   * Gives the attempt up without calling the receiver. Returns false only if the node has not
   * received the request and never will.
   */
  boolean cancel() {
    if (!over) {
      over = true;
      timer.cancel();
      if (flight == null) {
        endpoint.remove(this);
      } else {
        mayArrive = flight.leave();
        flight = null;
      }
    }
    return mayArrive;
  }

  /** Leaves the lane for this flight, and returns the request to send. */
  Request board(Flight next) {
    flight = next;
    request.shortenTimeout(deadline - System.nanoTime());
    return transport.identify(request);
  }

  /** Returns to the lane and then travels alone, because no node has started the request. */
  void requeue() {
    if (!over) {
      isAlone = true;
      flight.leave();
      flight = null;
      endpoint.submit(this);
    }
  }

  void onResponse(Response response) {
    if (over) {
      return;
    }
    var failure = Failure.of(endpoint.node(), request, response);
    if (failure == null || ORDINARY_REFUSALS.contains(response.status())) {
      transport.onAnswer(endpoint.node());
    }
    if (failure == null) {
      transport.addresses().onSuccess(endpoint.node(), request, response);
      cancel();
      receiver.onAnswer(response);
    } else {
      fail(failure);
      endpoint.onFailure(failure);
    }
  }

  void fail(Failure failure) {
    if (!over) {
      cancel();
      receiver.onFailure(failure);
    }
  }

  /** Fails before the request is sent, so that the call can continue at the next address. */
  void leaveLane() {
    fail(Failure.safe(new Problem("timeout", request + " timed out while it waited for earlier"
        + " requests to " + endpoint.node())));
  }

  // While the attempt waits in its lane, the requests ahead of it show whether the node is alive.
  private void onTime() {
    long now = System.nanoTime();
    long silentAt = silence
        + (flight == null ? endpoint.activeAt(lane, createdAt) : flight.activeAt());
    long due = earlier(silentAt, deadline);
    if (due - now > 0) {
      timer.setAt(due);
    } else if (flight == null) {
      leaveLane();
    } else {
      var why = flight.timeoutError(Math.min(silence, deadline - createdAt));
      // A deadline says nothing about the node.
      if (silentAt - deadline < 0) {
        endpoint.onFailure(Failure.ofCut(endpoint.node(), why, false));
      }
      if (!over) {
        receiver.onFailure(Failure.ofCut(endpoint.node(), why, cancel()));
      }
    }
  }

  private static long earlier(long one, long other) {
    return one - other < 0 ? one : other;
  }
}
