package coterie;

/**
 * Thrown when journal entries were deleted before a consumer processed them. The cursor stays
 * before the gap until the same client next processes that journal as that consumer. If the
 * application exits or closes its client first, the gap is reported again.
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
