package coterie.internal;

import java.util.Map;

/**
 * An error inside the client. The services convert it to a CoterieException before the application
 * sees it, and it is a checked exception so that the compiler enforces that. It has no stack trace.
 */
public final class Problem extends Exception {
  private static final long serialVersionUID = 1;

  private final String code;
  private final transient Json document;

  public Problem(String code, String message) {
    this(code, message, null);
  }

  public Problem(String code, String message, Throwable cause) {
    this(code, message, cause, Json.of(Map.of()));
  }

  /** Creates the error that a node has reported with this problem document. */
  public Problem(String code, String message, Throwable cause, Json document) {
    super(message, cause, false, false);
    this.code = code;
    this.document = document;
  }

  public static Problem closed() {
    return new Problem("client_closed", "the client was closed");
  }

  public static Problem interrupted() {
    return new Problem("interrupted", "the calling thread was interrupted");
  }

  /** Returns the error for a write whose outcome is unknown because of this cause. */
  public static Problem indeterminate(Object write, Problem cause) {
    return new Problem("indeterminate",
        write + " may or may not have been applied: " + cause.getMessage(), cause);
  }

  /** Returns whether the code says that no working node with a quorum has responded. */
  public static boolean isOutage(String code) {
    return switch (code) {
      case "unreachable", "unavailable", "no_quorum", "timeout", "closed", "bad_answer",
          "indeterminate", "session_ended" -> true;
      default -> false;
    };
  }

  public String code() {
    return code;
  }

  public boolean is(String other) {
    return code.equals(other);
  }

  /** Returns whether the node has refused a request because of the cluster's feature level. */
  public boolean needsHigherLevel() {
    return document.has("required_level");
  }

  /** Returns the node's problem document, which is empty if the client detected the error. */
  public Json document() {
    return document;
  }

  @Override
  public String toString() {
    return code + ": " + getMessage();
  }
}
