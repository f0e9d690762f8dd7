package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import java.util.Map;

/**
 * Decides how one call of a {@code process} method treats a gap. If onGap has returned for that
 * gap, or an earlier call of this client has ended with its GapException, this call acknowledges
 * the gap instead of reporting it again.
 */
final class GapHandling {
  private final Map<CursorTurn.Cursor, Journal.Gap> reported;
  private final CursorTurn.Cursor cursor;
  /** The gap that this call may acknowledge, until a line shows that the cursor has passed it. */
  private Journal.Gap earlier;

  GapHandling(Client client, CursorTurn.Cursor cursor) {
    this.cursor = cursor;
    reported = client.reportedGaps();
    earlier = reported.get(cursor);
  }

  /**
   * Returns the result that acknowledges the earlier gap, or null if the application has to receive
   * this line. It must be called for each batch and gap.
   */
  Result acknowledgeEarlier(Json line) {
    if (earlier != null && isGap(line) && Journal.Gap.of(line).first() <= earlier.last()) {
      return Result.doneUpTo(earlier.last());
    }
    reported.remove(cursor, earlier);
    earlier = null;
    return null;
  }

  /** Records that onGap has returned for this line, or that the call ends with its GapException. */
  void onReported(Json line) {
    if (isGap(line)) {
      earlier = Journal.Gap.of(line);
      reported.put(cursor, earlier);
    }
  }

  /** Returns the error for a gap without a ticket. */
  static Problem passedGap(Json line) {
    return new Problem("retention_gap", "journal entries " + line.number("first") + " to "
        + line.number("last") + " may have been deleted unprocessed, and the cursor has passed "
        + "them: let your proxy forward the header Coterie-Gaps");
  }

  private static boolean isGap(Json line) {
    return line.text("type").equals("gap");
  }
}
