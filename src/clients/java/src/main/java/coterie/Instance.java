package coterie;

import coterie.internal.Problem;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * This client's identity and lifecycle in the cluster. A passive instance acquires no locks and
 * receives no job runs or queue entries, but still reads, writes and processes journals. This class
 * is thread-safe.
 */
public final class Instance {
  private static final long TIME_TO_NOTIFY = TimeUnit.SECONDS.toNanos(5);

  private final Client client;
  private final Calls calls;
  private final Lifecycle lifecycle;
  private final Presence presence;
  private volatile KeyOwners owners;

  /** The states of an instance, which are also its lifecycle events. */
  public enum State {
    /** The instance has cleared its caches, and starts work once the listeners have returned. */
    ACTIVATING,
    /** The instance acquires locks and receives work. */
    ACTIVE,
    /** The instance is draining its work. Stop your own background tasks. */
    PASSIVATING,
    /** The instance has given up its locks and stopped its handlers. */
    PASSIVE
  }

  Instance(Client client, Caches caches) {
    this.client = client;
    calls = client.calls();
    lifecycle = new Lifecycle(client, caches);
    presence = new Presence(client, lifecycle);
    client.sessions().observe(lifecycle);
    if (client.options().followNode()) {
      presence.start();
    }
  }

  /** Returns the application's name. */
  public String application() {
    return client.options().application();
  }

  /** Returns the configured instance name, or the unique name that this client generated. */
  public String name() {
    return client.options().instance();
  }

  /**
   * Opens a session and keeps one open until the client is closed, so that
   * {@link Coterie#instances(String)} lists this instance. With
   * {@link Coterie.Builder#startInBackground}, it also returns without a quorum.
   *
   * @throws CoterieException with the code {@code not_found} if sessions are disabled, or
   *     {@code unavailable} at a gossip-only node
   */
  public void register() {
    if (client.startup().isAlone()) {
      presence.start();
    } else {
      registerNow();
    }
  }

  private void registerNow() {
    if (client.calls().await(client.openSession(true)) == null) {
      throw Errors.of(client.sessions().missingFor("registering an instance"));
    }
    presence.start();
  }

  /**
   * Returns whether the instance is active, without blocking and regardless of the quorum. Even a
   * passive instance assumes that it is active until it has opened a session, so call
   * {@link #register} first. A health check should use {@link #ready} instead.
   */
  public boolean active() {
    return client.state() == State.ACTIVE;
  }

  /**
   * Returns whether a load balancer should send requests here: the instance is active, and reaches
   * a quorum. It is false from the start of a passivation or of {@link Coterie#close}. This method
   * never blocks or throws. Its first call registers the instance in the background, and turns on
   * the {@link Coterie.Builder#drainDelay}.
   *
   * <p>The answer is known once {@link NodeBuilder#start} or the first read or write has returned.
   * It is false before. Without sessions, it follows the status of the client's node.
   */
  public boolean ready() {
    return observeReadiness().isInService() && presence.reachesQuorum();
  }

  /**
   * Returns whether the application should still serve a request that has arrived. Unlike
   * {@link #ready}, this needs no quorum, and stays true for the {@link Coterie.Builder#drainDelay}
   * after a passivation or {@link Coterie#close} has begun. It is otherwise used in the same way.
   */
  public boolean acceptingRequests() {
    return observeReadiness().isAccepting();
  }

  /**
   * Returns the name of the application's active instance that owns the key, e.g. a web session's
   * id, or empty if none is active. Clients in all languages compute the same owner. A key moves
   * only when its owner leaves or a new instance takes it over. Instances can briefly disagree, so
   * use a lock for mutual exclusion.
   *
   * <p>The first call registers the instance and waits for the list of instances, and can fail like
   * {@link #register}. Later calls use a copy in memory, even during an outage.
   */
  public Optional<String> ownerOf(String key) {
    Objects.requireNonNull(key, "key");
    if (owners == null) {
      registerNow();
      synchronized (presence) {
        owners = owners == null ? new KeyOwners(client) : owners;
      }
    }
    return owners.ownerOf(key);
  }

  /**
   * Returns a new executor that accepts tasks only while the instance is {@code ACTIVE}. Otherwise,
   * it throws {@link RejectedExecutionException}, whose cause has the code {@code passive}. It runs
   * 64 tasks at once, and rejects tasks with the code {@code limit} while 10,000 are waiting.
   *
   * <p>Passivation and {@link Coterie#close} give accepted tasks their drain time, and then
   * interrupt or cancel them. An idle executor has no threads, so it need not be shut down.
   * Submitting blocks until a named instance has learned its state from the cluster.
   */
  public ExecutorService boundExecutor() {
    presence.start();
    return new BoundExecutor(client, lifecycle);
  }

  /**
   * Activates all processes of this instance, and blocks until this client has cleared its caches
   * and its state listeners have returned, but not beyond the timeout. A client that is paused
   * because of passive nodes stays passive. This method calls {@link #register} and can fail in the
   * same way.
   */
  public void activate() {
    setPassive(false);
  }

  /**
   * Passivates all processes of this instance, and blocks until this client has drained. Running
   * handlers and the holders of locks have up to {@link Coterie.Builder#drain} to finish. The
   * client then stops the handlers and gives up its locks. A queue handler that ignores this keeps
   * its entry, even after this method has returned, and the client logs it. A named instance stays
   * passive across restarts. This method calls {@link #register} and can fail in the same way.
   */
  public void passivate() {
    passivate(client.drain());
  }

  /** Passivates like {@link #passivate()}, with another drain time for this client and call. */
  public void passivate(Duration drain) {
    lifecycle.setDrainTime(Objects.requireNonNull(drain, "drain"));
    try {
      // The delay comes first, so that the requests which arrive during it can still take locks.
      client.readiness().passivateAfterDelay(() -> setPassive(true));
    } finally {
      lifecycle.setDrainTime(client.drain());
    }
  }

  /**
   * Calls the listener for each later change of state, in order and on a callback thread. It
   * does not report the initial {@code ACTIVE}. The instance is registered in the background.
   */
  public Subscription onState(Consumer<? super State> listener) {
    var subscription = new StateListener(client, Objects.requireNonNull(listener, "listener"));
    client.add(subscription);
    presence.start();
    return subscription;
  }

  Lifecycle lifecycle() {
    return lifecycle;
  }

  void registerInBackground() {
    presence.start();
  }

  private Readiness observeReadiness() {
    if (client.readiness().observe()) {
      presence.monitorQuorum();
    }
    return client.readiness();
  }

  private void setPassive(boolean passive) {
    registerNow();
    var action = "changing the instance's state";
    if (!passive) {
      client.sessions().setStaysPassive(false);
    }
    long index = calls.call(new Request("PATCH", "session").json(Map.of("passive", passive))
        .requiringSession(action)).index();
    client.sessions().setStaysPassive(passive);
    calls.await(calls.<Void>start(result -> {
      var late = new Problem("indeterminate",
          action + " was committed, but has not taken effect in this client yet");
      client.failAtDeadline(result.onAbort(why -> late), late);
      lifecycle.awaitIndex(index, result);
    }));
    calls.onLoop(lifecycle::awaitDrain);
    // An activation waits for the listeners, so they must not wait for it.
    if (client.parts(StateListener.class).stream().noneMatch(StateListener::isCaller)) {
      client.startWait(action, lifecycle::awaitActivation).joinOr(null);
    }
    long deadline = System.nanoTime() + TIME_TO_NOTIFY;
    client.parts(StateListener.class).forEach(listener -> listener.awaitIdle(deadline));
  }
}
