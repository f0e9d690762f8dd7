package coterie.internal.transport;

import coterie.internal.Loop;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * Redirects messages and invalidations from a node that is cut off to one that has a quorum. See
 * "Follow the majority" in docs/reference/session-protocol.md. It runs on the loop.
 */
final class Majority {
  private static final long CHECK_INTERVAL = TimeUnit.SECONDS.toNanos(1);
  /** Requests wait at most this long for each step of the first check. */
  private static final long STEP_TIME = TimeUnit.MILLISECONDS.toNanos(500);

  private final Transport transport;
  private final Map<Address, Monitor> monitors = new HashMap<>();

  Majority(Transport transport) {
    this.transport = transport;
  }

  boolean isFollowedBy(Request request) {
    return request.followsMajority() && transport.nodes().size() > 1
        && !transport.options().followsNode();
  }

  /** Moves the next attempt to its node's substitute, if there is one, and then runs the action. */
  void route(Request request, Attempts attempts, Runnable then) {
    if (!isFollowedBy(request)) {
      then.run();
      return;
    }
    var monitor = monitor(attempts.node());
    if (monitor.waiting != null) {
      monitor.waiting.add(() -> route(request, attempts, then));
      return;
    }
    if (monitor.substitute != null) {
      attempts.moveTo(monitor.substitute);
    }
    then.run();
  }

  /** Runs the listener after each check that finds a substitute with a quorum, until cancel(). */
  void onCutOff(Address node, Runnable listener) {
    monitor(node).streams.add(listener);
  }

  void cancel(Runnable listener) {
    monitors.values().forEach(monitor -> monitor.streams.remove(listener));
  }

  private Monitor monitor(Address node) {
    var monitor = monitors.computeIfAbsent(node, Monitor::new);
    monitor.isUsed = true;
    return monitor;
  }

  /** Checks one address for as long as it is in use or lacks a quorum. */
  private final class Monitor {
    private final Address node;
    private final Set<Runnable> streams = new HashSet<>();
    private final Loop.Timer step = transport.loop().timer(this::endWait);
    /** The requests that wait for the first check, or null once that wait is over. */
    private List<Runnable> waiting = new ArrayList<>();
    private Address substitute;
    private boolean isUsed;
    private boolean lacksQuorum;

    Monitor(Address node) {
      this.node = node;
      transport.loop().timer(this::endWait).setIn((transport.deadline() - System.nanoTime()) / 10);
      transport.loop().post(this::check);
    }

    private void check() {
      if (!isUsed && streams.isEmpty() && !lacksQuorum) {
        monitors.remove(node);
        return;
      }
      isUsed = false;
      checkNode(() -> search(true, majority -> {
        if (majority == null && substitute != null) {
          // The subscriptions that have moved do not return.
          search(false, other -> confirm(other, false));
        } else {
          confirm(majority, majority != null);
        }
      }));
    }

    /** Checks the node again, because an election may have ended during the search. */
    private void confirm(Address other, boolean hasQuorum) {
      checkNode(() -> finishCheck(other, hasQuorum));
    }

    /** Continues the check if the node has lacked a quorum for longer than an election takes. */
    private void checkNode(Runnable next) {
      checkNode(false, next);
    }

    private void checkNode(boolean requiresQuorum, Runnable next) {
      step.setIn(STEP_TIME);
      var request = Request.get("status").requiringQuorum(requiresQuorum);
      transport.probe(node, request, (status, error) -> {
        if (!requiresQuorum && error == null && !status.flag("quorum")) {
          checkNode(true, next);
          return;
        }
        lacksQuorum = error != null && (lacksQuorum || error.is("no_quorum"));
        if (lacksQuorum) {
          next.run();
        } else {
          finishCheck(null, false);
        }
      });
    }

    /** Finds another address that responds, preferably the substitute, or else passes null. */
    private void search(boolean requiresQuorum, Consumer<Address> then) {
      var others = transport.nodes().stream().filter(one -> !one.equals(node)).toList();
      findFirst(substitute == null ? List.of() : List.of(substitute), requiresQuorum, then,
          () -> findFirst(others, requiresQuorum, then, () -> then.accept(null)));
    }

    private void findFirst(List<Address> nodes, boolean requiresQuorum, Consumer<Address> onFound,
        Runnable onNone) {
      step.setIn(STEP_TIME);
      if (nodes.isEmpty()) {
        onNone.run();
      }
      var pending = new AtomicInteger(nodes.size());
      for (var one : nodes) {
        transport.probe(one, Request.get("status").requiringQuorum(requiresQuorum), status -> {
          boolean isFound = status != null && (!requiresQuorum || status.flag("quorum"));
          if (isFound && pending.getAndSet(0) > 0) {
            onFound.accept(one);
          } else if (pending.decrementAndGet() == 0) {
            onNone.run();
          }
        });
      }
    }

    private void finishCheck(Address other, boolean hasQuorum) {
      transport.loop().timer(this::check).setIn(CHECK_INTERVAL);
      substitute = other;
      endWait();
      if (hasQuorum) {
        List.copyOf(streams).forEach(Runnable::run);
      }
    }

    private void endWait() {
      step.cancel();
      var requests = waiting;
      waiting = null;
      if (requests != null) {
        requests.forEach(Runnable::run);
      }
    }
  }
}
