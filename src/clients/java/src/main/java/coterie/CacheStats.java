package coterie;

/**
 * The statistics of one cache in this client, since the cache was opened.
 *
 * @param loads the number of calls of the loader that returned, including refreshes
 * @param evictions the number of entries that were evicted because the cache was full
 * @param invalidationsIn the number of invalidations received, including this client's own
 * @param staleLoadsDropped the number of loaded values that were not cached, because their keys
 *     were invalidated meanwhile
 */
public record CacheStats(long hits, long misses, long loads, long loadFailures, long evictions,
    long invalidationsIn, long invalidationsOut, long staleLoadsDropped) { }
