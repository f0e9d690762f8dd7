package coterie;

/**
 * The outcome of a journal batch, and the value that {@link Journals#processEntriesAs} returns.
 *
 * @param <V> the type of the value
 */
public record EntryProcessorResult<V>(V value, Result result) {
  /** Marks the whole batch as processed. */
  public static <V> EntryProcessorResult<V> success(V value) {
    return new EntryProcessorResult<>(value, Result.done());
  }

  /** Marks the batch as processed up to and including the entry with this id. */
  public static <V> EntryProcessorResult<V> partial(V value, long lastSuccessfulId) {
    return new EntryProcessorResult<>(value, Result.partial(lastSuccessfulId));
  }

  /** Marks the batch as processed up to, but not including, the entry with this id. */
  public static <V> EntryProcessorResult<V> failure(V value, long failedEntryId) {
    return new EntryProcessorResult<>(value, Result.failure(failedEntryId));
  }
}
