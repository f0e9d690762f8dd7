package coterie;

/**
 * Reports to {@link Coterie.Builder#onError} that a queue handler has thrown an exception, which is
 * the cause. Its code is {@code handler_failed}. The entry is retried or dead-lettered as usual.
 */
public final class HandlerException extends CoterieException {
  static final String CODE = "handler_failed";
  private static final long serialVersionUID = 1;

  private final String queue;
  private final long entryId;

  HandlerException(String message, String queue, long entryId, Throwable cause) {
    super(CODE, message, cause);
    this.queue = queue;
    this.entryId = entryId;
  }

  /** Returns the name of the queue. */
  public String queue() {
    return queue;
  }

  /** Returns the id of the entry, for {@link WorkQueue#entry}. */
  public long entryId() {
    return entryId;
  }
}
