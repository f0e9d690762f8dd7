package coterie;

/**
 * Superseded by {@link Result}. It adds the value that {@link Journals#processEntriesAs} returns.
 *
 * @param <V> the type of the value
 */
public record EntryProcessorResult<V>(V value, Result result) {
  /** Superseded by {@link Result#done()}, and has the same effect. */
  public static <V> EntryProcessorResult<V> success(V value) {
    return new EntryProcessorResult<>(value, Result.done());
  }

  /** Superseded by {@link Result#partial}, and has the same effect. */
  public static <V> EntryProcessorResult<V> partial(V value, long lastSuccessfulId) {
    return new EntryProcessorResult<>(value, Result.partial(lastSuccessfulId));
  }

  /** Superseded by {@link Result#failure}, and has the same effect. */
  public static <V> EntryProcessorResult<V> failure(V value, long failedEntryId) {
    return new EntryProcessorResult<>(value, Result.failure(failedEntryId));
  }
}
