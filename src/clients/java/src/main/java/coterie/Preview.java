package coterie;

import coterie.internal.Loop;
import coterie.internal.Promise;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.util.concurrent.TimeUnit;

/**
 * Follows the health of a managed node's instance without a session, until it is registered. See
 * "Report health" in docs/reference/session-protocol.md. It runs on the loop.
 */
final class Preview {
  private static final long INTERVAL = TimeUnit.SECONDS.toNanos(1);
  private static final long RETRY_DELAY = TimeUnit.MILLISECONDS.toNanos(250);

  private final Client client;
  private final Transport transport;
  private final Loop.Timer timer;
  private boolean hasEnded;
  private volatile boolean hasQuorum;

  Preview(Client client) {
    this.client = client;
    transport = client.transport();
    timer = transport.loop().timer(() -> update(() -> { }));
  }

  /** Completes the promise after the first attempt, and continues in the background. */
  void start(Promise<Void> started) {
    update(() -> started.complete(null));
  }

  /** Leaves the answer to the polls of the registered instance. */
  void end() {
    hasEnded = true;
    hasQuorum = false;
    timer.cancel();
    client.readiness().setPreviewed(null);
  }

  /** Returns whether the latest attempt has succeeded. Any thread may call this. */
  boolean hasQuorum() {
    return hasQuorum;
  }

  private void update(Runnable then) {
    var request = Request.get("instances", client.options().qualifiedName()).requiringQuorum(true);
    transport.probe(transport.nodes().get(0), request, state -> {
      if (!hasEnded) {
        if (state != null) {
          client.readiness().setPreviewed(!state.flag("passive") && state.flag("node_active"));
        }
        hasQuorum = state != null;
        timer.setIn(hasQuorum ? INTERVAL : RETRY_DELAY);
      }
      then.run();
    });
  }
}
