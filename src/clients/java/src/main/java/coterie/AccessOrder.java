package coterie;

import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLongFieldUpdater;

/**
 * Finds the least recently used of some items. An access only stamps its item, so any thread may
 * record one without a lock. The owner must serialize all other calls.
 *
 * <p>The items form a min-heap by the stamps that they had when they were last positioned. Stamps
 * only grow, so a root whose stamp has not changed is the least recently used item.
 */
final class AccessOrder {
  private static final int ARITY = 8;
  /** A search rebuilds the heap, in linear time, once it has moved one in this many items. */
  private static final int REBUILD_RATIO = 64;

  private Item[] items = new Item[ARITY];
  private long[] stamps = new long[ARITY];
  private int size;

  static class Item {
    private static final AtomicLongFieldUpdater<Item> USED =
        AtomicLongFieldUpdater.newUpdater(Item.class, "used");

    private final String key;
    private volatile long used;
    private int index;

    Item(String key, long now) {
      this.key = key;
      used = now;
    }

    final String key() {
      return key;
    }

    final long used() {
      return used;
    }

    /** Records an access, unless another thread has recorded a later one. */
    final void touch(long now) {
      long seen = used;
      while (now - seen > 0 && !USED.compareAndSet(this, seen, now)) {
        seen = used;
      }
    }
  }

  void add(Item item) {
    if (size == items.length) {
      items = Arrays.copyOf(items, 2 * size);
      stamps = Arrays.copyOf(stamps, 2 * size);
    }
    insertAt(size++, item);
  }

  void remove(Item item) {
    var last = items[--size];
    items[size] = null;
    if (last != item) {
      insertAt(item.index, last);
    }
  }

  /** Returns the least recently used item. There must be at least one item. */
  Item oldest() {
    for (int moved = 0; moved <= size / REBUILD_RATIO; moved++) {
      var root = items[0];
      if (root.used == stamps[0]) {
        return root;
      }
      siftDown(0, root, root.used);
    }
    for (int index = size - 1; index >= 0; index--) {
      siftDown(index, items[index], items[index].used);
    }
    return items[0];
  }

  private void insertAt(int hole, Item item) {
    long stamp = item.used;
    while (hole > 0 && stamp - stamps[(hole - 1) / ARITY] < 0) {
      int parent = (hole - 1) / ARITY;
      set(hole, items[parent], stamps[parent]);
      hole = parent;
    }
    siftDown(hole, item, stamp);
  }

  private void siftDown(int hole, Item item, long stamp) {
    while ((long) hole * ARITY + 1 < size) {
      int least = hole * ARITY + 1;
      int end = Math.min(least + ARITY, size);
      for (int child = least + 1; child < end; child++) {
        if (stamps[child] - stamps[least] < 0) {
          least = child;
        }
      }
      if (stamp - stamps[least] < 0) {
        break;
      }
      set(hole, items[least], stamps[least]);
      hole = least;
    }
    set(hole, item, stamp);
  }

  private void set(int index, Item item, long stamp) {
    items[index] = item;
    stamps[index] = stamp;
    item.index = index;
  }
}
