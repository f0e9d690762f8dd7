package coterie;

/**
 * Thrown when journal entries were deleted before a consumer processed them. It is thrown only once
 * for each deleted range.
 */
public final class GapException extends CoterieException {
  private static final long serialVersionUID = 1;

  private final long first;
  private final long last;

  GapException(Journal.Gap gap) {
    super("retention_gap", "journal entries " + gap.first() + " to " + gap.last()
        + " may have been deleted before they were processed", null);
    first = gap.first();
    last = gap.last();
  }

  /** Returns the range of entry ids that the consumer may have missed. */
  public Journal.Gap gap() {
    return new Journal.Gap(first, last);
  }
}
