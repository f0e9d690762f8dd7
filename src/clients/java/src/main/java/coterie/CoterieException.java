package coterie;

/**
 * Thrown when a call fails. The call had no effect, unless this is an
 * {@link IndeterminateException}.
 */
public class CoterieException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final String code;

  /** Creates the exception. {@code cause} may be null. */
  public CoterieException(String code, String message, Throwable cause) {
    super(message, cause);
    this.code = code;
  }

  /**
   * Returns a code that identifies the error and is stable across releases. Errors reported by a
   * node have codes such as {@code held}, {@code not_found} and {@code no_quorum}. Errors detected
   * by the client itself also use {@code no_node}, {@code several_clusters}, {@code unreachable},
   * {@code tls}, {@code session_ended}, {@code bad_answer}, {@code gap}, {@code interrupted} and
   * {@code client_closed}.
   */
  public String code() {
    return code;
  }
}
