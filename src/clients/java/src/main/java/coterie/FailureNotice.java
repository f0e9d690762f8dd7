package coterie;

import coterie.internal.Json;
import coterie.internal.Product;
import java.util.stream.Stream;

/**
 * Reports that a queue entry was dead-lettered or has expired. The cluster adds it to the queue
 * that {@link QueueControls#onFailure} names. To get the failed entry's type and message, call
 * {@link WorkQueue#entry}, which finds an expired entry only if its queue has a result TTL.
 *
 * @param queue the name of the failed entry's queue
 * @param id the failed entry's id in that queue
 * @param cause {@code failed}, {@code rejected}, {@code timed_out}, {@code lost} or {@code expired}
 * @param attempt the entry's attempt number
 * @param group the entry's group, or an empty string
 * @param error the reason for the last failure, or an empty string
 */
public record FailureNotice(String queue, long id, String cause, int attempt, String group,
    String error) {
  private static final String TYPE = Product.NAME + ".failure";

  /**
   * Returns the notice that a queue handler has received.
   *
   * @throws CoterieException with the code {@code bad_argument} if the entry is not a notice
   */
  public static FailureNotice of(WorkQueue.Work work) {
    var problem = "entry " + work.entry().id() + " is not a failure notice: ";
    if (!work.entry().type().equals(TYPE)) {
      throw Errors.of("bad_argument",
          problem + "its type is '" + work.entry().type() + "' instead of '" + TYPE + "'");
    }
    try {
      var j = Json.parse(work.bytes());
      if (Stream.of("queue", "id", "cause").allMatch(j::has)) {
        return new FailureNotice(j.text("queue"), j.number("id"), j.text("cause"),
            (int) j.number("attempt"), j.text("group"), j.text("error"));
      }
    } catch (IllegalArgumentException e) {
      throw Errors.of("bad_argument", problem + e.getMessage());
    }
    throw Errors.of("bad_argument", problem + "its message lacks the queue, id or cause");
  }
}
