package coterie;

import java.util.List;
import java.util.OptionalLong;
import java.util.TreeMap;

/**
 * The batches that a named instance has processed at its node's cursor, while the cluster had no
 * sessions. The instance's own cursor later skips them up to the first entry that is not among
 * them, so that no entry is lost or arrives out of order. This class is thread-safe.
 */
final class NodeProgress {
  /** Further batches are not remembered, and are therefore delivered again. */
  private static final int MAX_BATCHES = 10_000;

  /** Maps the first id of each batch to its last id. */
  private final TreeMap<Long, Long> batches = new TreeMap<>();

  /** Records that the first `count` entries of a batch were processed. */
  synchronized void add(List<Journal.Entry> entries, int count) {
    if (count == 0) {
      return;
    }
    long first = entries.get(0).id();
    var previous = batches.floorEntry(first);
    if (previous != null && previous.getValue() + 1 >= first) {
      batches.merge(previous.getKey(), entries.get(count - 1).id(), Math::max);
    } else if (batches.size() < MAX_BATCHES) {
      batches.put(first, entries.get(count - 1).id());
    }
  }

  /** Returns the last id of the processed batch that contains this entry, if there is one. */
  synchronized OptionalLong endOfBatch(long id) {
    var batch = batches.floorEntry(id);
    return batch != null && id <= batch.getValue()
        ? OptionalLong.of(batch.getValue()) : OptionalLong.empty();
  }
}
