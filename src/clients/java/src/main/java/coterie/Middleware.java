package coterie;

import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * Surrounds the adding and handling of a client's queue entries, e.g. for tracing or metrics. See
 * {@link Coterie.Builder#middleware}. An implementation must be thread-safe.
 */
public interface Middleware {
  /**
   * Is called on the caller's thread for each new entry, including those of a batch and, at its
   * commit, those of a transaction. It may change the entry, which is a copy. It must either throw,
   * which fails the whole call, or pass an entry to {@code next} exactly once before it returns.
   *
   * <p>The stage from {@code next} completes with the entry's id or the call's error. The entry is
   * sent only after this method has returned, so do not wait for that stage here. The returned
   * stage is what outer middleware sees. The application always gets the cluster's own outcome.
   */
  default CompletionStage<Long> add(String queue, QueueItem entry,
      Function<QueueItem, CompletionStage<Long>> next) {
    return next.apply(entry);
  }

  /** Is called on the handler's thread for each delivery, and returns the delivery's outcome. */
  default Result handle(WorkQueue.Work work, Handler<WorkQueue.Work> next) throws Exception {
    return next.handle(work);
  }
}
