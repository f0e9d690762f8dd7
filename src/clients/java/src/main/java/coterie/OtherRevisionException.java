package coterie;

/** A key has not the revision that a change has asked for. Nothing was done. */
public final class OtherRevisionException extends CoterieException {
  private static final long serialVersionUID = 1;

  private final String key;
  private final long revision;

  /** The revision is the one that the key has. */
  public OtherRevisionException(String message, String key, long revision) {
    super("other_revision", message, null);
    this.key = key;
    this.revision = revision;
  }

  public String key() {
    return key;
  }

  /** 0: the key is not there. */
  public long revision() {
    return revision;
  }
}
