/**
 * The Java client for coterie. Start with {@link coterie.Coterie#connect}.
 *
 * <p>The client, its services, holds and subscriptions are thread-safe; option builders and
 * transactions are not. Failed calls throw {@link coterie.CoterieException}.
 *
 * <p>Waiting for a lock or for leadership can be interrupted. Calls that are bounded by the
 * client's timeout run to completion and preserve the thread's interrupt status, because abandoning
 * a write would leave its outcome unknown.
 */
package coterie;
