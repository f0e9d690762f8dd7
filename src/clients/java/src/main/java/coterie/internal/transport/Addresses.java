package coterie.internal.transport;

import coterie.internal.Loop;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * One record of what a client knows about its addresses, and the checks that keep it current. See
 * "Follow the majority" in docs/reference/session-protocol.md. It runs on the loop.
 */
public final class Addresses {
  private static final long CHECK_INTERVAL = TimeUnit.SECONDS.toNanos(1);
  /** Evidence of a quorum and the use of an address count for this long. */
  private static final long RECENT = TimeUnit.SECONDS.toNanos(6);
  /** Requests wait at most this long for each step of a check. */
  private static final long STEP_TIME = TimeUnit.MILLISECONDS.toNanos(500);
  private static final long FAILBACK_INTERVAL = TimeUnit.SECONDS.toNanos(2);

  private final Transport transport;
  private final Map<Address, Known> record = new HashMap<>();
  /** The callers that share the current search for a quorum, or null. */
  private List<Consumer<Address>> searchers;
  private long nextFailback;

  Addresses(Transport transport) {
    this.transport = transport;
  }

  /** Returns a request for a node's name, state, readiness and quorum, which is cheap to serve. */
  public static Request briefStatus() {
    return Request.get("status").header("Prefer", "return=minimal");
  }

  /** Records the evidence of a quorum that a node's successful response may contain. */
  void onSuccess(Address node, Request request, Response response) {
    var route = request.route();
    if (route.equals("sessions") || route.equals("session/renew")
        || route.equals("status") && response.json().flag("quorum")) {
      var known = of(node);
      known.hasQuorum = true;
      known.substitute = null;
      known.confirmedAt = System.nanoTime();
    }
  }

  void postponeFailback() {
    nextFailback = System.nanoTime() + FAILBACK_INTERVAL;
  }

  /** Returns to the first node once it is healthy. */
  void failBack() {
    if (System.nanoTime() - nextFailback > 0) {
      postponeFailback();
      var first = transport.nodes().get(0);
      transport.probe(first, briefStatus(), status -> {
        if (status != null && status.flag("ready") && status.flag("quorum")) {
          transport.prefer(first);
        }
      });
    }
  }

  /** Checks all addresses at once. The callback later receives one with a quorum, or null. */
  void findQuorum(Consumer<Address> callback) {
    if (searchers != null) {
      searchers.add(callback);
      return;
    }
    var callbacks = new ArrayList<>(List.of(callback));
    searchers = callbacks;
    // A single address may be a load balancer, where each connection can reach another node.
    var nodes = transport.nodes().size() > 1 ? transport.nodes()
        : Collections.nCopies(transport.attemptsPerRound(), transport.nodes().get(0));
    var pending = new AtomicInteger(nodes.size());
    for (var node : nodes) {
      of(node).check(true, isServed -> {
        boolean isFound = of(node).hasQuorum;
        if ((pending.decrementAndGet() == 0 || isFound) && searchers == callbacks) {
          searchers = null;
          callbacks.forEach(one -> one.accept(isFound ? node : null));
        }
      });
    }
  }

  boolean followsMajority(Request request) {
    return request.followsMajority() && transport.nodes().size() > 1
        && !transport.options().followsNode();
  }

  /**
   * Moves the next attempt to its node's route, and then runs the action. That waits for a check if
   * there is no recent evidence of a quorum.
   */
  void route(Request request, Attempts attempts, Runnable then) {
    if (!followsMajority(request)) {
      then.run();
      return;
    }
    var known = of(attempts.node()).use();
    if (known.waiting != null) {
      known.waiting.add(() -> route(request, attempts, then));
      return;
    }
    attempts.moveTo(known.route().node);
    then.run();
  }

  /** Runs the listener whenever the node's route leads to another with a quorum, until cancel(). */
  void onCutOff(Address node, Runnable listener) {
    of(node).use().streams.add(listener);
  }

  void cancel(Runnable listener) {
    record.values().forEach(known -> known.streams.remove(listener));
  }

  private Known of(Address node) {
    return record.computeIfAbsent(node, Known::new);
  }

  private final class Known {
    private final Address node;
    private final Set<Runnable> streams = new HashSet<>();
    private final Loop.Timer step = transport.loop().timer(this::endWait);
    /** The requests that wait for a check, or null if none has to. */
    private List<Runnable> waiting;
    private long waitDeadline;
    private boolean responds;
    private boolean hasQuorum;
    /** While the node is cut off, this is the latest route. */
    private Known substitute;
    private long confirmedAt;
    private long usedAt;
    private boolean isWatched;

    Known(Address node) {
      this.node = node;
    }

    /** Returns the address that takes the messages and invalidations that are meant for this. */
    Known route() {
      return substitute == null ? this : transport.nodes().stream().map(Addresses.this::of)
          .filter(one -> one != this && one.responds)
          .max(Comparator.comparing((Known one) -> one.hasQuorum)
              .thenComparing(one -> one == substitute)).orElse(this);
    }

    Known use() {
      usedAt = System.nanoTime();
      if (!isWatched) {
        isWatched = true;
        waiting = hasQuorum && usedAt - confirmedAt < RECENT ? null : new ArrayList<>();
        waitDeadline = usedAt + (transport.deadline() - usedAt) / 10;
        transport.loop().post(() -> watch(false));
      }
      return this;
    }

    /** Checks the address for as long as it is in use or lacks a quorum. */
    private void watch(boolean lacksQuorum) {
      isWatched = lacksQuorum || !streams.isEmpty() || System.nanoTime() - usedAt < RECENT;
      if (isWatched) {
        ifLacksQuorum(() -> findQuorum(found -> {
          if (found == null || found.equals(node)) {
            finish(true);
            return;
          }
          // An election may have ended during the search.
          ifLacksQuorum(() -> {
            substitute = substitute == null ? of(found) : substitute;
            finish(true);
          });
        }));
      }
    }

    /** Continues if the node has lacked a quorum for longer than an election takes. */
    private void ifLacksQuorum(Runnable next) {
      Consumer<Boolean> decide = isServed -> {
        substitute = isServed ? null : substitute;
        if (!isServed && (responds || substitute != null)) {
          next.run();
        } else {
          finish(false);
        }
      };
      check(false, isServed -> {
        if (isServed && !hasQuorum) {
          check(true, decide);
        } else {
          decide.accept(isServed);
        }
      });
    }

    /** Requests and records the node's brief status, and passes on whether that succeeded. */
    private void check(boolean requiresQuorum, Consumer<Boolean> then) {
      step.setIn(Math.min(STEP_TIME, waitDeadline - System.nanoTime()));
      transport.probe(node, briefStatus().requiringQuorum(requiresQuorum), (status, error) -> {
        responds = error == null || error.is("no_quorum");
        hasQuorum = error == null && status.flag("quorum");
        then.accept(error == null);
      });
    }

    private void finish(boolean lacksQuorum) {
      transport.loop().timer(() -> watch(lacksQuorum)).setIn(CHECK_INTERVAL);
      substitute = substitute == null ? null : route();
      endWait();
      if (substitute != null && substitute.hasQuorum) {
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
