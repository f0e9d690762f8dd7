package coterie.internal.compat;

import coterie.internal.Json;
import coterie.internal.Problem;
import java.util.Optional;

/** Recognizes the errors with which older nodes and clusters refuse what they do not support. */
public final class OlderNodes {
  public static final String SESSIONS_VERSION = "0.4.0";
  public static final String INSTANCES_VERSION = "0.5.0";
  public static final String INDEX_FEEDS_VERSION = "0.6.0";
  public static final String FAILURE_NOTICES_VERSION = "1.0.0";
  private static final String UNSUPPORTED = "the node does not support ";

  private OlderNodes() { }

  /** Returns the error for a feature that nodes before this version lack. `cause` may be null. */
  public static Problem unsupported(String feature, String version, Throwable cause) {
    return new Problem("unavailable", UNSUPPORTED + feature
        + ": upgrade all nodes to " + version + " or later", cause);
  }

  /** Returns the error for a feature that has no equivalent without a session. */
  public static Problem needsSessions(String feature, boolean areEnabled) {
    return areEnabled ? unsupported(feature, SESSIONS_VERSION, null)
        : new Problem("not_found", feature + " requires client sessions: enable them");
  }

  /** Returns whether the node lacks the route, as opposed to the resource that it names. */
  public static boolean lacksRoute(Problem error) {
    return error.is("not_found") && error.getMessage().startsWith("there is no such route");
  }

  /** Returns whether the node has stated that the cluster's feature level is too low. */
  public static boolean lacksLevel(Problem error) {
    return error.document().has("required_level") || (error.is("not_found")
        || error.is("unavailable")) && error.getMessage().contains("until all nodes run a version");
  }

  /** Returns whether the node has refused the parameter that identifies the client. */
  public static boolean lacksClientId(Problem error) {
    return error.is("bad_argument") && error.getMessage().contains("client");
  }

  /** Returns whether the node has refused this parameter or field as unknown. */
  public static boolean lacksField(Problem error, String name) {
    return error.is("bad_argument") && (error.getMessage().contains(name + "' is not known here")
        || error.getMessage().startsWith("unknown parameter or field '" + name + "'"));
  }

  /**
   * Returns whether the node has refused the failure in a run's result. After an attempt without a
   * response, that refusal is the cause of an indeterminate outcome.
   */
  public static boolean refusesFailure(Problem error) {
    return lacksField(error.getCause() instanceof Problem cause ? cause : error, "failure");
  }

  /**
   * Returns whether a delivery is the notice with which a node of 0.6.0 offers to requeue an
   * overdue queue entry. Any reply would give the entry to a second worker.
   */
  public static boolean isOverdueEntryNotice(Json delivery) {
    return delivery.has("run") && delivery.text("runner").isEmpty()
        && !delivery.text("ticket").startsWith("0.");
  }

  /** Returns whether this is the error for a request that requires a newer node. */
  public static boolean isUnsupported(Problem error) {
    return error.is("unavailable") && error.getMessage().startsWith(UNSUPPORTED);
  }

  /**
   * Returns the final error to report if this one means that a feature is missing. `feature` is
   * null unless the client knows that the request needs nodes of this version.
   */
  public static Optional<Problem> asUnsupported(Problem error, String feature, String version,
      boolean isWrite) {
    var message = error.getMessage();
    if (feature == null) {
      // A caller would mistake not_found for a missing resource.
      return Optional.of(error).filter(any -> error.is("not_found") && lacksLevel(error))
          .map(any -> new Problem("unavailable", UNSUPPORTED + "this call yet: " + message, error));
    }
    // Nodes of 0.4.0 have all features of that version, and use another wording. No write that
    // needs a later version refers to a resource that could be missing.
    boolean isLater = !version.equals(SESSIONS_VERSION);
    boolean lacksField = message.contains("' is not known here")
        || isLater && message.startsWith("unknown parameter or field");
    boolean isMissing = error.is("other_method") || lacksRoute(error) || lacksLevel(error)
        || error.is("bad_argument") && lacksField || error.is("not_found") && isLater && isWrite;
    return isMissing ? Optional.of(unsupported(feature, version, error)) : Optional.empty();
  }
}
