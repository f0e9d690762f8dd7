package coterie.internal;

/** The id that identifies a client without a session, and the nodes that are too old for it. */
final class ClientId {
  private final String id = ProcessIdentity.randomHex(32);
  private final Fallbacks fallbacks;

  /** The feature that a node lacks if it refuses the id. */
  private record SupportAt(Address node) { }

  ClientId(Fallbacks fallbacks) {
    this.fallbacks = fallbacks;
  }

  Request addTo(Request request) {
    return request.copy().option("client", id).option("instance", request.instance());
  }

  boolean isAcceptedBy(Address node) {
    return !fallbacks.isMissing(new SupportAt(node));
  }

  void onAccepted(Address node) {
    fallbacks.markPresent(new SupportAt(node));
  }

  /** Returns whether the node refused the id, and remembers it if so. */
  boolean isRefusal(Address node, Failure failure) {
    boolean refused = failure.is("bad_argument") && failure.error().getMessage().contains("client");
    if (refused) {
      fallbacks.markMissing(new SupportAt(node));
    }
    return refused;
  }
}
