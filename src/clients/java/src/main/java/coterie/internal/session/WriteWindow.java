package coterie.internal.session;

import coterie.internal.transport.Failure;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.TreeMap;

/**
 * Numbers a session's writes, and holds back those that would exceed the cluster's window. A part
 * of the window is reserved for releases and results, so that they do not wait behind a burst.
 */
final class WriteWindow {
  private final long size;
  private final TreeMap<Long, Write> unresolved = new TreeMap<>();
  private final Set<Write> waiting = new LinkedHashSet<>();
  private final Set<Write> waitingReleases = new LinkedHashSet<>();
  private long last;
  private long abandoned;
  private long committed;

  WriteWindow(long size) {
    this.size = size;
  }

  boolean isEmpty() {
    return unresolved.isEmpty();
  }

  void add(Write write) {
    queueOf(write).add(write);
    advance();
  }

  void remove(Write write, boolean isOutcomeUnknown) {
    queueOf(write).remove(write);
    unresolved.remove(write.sequence());
    if (isOutcomeUnknown) {
      abandoned = Math.max(abandoned, write.sequence());
    }
    advance();
  }

  void onCommitted(long sequence) {
    committed = Math.max(committed, sequence);
  }

  /** Returns whether a later write has been committed. */
  boolean isOvertaken(long sequence) {
    return committed > sequence;
  }

  /** Starts the writes that fit. If others have to wait, the oldest write may be abandoned. */
  void advance() {
    start(waitingReleases, size);
    start(waiting, size - size / 8);
    if (!unresolved.isEmpty() && !(waiting.isEmpty() && waitingReleases.isEmpty())) {
      unresolved.firstEntry().getValue().abandonIfStuck();
    }
  }

  void failAll(Failure failure) {
    var all = new ArrayList<>(unresolved.values());
    all.addAll(waiting);
    all.addAll(waitingReleases);
    waiting.clear();
    waitingReleases.clear();
    all.forEach(write -> write.fail(failure));
  }

  /** Returns the value of the Coterie-Sequence header. */
  String header(long sequence) {
    return sequence + " " + acknowledged() + " " + abandoned;
  }

  private long acknowledged() {
    return unresolved.isEmpty() ? last : unresolved.firstKey() - 1;
  }

  private Set<Write> queueOf(Write write) {
    return write.isRelease() ? waitingReleases : waiting;
  }

  private void start(Set<Write> queue, long limit) {
    while (!queue.isEmpty() && last - acknowledged() < limit) {
      var write = queue.iterator().next();
      queue.remove(write);
      unresolved.put(++last, write);
      write.start(last);
    }
  }
}
