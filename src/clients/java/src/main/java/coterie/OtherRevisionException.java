package coterie;

/** Thrown when a conditional write fails because of a revision mismatch. Nothing was changed. */
public final class OtherRevisionException extends CoterieException {
  private static final long serialVersionUID = 1;

  private final String key;
  private final long revision;

  /** Creates the exception. {@code revision} is the key's current revision. */
  public OtherRevisionException(String message, String key, long revision) {
    super("other_revision", message, null);
    this.key = key;
    this.revision = revision;
  }

  /** Returns the key whose revision did not match. */
  public String key() {
    return key;
  }

  /** Returns the key's current revision, or 0 if the key does not exist. */
  public long revision() {
    return revision;
  }
}
