package coterie;

/**
 * Does one piece of work, on a thread of the client's callbacks.
 *
 * @param <T> what is to be done
 */
@FunctionalInterface
public interface Handler<T> {
  /** All of the work is done before this returns. */
  Result handle(T work) throws Exception;
}
