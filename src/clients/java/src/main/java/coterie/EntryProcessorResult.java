package coterie;

/**
 * The {@link Result} of a batch, and the value that {@link Journals#processEntriesAs} returns.
 *
 * @param <V> the type of the value
 */
public record EntryProcessorResult<V>(V value, Result result) {
  /** Returns this value with the outcome of {@link Result#done()}. */
  public static <V> EntryProcessorResult<V> success(V value) {
    return new EntryProcessorResult<>(value, Result.done());
  }

  /** Returns this value with the outcome of {@link Result#partial}. */
  public static <V> EntryProcessorResult<V> partial(V value, long lastSuccessfulId) {
    return new EntryProcessorResult<>(value, Result.partial(lastSuccessfulId));
  }

  /** Returns this value with the outcome of {@link Result#failure}. */
  public static <V> EntryProcessorResult<V> failure(V value, long failedEntryId) {
    return new EntryProcessorResult<>(value, Result.failure(failedEntryId));
  }
}
