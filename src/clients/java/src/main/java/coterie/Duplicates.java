package coterie;

import coterie.internal.Json;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Recognizes the messages that a subscription had already received before it moved. */
final class Duplicates {
  private static final int MAX_SENDERS = 10_000;
  /**
   * After a move, messages that the old node delivered can still reach the new one for this long.
   * The limit exists because a replacement of that node can reuse its name, boot and numbers.
   */
  private static final long DUPLICATE_TIME = TimeUnit.SECONDS.toNanos(60);

  private final Map<String, Position> last = new LruMap<>(MAX_SENDERS);
  private final Map<String, Seen> beforeMove = new LruMap<>(MAX_SENDERS);

  private record Position(String boot, long seq) { }

  private record Seen(Position last, long expiry) { }

  void onMove() {
    long expiry = System.nanoTime() + DUPLICATE_TIME;
    last.forEach((sender, position) -> beforeMove.put(sender, new Seen(position, expiry)));
    last.clear();
  }

  /** Records a message, and returns false if it is a duplicate. */
  boolean add(Json message) {
    var sender = message.text("sender");
    var position = new Position(message.text("boot"), message.number("seq"));
    var seen = beforeMove.get(sender);
    if (seen != null && seen.last().boot().equals(position.boot())
        && position.seq() <= seen.last().seq() && System.nanoTime() - seen.expiry() < 0) {
      return false;
    }
    last.put(sender, position);
    return true;
  }
}
