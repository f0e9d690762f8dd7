package coterie;

/** Thrown when a lock was lost before its holder released it. Someone else may hold it now. */
public final class LockLostException extends CoterieException {
  private static final long serialVersionUID = 1;

  /** Creates the exception. {@code cause} may be null. */
  public LockLostException(String message, Throwable cause) {
    super("lock_lost", message, cause);
  }
}
