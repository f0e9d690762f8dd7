package coterie;

import coterie.internal.Loop;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.transport.Address;
import coterie.internal.transport.Addresses;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Follows an instance's health without a session, until the instance is registered. See "Report
 * health" in docs/reference/session-protocol.md. It runs on the loop.
 */
final class Preview {
  private static final long INTERVAL = TimeUnit.SECONDS.toNanos(1);
  private static final long RETRY_DELAY = TimeUnit.MILLISECONDS.toNanos(250);

  private final Client client;
  private final Transport transport;
  private final Loop.Timer timer;
  private final CompletableFuture<Void> firstAttempt = new CompletableFuture<>();
  /** The node of the next attempt, or null before the start. */
  private Address node;
  private boolean asksStatus;
  private boolean cannotRegister;
  private boolean isHealthChecked;
  private boolean isAsking;
  private boolean hasEnded;
  private volatile boolean isReady;

  Preview(Client client) {
    this.client = client;
    transport = client.transport();
    timer = transport.loop().timer(this::update);
    cannotRegister = !client.options().enabled();
    asksStatus = cannotRegister || !client.options().named();
  }

  /** Starts unless it has started, and completes the promise after the first attempt. */
  void start(Promise<Void> started) {
    begin();
    firstAttempt.thenRun(() -> started.complete(null));
  }

  /**
   * Starts once a node has answered a call, and returns what that call has to wait for, or null.
   * The wait takes at most half of the call's remaining time. Any thread may call this.
   */
  Promise<Void> afterCall(long deadline) {
    if (firstAttempt.isDone() || transport.answeredLast() == null) {
      return null;
    }
    return client.calls().start(started -> {
      var limit = transport.loop().timer(() -> started.complete(null));
      limit.setIn((deadline - System.nanoTime()) / 2);
      started.then((none, error) -> limit.cancel());
      start(started);
    });
  }

  /** Shortens the interval, and starts the preview if no session will replace it. */
  void onHealthCheck() {
    isHealthChecked = true;
    if (node != null && !isAsking) {
      timer.setIn(INTERVAL);
    } else if (cannotRegister) {
      begin();
    }
  }

  /** Starts the preview, because the token or the node does not allow a session. */
  void onSessionRefused() {
    cannotRegister = true;
    client.readiness().setPreviewed(null);
    begin();
  }

  /** A session has newer knowledge. After a health check, its first poll is about to come. */
  void onSession() {
    if (!isUrgent()) {
      withdraw();
    }
  }

  /** Leaves the answer to the polls of the registered instance. */
  void end() {
    hasEnded = true;
    timer.cancel();
    withdraw();
    firstAttempt.complete(null);
  }

  /** Returns whether the latest attempt found the instance ready. Any thread may call this. */
  boolean isReady() {
    return isReady;
  }

  private boolean isUrgent() {
    return isHealthChecked || client.hasManagedNode();
  }

  private void begin() {
    if (node == null) {
      node = transport.answeredLast() == null ? transport.nodes().get(0) : transport.answeredLast();
      update();
    }
  }

  private void withdraw() {
    isReady = false;
    client.readiness().setPreviewed(null);
  }

  private void update() {
    var session = client.sessions().current();
    if (hasEnded) {
      return;
    }
    if (session != null && session.isValid() && !client.hasManagedNode()) {
      withdraw();
      schedule(INTERVAL);
      return;
    }
    if (client.hasManagedNode() || client.options().followNode()) {
      node = transport.nodes().get(0);
    }
    var request = asksStatus ? Addresses.briefStatus()
        : Request.get("instances", client.options().qualifiedName()).requiringQuorum(true);
    var limit = Duration.ofNanos(transport.options().attemptTimeout());
    isAsking = true;
    transport.fetch(request.at(node).once().in(Lane.DIRECT).within(limit), (body, error) -> {
      isAsking = false;
      if (hasEnded) {
        return;
      }
      if (error != null && !asksStatus && error.is("not_allowed")) {
        asksStatus = true;
        update();
      } else if (error != null || asksStatus && !body.flag("quorum")) {
        onFailure();
      } else {
        onState(asksStatus ? body.text("state").equals("active")
            : !body.flag("passive") && body.flag("node_active"));
      }
    });
  }

  private void onState(boolean isInService) {
    isReady = isInService;
    client.readiness().setPreviewed(cannotRegister ? null : isInService);
    schedule(INTERVAL);
  }

  private void onFailure() {
    isReady = false;
    node = transport.after(node);
    schedule(RETRY_DELAY);
  }

  private void schedule(long shortDelay) {
    timer.setIn(isUrgent() ? shortDelay : Threads.nanos(client.options().ttl()) / 3);
    firstAttempt.complete(null);
  }
}
