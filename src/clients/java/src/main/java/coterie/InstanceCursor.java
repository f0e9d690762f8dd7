package coterie;

import coterie.internal.Failure;
import coterie.internal.Json;
import coterie.internal.Response;
import coterie.internal.Session;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;

/** The blocking operations on one of a named instance's replicated journal cursors. */
final class InstanceCursor {
  private final Client client;
  private final Transport transport;
  private final CursorTurn.Cursor cursor;
  private Session session;
  private CursorTurn turn;

  private InstanceCursor(Client client, CursorTurn.Cursor cursor, Session session) {
    this.client = client;
    this.cursor = cursor;
    this.session = session;
    transport = client.transport();
  }

  /** Returns the cursor for one operation, or empty if the client uses its first node's cursor. */
  static Optional<InstanceCursor> find(Client client, String journal, String consumer) {
    var transport = client.transport();
    return Optional.ofNullable(transport.options().named() ? transport.sessions().await() : null)
        .map(open -> new InstanceCursor(client, new CursorTurn.Cursor(journal, consumer), open));
  }

  /** Returns the page of entries after the cursor. */
  Json peek(int limit) {
    var found = inSession(() -> transport.json(session.sign(cursor.request("GET"))));
    return transport.json(cursor.read(found.number("position"), limit));
  }

  long count() {
    var page = peek(1);
    return page.list("items").size() + page.number("behind");
  }

  void reset() {
    if (take(0, transport.timeout()) == null) {
      throw Failure.error("held", "cannot reset the cursor of journal " + cursor.journal()
          + " while a batch is being processed: try again later");
    }
    finish("now");
  }

  int process(int limit, Duration wait, Function<List<Journal.Entry>, Result> processor) {
    var line = take(limit, wait);
    if (line == null) {
      return 0;
    }
    if (line.has("last")) {
      var gap = new GapException(Journal.Gap.of(line));
      finishAfter(gap, line);
      throw gap;
    }
    var entries = line.objects("entries", Journal.Entry::of);
    Result result;
    int count;
    try {
      result = processor.apply(entries).forBatch(entries);
      count = Journal.countDone(entries, result);
    } catch (Throwable e) {
      finishAfter(e, line);
      throw e;
    }
    finish(turn.positionAfter(line, result));
    return count;
  }

  private Json take(int limit, Duration wait) {
    return inSession(() -> transport.<Json>onLoop(result -> {
      turn = new CursorTurn(client, session, cursor, limit);
      turn.start(wait, null, Failure.completing(result));
    }));
  }

  /** Releases the cursor without hiding the exception that the caller is about to throw. */
  private void finishAfter(Throwable thrown, Json line) {
    try {
      finish(turn.positionAfter(line, Result.requeue()));
    } catch (CoterieException e) {
      thrown.addSuppressed(e);
    }
  }

  private void finish(Object position) {
    transport.<Response>onLoop(result -> {
      transport.failAtDeadline(result, () -> new IndeterminateException("saving the position in"
          + " journal " + cursor.journal() + " timed out, and continues in the background", null));
      turn.finish(position, Failure.completing(result));
    });
  }

  /** Repeats the step in the next session if this one turns out to have ended. */
  private Json inSession(Supplier<Json> step) {
    try {
      return step.get();
    } catch (CoterieException e) {
      if (!e.code().equals("session_ended")) {
        throw e;
      }
      var ended = session;
      transport.loop().post(() -> ended.lapse(e));
      session = Optional.ofNullable(transport.sessions().await()).orElseThrow(() -> e);
      return step.get();
    }
  }
}
