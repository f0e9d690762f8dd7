package coterie;

import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.session.Session;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Request;
import java.time.Duration;

/** A queue worker's or job runner's registration with the client's session. */
final class Registration extends SessionSupply {
  private final Target target;
  private final Loop.Timer timeout;
  private Dispatcher dispatcher;
  private StreamSupply localJobs;
  private Failure lastRefusal;

  /** A queue, or otherwise a job runner. */
  record Target(boolean isQueue, String name) {
    static Target of(Json delivery) {
      return delivery.has("entry") ? new Target(true, delivery.object("entry").text("queue"))
          : new Target(false, delivery.text("runner"));
    }

    Request request(long concurrency, long hung) {
      if (isQueue) {
        return new Request("PUT", "session/queues", name).option("concurrency", concurrency);
      }
      return concurrency == 0 ? new Request("DELETE", "session/runners", name)
          : new Request("PUT", "session/runners", name).option("hung", hung > 0 ? hung : null);
    }
  }

  Registration(Worker worker, Target target) {
    super(worker, null);
    this.target = target;
    lastRefusal = Failure.timedOut("registering a worker for " + target.name());
    timeout = transport.loop().timer(() -> onFailure(
        dispatcher == null ? lastRefusal : dispatcher.connectionFailure().orElse(lastRefusal)));
  }

  Target target() {
    return target;
  }

  @Override
  public boolean followsInstance() {
    return true;
  }

  @Override
  public void recover() {
    if (dispatcher == null || !dispatcher.session().isValid()) {
      forgetConnecting();
      onDetached(Duration.ZERO);
    }
  }

  @Override
  void attach(Session session) {
    if (!worker.isReady()) {
      timeout.setAt(deadline());
    }
    dispatcher = worker.client().dispatcher(session);
    dispatcher.register(this);
  }

  @Override
  void detach() {
    timeout.cancel();
    if (dispatcher != null) {
      dispatcher.unregister(this);
    }
  }

  @Override
  boolean isDetached() {
    return dispatcher == null;
  }

  void onRegistered() {
    timeout.cancel();
    worker.onReady();
  }

  void onRefused(Failure failure) {
    if (failure.is("passive")) {
      lastRefusal = failure;
      // A standby application starts normally, and registers when a node becomes active.
      if (worker.client().sessions().isPaused()) {
        onRegistered();
      }
      onDetached(Duration.ofSeconds(1));
    } else {
      dispatcher = null;
      onFailure(failure);
      worker.onUnregistered();
    }
  }

  /** Registers again after the delay, unless the worker is stopping. */
  void onDetached(Duration delay) {
    dispatcher = null;
    reconnectIn(delay);
    worker.onUnregistered();
  }

  /** Receives a node's local jobs, which need a stream, while the instance is active. */
  void setActive(boolean active) {
    if (active && localJobs == null && !target.isQueue() && !isStopping()) {
      localJobs = addStream(worker.request().copy().option("local", true));
      localJobs.startInBackground();
    } else if (!active && localJobs != null) {
      localJobs.stop();
      localJobs = null;
    }
  }
}
