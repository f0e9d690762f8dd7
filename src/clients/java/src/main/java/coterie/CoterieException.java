package coterie;

/** A call has failed. Unless it is an {@link IndeterminateException}, it has changed nothing. */
public class CoterieException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final String code;

  /** The cause may be null. */
  public CoterieException(String code, String message, Throwable cause) {
    super(message, cause);
    this.code = code;
  }

  /**
   * A node's code, such as {@code held}, {@code not_found} or {@code no_quorum}; or the client's:
   * {@code no_node}, {@code several_clusters}, {@code unreachable}, {@code tls},
   * {@code bad_answer}, {@code client_closed}.
   */
  public String code() {
    return code;
  }
}
