package coterie;

import coterie.internal.Problem;
import coterie.internal.compat.OlderNodes;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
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

  /** The states of an instance, which are also its lifecycle events. */
  public enum State {
    /** The instance is becoming active, and clears its caches. */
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
    lifecycle = new Lifecycle(client, caches,
        state -> client.parts(StateListener.class).forEach(listener -> listener.offer(state)));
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
   * {@link Coterie#instances(String)} lists this instance.
   *
   * @throws CoterieException with the code {@code not_found} if sessions are disabled or the
   *     cluster does not support them yet
   */
  public void register() {
    if (client.awaitSession() == null) {
      throw Errors.of(OlderNodes.needsSessions("registering an instance"));
    }
    presence.start();
  }

  /**
   * Returns whether the instance is active, without blocking. A client assumes that it is active
   * until it has opened a session, so call {@link #register} first.
   */
  public boolean active() {
    return lifecycle.state() == State.ACTIVE;
  }

  /**
   * Activates all processes of this instance, and blocks until this client has cleared its caches.
   * A client that is paused because of passive nodes stays passive. This method calls
   * {@link #register} and can fail in the same way.
   */
  public void activate() {
    setPassive(false);
  }

  /**
   * Passivates all processes of this instance, and blocks until this client has drained. Running
   * handlers and the holders of locks have up to {@link Coterie.Builder#drain} to finish. The
   * client then stops the handlers and gives up its locks. A named instance stays passive across
   * restarts. This method calls {@link #register} and can fail in the same way.
   */
  public void passivate() {
    passivate(client.drain());
  }

  /** Passivates like {@link #passivate()}, with another drain time for this client and call. */
  public void passivate(Duration drain) {
    lifecycle.setDrainTime(Objects.requireNonNull(drain, "drain"));
    try {
      setPassive(true);
    } finally {
      lifecycle.setDrainTime(client.drain());
    }
  }

  /**
   * Calls the listener for each later change of state, in order and on a callback thread. The
   * instance is registered in the background.
   */
  public Subscription onState(Consumer<? super State> listener) {
    var subscription = new StateListener(client, Objects.requireNonNull(listener, "listener"));
    client.add(subscription);
    presence.start();
    return subscription;
  }

  /** Runs the action once {@link #active} is no longer an assumption. It runs on the loop. */
  void whenStateIsKnown(Runnable action) {
    lifecycle.whenKnown(action);
  }

  void registerInBackground() {
    presence.start();
  }

  private void setPassive(boolean passive) {
    register();
    var action = "changing the instance's state";
    long index = calls.call(new Request("PATCH", "session").json(Map.of("passive", passive))
        .requiringSession(action)).index();
    calls.await(calls.<Void>start(result -> {
      var late = new Problem("indeterminate",
          action + " was committed, but has not taken effect in this client yet");
      client.failAtDeadline(result.onAbort(why -> late), late);
      lifecycle.awaitIndex(index, result);
    }));
    calls.onLoop(lifecycle::awaitDrain);
    long deadline = System.nanoTime() + TIME_TO_NOTIFY;
    client.parts(StateListener.class).forEach(listener -> listener.awaitIdle(deadline));
  }
}
