/**
 * The client of coterie's HTTP API. Begin at {@link coterie.Coterie#connect}.
 *
 * <p>Services, holds and subscriptions may be used by any thread; options are plain builders.
 * Failures are {@link coterie.CoterieException}s. Calls that are limited by the client's timeout
 * keep an interrupt for later, for a change that is abandoned half way would be indeterminate.
 */
package coterie;
