package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.session.Session;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Supplier;

/** The blocking operations on one of a named instance's replicated journal cursors. */
final class InstanceCursor implements Journals.Turn {
  private final Client client;
  private final Transport transport;
  private final Calls calls;
  private final CursorTurn.Cursor cursor;
  private Session session;
  private CursorTurn turn;

  private InstanceCursor(Client client, CursorTurn.Cursor cursor, Session session) {
    this.client = client;
    this.cursor = cursor;
    this.session = session;
    transport = client.transport();
    calls = client.calls();
  }

  /** Returns the cursor for one operation, or empty if the client uses its first node's cursor. */
  static Optional<InstanceCursor> find(Client client, String journal, String consumer) {
    return Optional.ofNullable(client.options().named() ? client.awaitSession() : null)
        .map(open -> new InstanceCursor(client, new CursorTurn.Cursor(journal, consumer), open));
  }

  /**
   * Returns the page of entries after the cursor, or empty if the client uses its first node's
   * cursor. Without a quorum, the position comes from a node's own replica.
   */
  static Optional<Json> peek(Client client, CursorTurn.Cursor cursor, int limit) {
    if (!client.options().named()) {
      return Optional.empty();
    }
    Optional<Long> position;
    try {
      position = readInSession(client, cursor);
    } catch (CoterieException e) {
      if (!e.code().equals("no_quorum")) {
        throw e;
      }
      position = Optional.of(readReplica(client, cursor));
    }
    return position.map(
        after -> client.calls().json(client.journalPage(cursor.journal(), after, limit)));
  }

  private static Optional<Long> readInSession(Client client, CursorTurn.Cursor cursor) {
    var session = awaitWithQuorum(client, client.openSession(false));
    if (session == null) {
      return Optional.empty();
    }
    var reader = new InstanceCursor(client, cursor, session);
    var state = reader.inSession(() -> awaitWithQuorum(client,
        client.calls().send(reader.session.sign(cursor.request(client, "GET")))).json());
    client.onCursorState(cursor, state);
    return Optional.of(state.number("position"));
  }

  private static long readReplica(Client client, CursorTurn.Cursor cursor) {
    var request = client.cursorRequest("GET", "instance-cursors", cursor)
        .option("instance", client.options().qualifiedName());
    // The replica may lag behind what this client has already seen.
    return client.onCursorState(cursor, client.calls().json(request));
  }

  private static <T> T awaitWithQuorum(Client client, Promise<T> step) {
    return client.calls().await(client.transport().abortWithoutQuorum(step));
  }

  void reset() {
    if (take(0, transport.timeout()) == null) {
      throw Errors.of("held", "cannot reset the cursor of journal " + cursor.journal()
          + " while a batch is being processed: try again later");
    }
    finish("now");
  }

  @Override
  public void finish(Json line, Result result) {
    finish(turn.positionAfter(line, result));
  }

  @Override
  public Json take(int limit, Duration wait) {
    return inSession(() -> calls.await(calls.<Json>start(result -> {
      var next = new CursorTurn(client, session, cursor, limit);
      turn = next;
      result.then((line, error) -> next.cancel());
      next.start(wait, null, Failure.completing(result));
    })));
  }

  private void finish(Object position) {
    calls.<Response>onLoop(result -> {
      var late = new Problem("indeterminate", "saving the position in journal " + cursor.journal()
          + " has not finished, and continues in the background");
      client.failAtDeadline(result.onAbort(why -> late), late);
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
      transport.loop().post(() -> ended.lapse(new Problem(e.code(), e.getMessage())));
      session = Optional.ofNullable(client.awaitSession()).orElseThrow(() -> e);
      return step.get();
    }
  }
}
