package coterie;

/**
 * Processes work items on the client's callback threads. A handler must be thread-safe if its
 * worker processes several items concurrently.
 *
 * @param <T> the type of the work items
 */
@FunctionalInterface
public interface Handler<T> {
  /**
   * Processes one item and returns its outcome. Finish all work before returning. Throwing an
   * exception has the same effect as returning {@link Result#retry(String)}.
   */
  Result handle(T work) throws Exception;
}
