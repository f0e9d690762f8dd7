package coterie.internal.session;

import coterie.internal.transport.Address;
import coterie.internal.transport.Addresses;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Pauses the session while all reachable nodes are passive or, with the option followNode, while
 * the first node is passive. It also carries an unnamed instance's passive state into the next
 * session, which stays paused until then. It runs on the loop.
 */
final class NodeMonitor {
  private static final long SURVEY_INTERVAL = TimeUnit.SECONDS.toNanos(1);

  private final Transport transport;
  private final boolean followsNode;
  private long nextSurvey = System.nanoTime();
  private boolean paused;
  /** Whether a survey or a change of `paused` is in progress. */
  private boolean busy;
  private volatile boolean staysPassive;
  /** Whether the latest session has yet to be made passive again. */
  private boolean restoring;

  NodeMonitor(Transport transport, boolean followsNode) {
    this.transport = transport;
    this.followsNode = followsNode;
  }

  boolean isPaused() {
    return paused;
  }

  /** Any thread may call this. */
  void setStaysPassive(boolean stays) {
    staysPassive = stays;
  }

  /** Determines whether a new session has to start paused, and then runs the action. */
  void beforeOpening(Runnable action) {
    restoring = staysPassive;
    if (!followsNode || restoring) {
      paused = restoring;
      action.run();
      return;
    }
    transport.probe(transport.nodes().get(0), Addresses.briefStatus(), status -> {
      if (status != null) {
        paused = Set.of("passivating", "passive", "activating").contains(status.text("state"));
      }
      action.run();
    });
  }

  void onOpened(Session session) {
    if (restoring) {
      boolean sent = staysPassive;
      var request = new Request("PATCH", "session").json(Map.of("passive", sent));
      session.write(request, null, (response, failure) -> {
        if (session.isValid()) {
          // A concurrent activation may have overtaken this write.
          restoring = sent != staysPassive;
          onOpened(session);
        }
      });
    }
  }

  /** Handles a node's report of its own state, and asks other nodes if that is inconclusive. */
  void onReport(Session session, Address node, boolean isActive) {
    if (busy || restoring) {
      return;
    }
    var first = transport.nodes().get(0);
    if (followsNode ? node.equals(first) : isActive) {
      setPaused(session, !isActive);
    } else if (System.nanoTime() - nextSurvey >= 0) {
      busy = true;
      nextSurvey = System.nanoTime() + SURVEY_INTERVAL;
      if (followsNode) {
        transport.probe(first, session.renewRequest(),
            state -> setPaused(session, state == null ? paused : !state.flag("node_active")));
      } else {
        findActiveNode(session, transport.after(node), transport.attemptsPerRound(), false);
      }
    }
  }

  private void findActiveNode(Session session, Address node, int remaining, boolean sawPassive) {
    if (remaining == 0) {
      setPaused(session, paused || sawPassive);
      return;
    }
    // Behind a load balancer, only a new connection can reach another node.
    transport.dropConnections(node);
    transport.probe(node, session.renewRequest(), state -> {
      if (state != null && state.flag("node_active")) {
        transport.prefer(node);
        setPaused(session, false);
      } else {
        findActiveNode(session, transport.after(node), remaining - 1, sawPassive || state != null);
      }
    });
  }

  private void setPaused(Session session, boolean wanted) {
    busy = wanted != paused;
    if (busy) {
      var request = new Request("PATCH", "session").json(Map.of("paused", wanted));
      session.write(request, null, (response, failure) -> {
        busy = false;
        if (failure == null && session.isValid()) {
          paused = wanted;
        }
      });
    }
  }
}
