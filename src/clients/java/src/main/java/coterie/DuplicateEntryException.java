package coterie;

/**
 * Thrown when a transaction fails because the idempotency key of a queue entry is in use. Nothing
 * was changed. Its code is {@code exists}.
 */
public final class DuplicateEntryException extends CoterieException {
  private static final long serialVersionUID = 1;

  private final long id;

  /** Creates the exception. {@code id} is that of the earlier entry. */
  public DuplicateEntryException(String message, long id) {
    super("exists", message, null);
    this.id = id;
  }

  /** Returns the id of the earlier entry that has the key. */
  public long id() {
    return id;
  }
}
