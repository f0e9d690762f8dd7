package coterie;

import coterie.internal.Json;
import java.util.Map;

/**
 * Decides how one call of a {@code process} method treats a gap. If an earlier call of this client
 * ended with a GapException, this call acknowledges that gap instead of reporting it again.
 */
final class GapHandling {
  private final Map<CursorTurn.Cursor, Journal.Gap> thrown;
  private final CursorTurn.Cursor cursor;
  /** The gap that had been thrown before this call began, until the first line. It may be null. */
  private Journal.Gap earlier;

  GapHandling(Client client, CursorTurn.Cursor cursor) {
    this.cursor = cursor;
    thrown = client.thrownGaps();
    earlier = thrown.get(cursor);
  }

  /**
   * Returns the result that acknowledges the earlier gap, or null if the application has to receive
   * this line. It must be called for each batch and gap.
   */
  Result acknowledgeEarlier(Json line) {
    var gap = earlier;
    earlier = null;
    return gap != null && thrown.remove(cursor, gap) && awaitsResult(line)
        ? Result.doneUpTo(gap.last()) : null;
  }

  /** Records that the call ends with a GapException for this line. */
  void onThrown(Json line) {
    if (awaitsResult(line)) {
      thrown.put(cursor, Journal.Gap.of(line));
    }
  }

  /** A node of the previous release sends no ticket, and has already moved its cursor. */
  private static boolean awaitsResult(Json line) {
    return line.text("type").equals("gap") && line.has("ticket");
  }
}
