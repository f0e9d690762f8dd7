/**
 * Cluster-wide invalidation for Caffeine caches. Start with {@link coterie.caffeine.CoherentCache}.
 */
package coterie.caffeine;
