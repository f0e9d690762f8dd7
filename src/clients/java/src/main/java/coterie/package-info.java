/**
 * The Java client for coterie. Begin with {@link coterie.Coterie#start}, which runs a node for the
 * application, or with {@link coterie.Coterie#connect}.
 *
 * <p>The client, its services, holds and subscriptions are thread-safe; option builders and
 * transactions are not. Failed calls throw {@link coterie.CoterieException}. A null name or key
 * throws {@link NullPointerException} at the call that receives it.
 *
 * <p>Waiting for a lock or for leadership can be interrupted. Calls that are bounded by the
 * client's timeout run to completion and preserve the thread's interrupt status, because abandoning
 * a write would leave its outcome unknown. {@link coterie.Coterie.Builder#interruptible} changes
 * that.
 *
 * <p>A callback runs with the context class loader of the thread that registered it. Methods whose
 * names end in {@code Async} return at once. Their futures complete on a callback thread, so
 * dependent stages may block. Concurrent calls can overtake each other. Cancelling a future stops
 * its call, but a write may still take effect. If about 100,000 such calls or 128 MiB are pending,
 * further ones fail with the code {@code limit}.
 */
package coterie;
