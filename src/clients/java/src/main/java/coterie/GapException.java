package coterie;

/** Entries of a journal were gone before they were processed. The node says this once. */
public final class GapException extends CoterieException {
  private static final long serialVersionUID = 1;

  private final long first;
  private final long last;

  GapException(Journal.Gap gap) {
    super("retention_gap", "entries " + gap.first() + " to " + gap.last() + " may be lost", null);
    first = gap.first();
    last = gap.last();
  }

  public Journal.Gap gap() {
    return new Journal.Gap(first, last);
  }
}
