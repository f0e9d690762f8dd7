/**
 * The I/O thread, callback threads, errors and JSON. The layers above this package are
 * {@code transport}, {@code session} and the services in {@code coterie}, and each imports only
 * those before it. The bundle exports none of the internal packages, and any version may change
 * them.
 */
package coterie.internal;
