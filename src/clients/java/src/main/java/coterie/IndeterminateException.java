package coterie;

/**
 * Thrown when the outcome of a write is unknown: it may have been applied, or may still be applied.
 * Read the current state before you retry, or retry with the same idempotency key.
 */
public final class IndeterminateException extends CoterieException {
  private static final long serialVersionUID = 1;

  /** Creates the exception. {@code cause} may be null. */
  public IndeterminateException(String message, Throwable cause) {
    super("indeterminate", message, cause);
  }
}
