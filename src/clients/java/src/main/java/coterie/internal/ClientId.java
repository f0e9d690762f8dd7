package coterie.internal;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** The id that identifies a client without a session, and the nodes that are too old for it. */
final class ClientId {
  private static final long RECHECK = TimeUnit.SECONDS.toNanos(30);

  private final String id = ProcessIdentity.randomHex(32);
  private final Map<Address, Long> refusedAt = new HashMap<>();

  Request addTo(Request request) {
    return request.copy().option("client", id).option("instance", request.instance());
  }

  boolean isAcceptedBy(Address node) {
    var time = refusedAt.get(node);
    return time == null || System.nanoTime() - time > RECHECK;
  }

  void onAccepted(Address node) {
    refusedAt.remove(node);
  }

  /** Returns whether the node refused the id, and remembers it if so. */
  boolean isRefusal(Address node, Failure failure) {
    boolean refused = failure.is("bad_argument") && failure.error().getMessage().contains("client");
    if (refused) {
      refusedAt.put(node, System.nanoTime());
    }
    return refused;
  }
}
