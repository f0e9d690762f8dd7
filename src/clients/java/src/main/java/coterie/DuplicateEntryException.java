package coterie;

import java.util.Arrays;
import java.util.List;

/**
 * Thrown when a transaction fails because the idempotency key of a queue entry is in use, or when
 * the key of a journal append was used for another number of entries. Nothing was changed. Its code
 * is {@code exists}.
 */
public final class DuplicateEntryException extends CoterieException {
  private static final long serialVersionUID = 2;

  private final long[] ids;

  /** Creates the exception. {@code id} is that of the earlier entry. */
  public DuplicateEntryException(String message, long id) {
    this(message, List.of(id));
  }

  DuplicateEntryException(String message, List<Long> ids) {
    super("exists", message, null);
    this.ids = ids.stream().mapToLong(Long::longValue).toArray();
  }

  /** Returns the id of the first earlier entry that has the key. */
  public long id() {
    return ids[0];
  }

  /** Returns the ids of all earlier entries that have the key. In a queue, there is only one. */
  public List<Long> ids() {
    return Arrays.stream(ids).boxed().toList();
  }
}
