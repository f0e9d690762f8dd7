package coterie.internal;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.TreeMap;

/** Numbers a session's writes, and holds back those that would exceed the cluster's window. */
final class WriteWindow {
  private final long size;
  private final TreeMap<Long, Write> unresolved = new TreeMap<>();
  private final Set<Write> waiting = new LinkedHashSet<>();
  private long last;
  private long abandoned;

  WriteWindow(long size) {
    this.size = size;
  }

  boolean isEmpty() {
    return unresolved.isEmpty();
  }

  void add(Write write) {
    waiting.add(write);
    advance();
  }

  void remove(Write write, boolean isOutcomeUnknown) {
    waiting.remove(write);
    unresolved.remove(write.sequence());
    if (isOutcomeUnknown) {
      abandoned = Math.max(abandoned, write.sequence());
    }
    advance();
  }

  void failAll(Failure failure) {
    var all = new ArrayList<>(unresolved.values());
    all.addAll(waiting);
    waiting.clear();
    all.forEach(write -> write.fail(failure));
  }

  /** Returns the value of the Coterie-Sequence header. */
  String header(long sequence) {
    return sequence + " " + acknowledged() + " " + abandoned;
  }

  private long acknowledged() {
    return unresolved.isEmpty() ? last : unresolved.firstKey() - 1;
  }

  private void advance() {
    while (!waiting.isEmpty() && last - acknowledged() < size) {
      var write = waiting.iterator().next();
      waiting.remove(write);
      unresolved.put(++last, write);
      write.start(last);
    }
  }
}
