package coterie;

import coterie.internal.Json;
import coterie.internal.session.Session;
import coterie.internal.transport.Failure;
import java.time.Duration;
import java.util.Collections;
import java.util.List;

/** Supplies a journal consumer with the batches at its named instance's cursor. */
final class CursorSupply extends SessionSupply implements WorkItem.Origin {
  /** An idle consumer takes its cursor this often, so that the cursor does not expire. */
  private static final Duration REFRESH = Duration.ofMinutes(10);

  private final CursorTurn.Cursor cursor;
  private final int batchSize;
  private CursorTurn turn;
  /** The position at which the previous batch reached the end of the journal, or null. */
  private Long end;

  CursorSupply(Worker worker, CursorTurn.Cursor cursor, int batchSize) {
    super(worker, worker.client().transport().nodes().get(0));
    this.cursor = cursor;
    this.batchSize = batchSize;
  }

  @Override
  void attach(Session session) {
    var knownEnd = end;
    end = null;
    turn = new CursorTurn(worker.client(), session, cursor, batchSize);
    // The first turn does not wait, so that the caller of process() learns of errors.
    turn.start(worker.isReady() ? REFRESH : Duration.ZERO, knownEnd, this::onOutcome);
  }

  @Override
  void detach() {
    if (turn != null) {
      turn.cancel();
      transport.loop().post(worker::onUnregistered);
    }
  }

  @Override
  boolean isDetached() {
    return isStopping();
  }

  @Override
  public void report(WorkItem item, Result result, Runnable then) {
    long position = turn.positionAfter(item.line(), result);
    turn.finish(position, (response, failure) -> {
      if (failure == null) {
        end = result.is("done") && !item.line().flag("more") ? position : null;
        reconnectIn(result.journalBackoff());
      } else {
        transport.loop().reporter().report("cannot save the position in journal "
            + cursor.journal() + ", so the batch may be redelivered", failure.error());
        reconnectIn(Collections.max(List.of(result.journalBackoff(), Duration.ofSeconds(1))));
      }
      then.run();
    });
  }

  private void onOutcome(Json line, Failure failure) {
    if (failure != null && !failure.is("session_ended")) {
      onFailure(failure);
      return;
    }
    worker.onReady();
    if (line == null) {
      reconnectIn(Duration.ZERO);
    } else {
      worker.offer(new WorkItem(line, 0, turn.lease(), this));
      worker.advance();
    }
  }
}
