package coterie.internal.compat;

import coterie.internal.Problem;
import java.util.Optional;

/** Recognizes the errors with which older nodes and clusters refuse what they do not support. */
public final class OlderNodes {
  public static final String SESSIONS_VERSION = "0.4.0";
  public static final String INSTANCES_VERSION = "0.5.0";
  private static final String UNSUPPORTED = "the node does not support ";

  private OlderNodes() { }

  /** Returns the error for a feature that nodes before this version lack. `cause` may be null. */
  public static Problem unsupported(String feature, String version, Throwable cause) {
    return new Problem("bad_argument", UNSUPPORTED + feature
        + ": upgrade all nodes to " + version + " or later", cause);
  }

  /** Returns the error for a feature that has no equivalent without a session. */
  public static Problem needsSessions(String feature) {
    return new Problem("not_found", feature + " requires client sessions: enable them, and"
        + " upgrade all nodes to " + SESSIONS_VERSION + " or later");
  }

  /** Returns whether the node lacks the route, as opposed to the resource that it names. */
  public static boolean lacksRoute(Problem error) {
    return error.is("not_found") && error.getMessage().startsWith("there is no such route");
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

  /** Returns whether this is the error for a request that requires a newer node. */
  public static boolean isUnsupported(Problem error) {
    return error.is("bad_argument") && error.getMessage().startsWith(UNSUPPORTED);
  }

  /** Returns the final error to report if this one means that the feature is missing. */
  public static Optional<Problem> asUnsupported(Problem error, String feature, String version) {
    var message = error.getMessage();
    // The second wording is that of 0.4.0 and later, which have all features of that version.
    boolean lacksField = message.contains("' is not known here")
        || !version.equals(SESSIONS_VERSION) && message.startsWith("unknown parameter or field");
    if (error.is("other_method") || lacksRoute(error) || error.is("bad_argument") && lacksField) {
      return Optional.of(unsupported(feature, version, error));
    }
    boolean awaitsUpgrade =
        error.is("unavailable") && message.contains("until all nodes run a version");
    return awaitsUpgrade ? Optional.of(error) : Optional.empty();
  }
}
