package coterie;

import coterie.internal.Loop;
import coterie.internal.Threads;
import coterie.internal.session.Session;
import coterie.internal.transport.Address;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** Attaches a worker to one session after another, or to a stream if sessions are disabled. */
abstract class SessionSupply implements Worker.Supply {
  final Worker worker;
  final Transport transport;
  private final Address fallbackNode;
  private final Loop.Timer reconnect;
  private final long firstDeadline;
  private final List<StreamSupply> streams = new ArrayList<>();
  private boolean connecting;
  private boolean stopping;

  /** `fallbackNode` is the only node for the stream, or null if any node will do. */
  SessionSupply(Worker worker, Address fallbackNode) {
    this.worker = worker;
    this.fallbackNode = fallbackNode;
    transport = worker.client().transport();
    reconnect = transport.loop().timer(this::start);
    firstDeadline = transport.deadline();
  }

  /** Starts the deliveries. The subclass calls reconnectIn() when it needs a session again. */
  abstract void attach(Session session);

  /** Stops the session's deliveries, if there are any. */
  abstract void detach();

  abstract boolean isDetached();

  @Override
  public final void start() {
    if (!stopping && !connecting) {
      connecting = true;
      worker.client().sessions().open(deadline(), this::onSession);
    }
  }

  @Override
  public final void stop() {
    stopping = true;
    reconnect.cancel();
    detach();
    streams.forEach(StreamSupply::stop);
  }

  @Override
  public final boolean isStopped() {
    return isDetached() && streams.stream().allMatch(StreamSupply::isStopped);
  }

  @Override
  public final void close() {
    streams.forEach(StreamSupply::close);
  }

  /** Lets the next start() ask for a session, even if the previous one has not received any. */
  final void forgetConnecting() {
    connecting = false;
  }

  final boolean isStopping() {
    return stopping;
  }

  /** Returns the deadline of the caller that waits for the worker, or else of a new call. */
  final long deadline() {
    return worker.isReady() ? transport.deadline() : firstDeadline;
  }

  final void reconnectIn(Duration delay) {
    if (!stopping) {
      reconnect.setIn(Threads.nanos(delay));
    }
  }

  /** Fails the worker, unless it has been established and the failure is temporary. */
  final void onFailure(Failure failure) {
    if (worker.isReady() && failure.kind() != Failure.Kind.FINAL) {
      reconnectIn(Duration.ofSeconds(1));
    } else if (!stopping) {
      worker.onFailed(failure.error());
    }
  }

  /** Returns a stream that stops and closes with this supply. */
  final StreamSupply addStream(Request request) {
    var stream = new StreamSupply(worker, fallbackNode, request);
    streams.removeIf(StreamSupply::isStopped);
    streams.add(stream);
    return stream;
  }

  private void onSession(Session session, Failure failure) {
    connecting = false;
    if (stopping) {
      return;
    }
    if (session != null) {
      reconnect.cancel();
      attach(session);
    } else if (failure != null) {
      onFailure(failure);
    } else if (streams.isEmpty()) {
      addStream(worker.request()).start();
    }
  }
}
