package coterie;

/** The change may have been done, or be done yet. Read first, or repeat it with the same key. */
public final class IndeterminateException extends CoterieException {
  private static final long serialVersionUID = 1;

  /** The cause may be null. */
  public IndeterminateException(String message, Throwable cause) {
    super("indeterminate", message, cause);
  }
}
