package coterie.internal.transport;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;

/** Finds an address whose node has a quorum. Concurrent callers share one search on the loop. */
final class QuorumSearch {
  private final Transport transport;
  private Round round;

  QuorumSearch(Transport transport) {
    this.transport = transport;
  }

  /** Probes all addresses at once. The callback later receives one with a quorum, or null. */
  void find(Consumer<Address> callback) {
    if (round == null) {
      var nodes = transport.nodes();
      // A single address may be a load balancer, where each connection can reach another node.
      round = new Round(nodes.size() > 1 ? nodes
          : Collections.nCopies(transport.attemptsPerRound(), nodes.get(0)));
    }
    round.callbacks.add(callback);
  }

  private final class Round {
    private final List<Consumer<Address>> callbacks = new ArrayList<>();
    private int pending;

    Round(List<Address> nodes) {
      pending = nodes.size();
      for (var node : nodes) {
        // Older nodes ignore the header, but their status also says whether they have a quorum.
        transport.probe(node, Request.get("status").requiringQuorum(true),
            status -> onProbed(status != null && status.flag("quorum") ? node : null));
      }
    }

    private void onProbed(Address found) {
      pending--;
      if (round == this && (found != null || pending == 0)) {
        round = null;
        callbacks.forEach(callback -> callback.accept(found));
      }
    }
  }
}
