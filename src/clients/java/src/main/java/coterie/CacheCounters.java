package coterie;

import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Stream;

/** Counts the events of one cache, unless its statistics are off. This class is thread-safe. */
final class CacheCounters {
  private final LongAdder[] counts =
      Stream.generate(LongAdder::new).limit(Event.values().length).toArray(LongAdder[]::new);
  private final boolean enabled;

  enum Event { HIT, MISS, LOAD, LOAD_FAILURE, EVICTION, RECEIVED, SENT, STALE_LOAD }

  CacheCounters(boolean enabled) {
    this.enabled = enabled;
  }

  void count(Event event) {
    if (enabled) {
      counts[event.ordinal()].increment();
    }
  }

  CacheStats stats() {
    return new CacheStats(sum(Event.HIT), sum(Event.MISS), sum(Event.LOAD), sum(Event.LOAD_FAILURE),
        sum(Event.EVICTION), sum(Event.RECEIVED), sum(Event.SENT), sum(Event.STALE_LOAD));
  }

  private long sum(Event event) {
    return counts[event.ordinal()].sum();
  }
}
