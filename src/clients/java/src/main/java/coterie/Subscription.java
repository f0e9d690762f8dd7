package coterie;

import java.util.Optional;

/**
 * A thread-safe handle for a running listener or worker. The listener or worker reconnects
 * automatically until you close this handle.
 */
public interface Subscription extends AutoCloseable {
  /** Returns a signal that is set when the subscription has closed or has failed permanently. */
  Signal ended();

  /**
   * Returns the error that stopped the subscription permanently, such as a revoked token, or empty
   * if there was none. The error also goes to {@link Coterie.Builder#onError}.
   */
  Optional<CoterieException> failure();

  /**
   * Stops the subscription and waits for running callbacks, unless a callback itself is the caller.
   * A worker stops accepting work and requeues items that have not started.
   *
   * <p>Callbacks that outlast {@link Coterie.Builder#drain} are asked to stop and are interrupted.
   * For a listener, this method then waits up to one more drain period. For a worker, it waits
   * until all handlers have returned, so that their items are not delivered to another worker
   * meanwhile, and logs what it is waiting for.
   */
  @Override
  void close();
}
