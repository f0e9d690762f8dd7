package coterie;

/** A hold has ended before its owner gave it back: another may own the lock by now. */
public final class LockLostException extends CoterieException {
  private static final long serialVersionUID = 1;

  /** The cause may be null. */
  public LockLostException(String message, Throwable cause) {
    super("lock_lost", message, cause);
  }
}
