package coterie.internal.compat;

import java.util.List;

/** The features for which the client has a fallback, each with the warning that it logs once. */
public enum Feature {
  SESSIONS("until the cluster supports client sessions, locks and work depend on one connection,"
      + " and named instances share their node's journal cursors"),
  CACHE_LEASES(
      "until the cluster supports cache leases, invalidations do not wait for this client"),
  SHARED_CACHE_POLL("until all nodes run 0.5.0 or later, each cache needs its own connection"),
  NOT_BEFORE("until all nodes run 0.5.0 or later, notBefore is sent as a delay"),
  QUORUM("until an address has a quorum, watches continue locally and may miss recent changes"),
  CACHE_COPIES("until all nodes run 0.5.0 or later, put invalidates a key instead of copying it"),
  CACHE_PREFIX("until the node runs 0.6.0 or later, near caches miss expiries and plain writes"),
  SENDER(null),
  BATCHES(null),
  CLIENT_ID(null);

  private final String warning;

  Feature(String warning) {
    this.warning = warning;
  }

  /** Returns the warning, or null if the fallback is not worth one. */
  String warning() {
    return warning;
  }

  /** Returns the key under which Fallbacks tracks this feature for a single node. */
  public Object at(Object node) {
    return List.of(this, node);
  }
}
